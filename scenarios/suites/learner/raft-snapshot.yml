# A member is lost, and a second failure occurs while its replacement receives a raft snapshot.
# The members keep a short log, so that a snapshot is needed, and a slow link makes the transfer last.
---
name: sender-killed-as-it-sends-a-snapshot
description: >-
  The leader is killed while it sends the snapshot, which leaves one voter running until it
  restarts. The learner must get a whole snapshot afterwards. Promoted with part of one, it would be
  a voter without data.
tier: nightly
suites: [learner, removal]
cluster: {spares: 1}
with: [unused-mib=1]
before:
  - do: short-log:voters
  - do: write=150
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - crash:10.10.10.12+end
  - bandwidth=512KiB:leader@start: {to: subject}
  - await-snapshot:subject@start.done
  - kill:leader@start.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: receiver-crashes-before-it-applies-a-snapshot
description: >-
  The learner crashes with the snapshot on its disk, while raft still uses its old log. It must
  start again and catch up before it is promoted. Otherwise the replacement would be a second dead
  voter.
tier: nightly
suites: [learner, removal]
cluster: {spares: 1}
with: [unused-mib=1]
before:
  - do: short-log:voters
  - do: write=150
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - crash:10.10.10.12+end
  - bandwidth=512KiB:leader@start: {to: subject}
  - await-snapshot:subject@start.done
  - failpoint=raftBeforeApplySnap:subject@start.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: disk-full-as-a-snapshot-is-received
description: >-
  The learner's disk is full for 3 s while the snapshot arrives. The transfer must be repeated, and
  the promotion must wait for it. Otherwise a member without the data would vote.
tier: nightly
suites: [learner, removal]
cluster: {spares: 1}
with: [unused-mib=1]
before:
  - do: short-log:voters
  - do: write=150
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - crash:10.10.10.12+end
  - bandwidth=512KiB:leader@start: {to: subject}
  - await-snapshot:subject@start.done
  - disk-full:subject@start.done+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
