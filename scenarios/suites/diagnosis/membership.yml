# The member list is not what it should be. status must name the cause first, and its advice must lead to a healthy cluster.
---
name: diagnose-unstarted-learner
description: >-
  Somebody has added a learner with etcdctl, and never started it. It does no visible harm, but
  would block the next addition.
tier: nightly
suites: [diagnosis]
cluster: {spares: 1}
load: false
before:
  - do: write=20
run: status -json
faults:
  - etcdctl-add=learner:10.10.10.13
expect:
  diagnosis: {id: member-unstarted, message: 10.10.10.13}
  checks: [keeps=20]
---
name: diagnose-unstarted-voter
description: >-
  Somebody has added a fourth voter with etcdctl, and never started it. All running members look
  healthy, but the next failure would cost the quorum.
tier: nightly
suites: [diagnosis]
cluster: {spares: 1}
load: false
before:
  - do: write=20
run: status -json
faults:
  - etcdctl-add=voter:10.10.10.13
expect:
  diagnosis: {id: member-unstarted, message: 10.10.10.13}
  checks: [keeps=20]
---
name: diagnose-unstarted-second-voter
description: >-
  Somebody has added a voter to a cluster of one, and never started it. The quorum is lost, so etcd
  cannot even remove it. Advice to run removeMember would fail.
tier: nightly
suites: [diagnosis]
cluster: {members: 1, spares: 1}
load: false
before:
  - do: write=20
run: status -json
faults:
  - etcdctl-add=voter:10.10.10.11
expect:
  diagnosis: {id: majority-lost, message: 1 of 2}
  checks: [keeps=20]
---
name: diagnose-learner-left
description: >-
  addMember was killed before the promotion. status must report the learner, which runs but does not
  vote. Otherwise the administrator would count on a fault tolerance that is not there.
tier: nightly
suites: [diagnosis]
cluster: {spares: 1}
load: false
before:
  - do: write=20
run: addMember 10.10.10.13
faults:
  - kill-operator@promote
after:
  - status -json
expect:
  outcome: killed
  diagnosis: {id: learner-left, message: 10.10.10.13}
  checks: [keeps=20]
---
name: diagnose-removed-by-hand
description: >-
  Somebody has removed a member with etcdctl, and left its host and the inventory as they were.
  status must say that it was removed. Advice to start it would fail, because the cluster rejects
  its ID.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
run: status -json
faults:
  - etcdctl-remove:10.10.10.12
expect:
  diagnosis: {id: host-not-member, message: permanently removed}
  checks: [keeps=20]
---
name: diagnose-not-in-inventory
description: >-
  A running member is missing from the inventory. status must report it. Otherwise the procedures
  that compare the two would refuse, just when they are needed.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - edit-inventory+end: {old: "        10.10.10.12: {etcd_seq: 3}\n"}
expect:
  diagnosis: {id: member-not-in-inventory, message: 10.10.10.12}
  checks: [keeps=20]
