# The new host is not empty.
---
name: add-on-stale-data
description: >-
  A member is removed, and its old data is put back before its host is added again. Without the
  safeguard, etcd would start with the ID of the removed member, and the new learner would never
  start.
tier: smoke
suites: [safeguard, learner]
cluster: built-in
before:
  - removeMember 10.10.10.12 -waive=spare -reason=scenario
run: addMember 10.10.10.12
faults:
  - revive-data:subject
expect:
  refusal: blank-host
  untouched: true
---
name: add-on-copied-data
description: >-
  The new host has a copy of a follower's data, as a cloned machine has. Without the safeguard, etcd
  would start there with the follower's ID, and two processes would act as one voter.
tier: pr
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - copy-data=follower:subject
expect:
  refusal: blank-host
  untouched: true
