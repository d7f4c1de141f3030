# A new member joins as a learner, catches up, and is promoted. No fault occurs meanwhile.
---
name: add
description: >-
  A fourth member joins while clients write. It must be a learner until it has caught up, and
  clients must get its endpoint only once it votes. Added as a voter, it would raise the quorum
  before it could help to form one.
tier: smoke
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
---
name: add-from-one
description: >-
  A cluster of one gets its second member. Added as a voter, that member would raise the quorum to
  two before it had started, and all writes would stop.
tier: pr
suites: [learner]
cluster: {members: 1, spares: 1}
run: addMember 10.10.10.11
---
name: add-from-two
description: >-
  A cluster of two gets its third member. Both voters are needed for every write until the
  promotion, so the procedure may disturb neither.
tier: nightly
suites: [learner]
cluster: {members: 2, spares: 1}
run: addMember 10.10.10.12
---
name: add-with-quota
description: >-
  The members have a quota of 8 GiB. The new member must get the same. With a smaller one, it would
  raise the NOSPACE alarm first, which stops writes on all members.
tier: pr
suites: [learner]
cluster: {spares: 1, vars: {etcd_quota_backend_bytes: 8589934592}}
run: addMember 10.10.10.13
---
name: add-beside-an-outdated-inventory
description: >-
  The inventory still lists a removed member, and that safeguard is waived. The new member's
  initial-cluster must come from the member list. etcd does not start with one that differs from the
  cluster's members.
tier: nightly
suites: [learner]
cluster: {spares: 1}
before:
  - removeMember 10.10.10.12 -waive=spare -reason=scenario -inventory=none
run: addMember 10.10.10.13 -waive=inventory-agrees -reason=scenario
---
name: add-after-compaction
description: >-
  The key history is compacted first, so the members have hashes that the procedure compares. Equal
  data must pass that comparison. Otherwise no cluster that compacts could grow.
tier: pr
suites: [learner]
cluster: {spares: 1}
before:
  - do: compact
run: addMember 10.10.10.13
