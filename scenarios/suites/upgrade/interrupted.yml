# etcdrill or a member fails during an upgrade, when the members run different versions.
---
name: upgrade-taken-back
description: >-
  etcdrill is killed when two of three members run 3.7, and the administrator goes back. The
  cluster's version is still 3.6, so the old binaries must be enough. Otherwise a half-done upgrade
  could only go forward.
tier: nightly
suites: [operator, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - kill-operator@restart#3
after:
  - upgrade 3.6.18 -downgrade
expect:
  outcome: killed
  checks: [runs=3.6.18]
---
name: downgrade-cancelled
description: >-
  etcdrill is killed when one member is back on 3.6, and the administrator upgrades again. The
  downgrade must be cancelled in etcd. Otherwise the cluster would stay at the old cluster version.
tier: nightly
suites: [operator, upgrade]
cluster: built-in
etcd: 3.7.5
run: upgrade 3.6.18 -downgrade
faults:
  - kill-operator@restart.answered
after:
  - upgrade 3.7.5
expect:
  outcome: killed
  checks: [runs=3.7.5]
---
name: upgrade-killed-once-put
description: >-
  etcdrill is killed when the first host has the new binary, but still runs the old one. The second
  run must restart that member. Going by the installed version, it would skip it.
tier: nightly
suites: [operator, upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - kill-operator@install-release.answered
after:
  - AGAIN
expect:
  outcome: killed
  checks: [runs=3.7.5]
---
name: upgrade-killed-midway
description: >-
  etcdrill is killed just after the second restart. The second run must accept the mixed versions,
  which other procedures refuse, and upgrade the last member.
tier: nightly
suites: [operator, upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
faults:
  - kill-operator@restart.answered#2
after:
  - AGAIN
expect:
  outcome: killed
  checks: [runs=3.6.18]
---
name: upgrade-leader-killed-between
description: >-
  The leader is killed just before the second restart. The run must wait for it, and check the roles
  again. Otherwise two members would be down, or a leader would be restarted.
tier: pr
suites: [upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - kill:leader@restart#2
after:
  - AGAIN
expect:
  outcome: completes-or-stops
  checks: [runs=3.7.5]
---
name: upgrade-member-killed-at-its-first-start
description: >-
  A member is killed just after its first start with 3.6. It must start again on whatever it has
  written by then, before the next one is stopped. Otherwise the quorum would be lost.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
faults:
  - kill:target@restart.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
  checks: [runs=3.6.18]
---
name: upgrade-one-dies-midway
description: >-
  A follower crashes after the first member is upgraded, and stays down. No other member may be
  restarted until it returns, or the quorum would be lost.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
faults:
  - crash:follower@wait-member.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
  checks: [runs=3.7.5]
---
name: upgrade-follower-cut-off-midway
description: >-
  A follower is partitioned for 3 s just before the second restart, and still answers etcdrill. If
  that counted as healthy, the restart could cost the quorum.
tier: nightly
suites: [network, upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
faults:
  - isolate:follower@restart#2+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
  checks: [runs=3.6.18]
---
name: upgrade-with-a-bad-configuration
description: >-
  One member has a feature gate that 3.5 ignores and 3.6 rejects. A trial start must find that
  before the member is stopped, or it would not come back. The members are then taken back to 3.5.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
faults:
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'data-dir:'
      new: "feature-gates: NoSuchFeature=true\ndata-dir:"
after:
  - upgrade 3.5.37 -downgrade
expect:
  outcome: stops
  output: takes-configuration
  checks: [runs=3.5.37]
