# A disk or a quota is full.
---
name: alarm-raised
description: >-
  The database has reached its quota, and NOSPACE is raised. Without the safeguard, the membership
  would change in a cluster that accepts no writes, and the new member would be full too.
tier: pr
suites: [safeguard, disk]
cluster: {spares: 1, vars: {etcd_quota_backend_bytes: 16777216}}
run: addMember 10.10.10.13
faults:
  - fill-quota
expect:
  refusal: no-alarm
  untouched: true
---
name: disk-full-from-the-start
description: >-
  The new host's disk is full. Without the safeguard, a learner would be added that cannot write its
  WAL.
tier: pr
suites: [learner, disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - disk-full:subject
expect:
  refusal: disk
  untouched: true
---
name: disk-full-on-newcomer
description: >-
  The new host's disk fills up just before etcd starts, and stays full. The run must stop, and
  removeMember must work on that disk. Otherwise the learner would stay, and block the next
  addition.
tier: nightly
suites: [learner, disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - disk-full:subject@start+end
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.13
expect:
  outcome: stops
---
name: disk-full-once-promoted
description: >-
  The new voter's disk is full for 3 s after its promotion. It may crash, and then the three old
  voters must carry the quorum. It must come back with all the data, and a second run must finish.
tier: nightly
suites: [learner, disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - disk-full:subject@promote.done+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: slow-disk-on-the-leader
description: >-
  Every fsync of the leader takes 300 ms from the addition on. Requests are slow, and some time out.
  None may be taken for failed while it can still be applied.
tier: pr
suites: [disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
leader-timeout: 8s
faults:
  - slow-disk=300ms:leader@add-learner
after:
  - AGAIN
expect:
  outcome: completes-or-stops
