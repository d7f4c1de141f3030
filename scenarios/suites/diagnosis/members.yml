# One member is broken. status must name the cause first, and its advice must lead to a healthy cluster.
# A fault with +end has to be repaired by that advice. Any other is removed after the first status.
---
name: diagnose-stopped
description: >-
  A member is down, and its data is intact. Starting it is enough. Advice to replace it would
  discard a good copy.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
expect:
  diagnosis: {id: member-stopped, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-wiped
description: >-
  A member has lost its data, and exits because it tries to bootstrap a member that the cluster
  knows. It must be removed and added again. No restart can help.
tier: pr
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
  - edit=/etc/etcd/etcd.conf:10.10.10.12: {old: '"existing"', new: '"new"'}
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: member-wiped, message: has already been bootstrapped}
  checks: [keeps=20]
---
name: diagnose-wiped-and-rejoined
description: >-
  A member has lost its data, and starts under its old ID. It panics when the leader refers to
  entries that it no longer has. Taken for an ordinary crash, it would be restarted for ever.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
run: status -json
faults:
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: member-wiped, message: tocommit}
  checks: [keeps=20]
---
name: diagnose-two-of-five-wiped
description: >-
  Two of five members have lost their data, and the other three are exactly a quorum. The advice
  must replace both without losing it. Adding a member before both are removed would be refused.
tier: nightly
suites: [diagnosis]
cluster: {members: 5}
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.11+end
  - lose-data:10.10.10.11
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
expect:
  diagnosis: {id: member-wiped, message: 10.10.10.11}
  checks: [keeps=20]
---
name: diagnose-one-wiped-one-gone
description: >-
  Of five members, one has lost its data, and the host of another is gone. The advice for the two
  must work together. Repairing one while the other still counts as a voter would be refused.
tier: nightly
suites: [diagnosis]
cluster: {members: 5}
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
  - power-off:10.10.10.11+end
expect:
  diagnosis: {id: member-host-unreachable, message: 10.10.10.11}
  checks: [keeps=20]
---
name: diagnose-damaged-wal
description: >-
  A byte of a member's WAL is inverted, and etcd exits at its start. status must report damaged
  data. Advice to start it would only repeat the exit.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: wait=1s
run: status -json
faults:
  - flip=wal:10.10.10.12+end
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: member-data-damaged, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-damaged-backend
description: >-
  A member's database is truncated, and etcd exits at its start. status must report damaged data.
  Advice to start it would only repeat the exit.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: wait=1s
run: status -json
faults:
  - truncate=db:10.10.10.12+end
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: member-data-damaged, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-malformed-config
description: >-
  A member's configuration is not valid YAML, so etcd exits. The advice must repair the file.
  Replacing the member would discard good data for a typing error.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12: {old: 'data-dir:', new: 'data-dir: ['}
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: config-unusable, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-invalid-setting
description: >-
  A member's configuration has a log level that etcd rejects. status must quote that value.
  Otherwise the administrator would see only a member that keeps exiting.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'data-dir:'
      new: "log-level: loud\ndata-dir:"
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: config-unusable, message: loud}
  checks: [keeps=20]
---
name: diagnose-crash-loop
description: >-
  A member's database is a directory, which no rule of status knows. It must report a crash loop,
  and quote etcd's own error. Without that, an unknown cause would leave no clue.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - make-dir=/data/etcd/member/snap/db:10.10.10.12
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: member-crash-loop, message: is a directory}
  checks: [keeps=20]
---
name: diagnose-binary-missing
description: >-
  The etcd binary is gone from a host, as after the removal of a package. status must say so. Advice
  to start the member would fail without a line in etcd's log.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - delete=/usr/bin/etcd:10.10.10.12
expect:
  diagnosis: {id: member-binary-unusable, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-suspended
description: >-
  A member's process is stopped by a signal. systemd calls it active, and its ports are open. status
  must report that it does not respond, or the voter would be missing unnoticed.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
run: status -json
faults:
  - pause:10.10.10.12+end
expect:
  diagnosis: {id: member-unresponsive, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-host-gone
description: >-
  A host is off for good. status must tell that from a stopped member, and its advice must work
  without that host. Any command that needs to log in there would fail.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - power-off:10.10.10.12+end
expect:
  diagnosis: {id: member-host-unreachable, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-foreign
description: >-
  A member has lost its data, and was started as a cluster of its own. It answers, and looks
  healthy. status must notice its cluster ID, or clients would keep writing into a second cluster.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
  - bootstrap-alone:10.10.10.12
expect:
  diagnosis: {id: member-foreign, message: cluster ID mismatch}
  checks: [keeps=20]
