# An upgrade that would fail is refused before its first change.
---
name: upgrade-with-one-down
description: >-
  A follower is down. Without the safeguard, restarting another member would cost the quorum.
tier: pr
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - crash:follower
expect:
  refusal: voters-answer
  untouched: true
---
name: upgrade-two-minors
description: >-
  The members run 3.5, and 3.7 is asked for. etcd cannot skip a minor version, so the first member
  would not rejoin.
tier: nightly
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.7.5
expect:
  refusal: one-minor
---
name: upgrade-to-an-older
description: >-
  An older version is asked for without -downgrade. Without the safeguard, a typing error would
  install an etcd that refuses the member's data.
tier: nightly
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.5.37
expect:
  refusal: not-older
---
name: upgrade-to-what-is-not-to-be-had
description: >-
  The hosts have no package of that version. Without the safeguard, the run would find that out only
  in the middle of its work.
tier: nightly
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.1
expect:
  refusal: to-be-had
---
name: upgrade-to-no-version
description: >-
  The version is "latest". That could mean another release on each host, and no safeguard could
  check the path to it.
tier: nightly
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade latest
expect:
  refusal: valid-version
---
name: upgrade-with-a-setting-that-is-gone
description: >-
  A member has a setting that 3.7 has removed. etcd would ignore it silently, and the check for
  corruption that it turns on would be lost.
tier: pr
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'data-dir:'
      new: "experimental-initial-corrupt-check: true\ndata-dir:"
expect:
  refusal: settings-known
  untouched: true
---
name: upgrade-from-before-the-trap
description: >-
  The members run 3.5.16, which does not store promotions in its database. After a direct upgrade to
  3.6, promoted members would be learners again (etcd issues 19557 and 20793).
tier: pr
suites: [safeguard, upgrade]
cluster: built-in
etcd: 3.5.16
run: upgrade 3.6.18
expect:
  refusal: patch-level
---
name: upgrade-after-two-promotions
description: >-
  Two members were promoted under 3.5.16, so the databases list them as learners, and 3.6 would not
  start. The upgrade must be refused. The way through a fixed 3.5 and a restart must then lead to
  3.7 (etcd issues 19557 and 20793).
tier: nightly
suites: [safeguard, upgrade]
cluster: {spares: 2}
etcd: 3.5.16
before:
  - addMember 10.10.10.13
  - addMember 10.10.10.14
run: upgrade 3.6.18
after:
  - upgrade 3.5.37
  - restart
  - upgrade 3.6.18
  - upgrade 3.7.5
expect:
  refusal: patch-level
  untouched: true
  checks: [runs=3.7.5]
