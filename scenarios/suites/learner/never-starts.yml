# The new member never comes to serve, and the addition is given up.
---
name: newcomer-never-starts
description: >-
  The new member crashes at its start and stays down, and the administrator presses Ctrl-C.
  removeMember must clean up. A learner that was left behind would block the next addition.
tier: pr
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - crash:subject@start.done+end
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.13
expect:
  outcome: stops
---
name: newcomer-never-starts-from-one
description: >-
  The second member of a cluster never starts. As a learner it does not count, so the first keeps
  accepting writes and can remove it. As a voter it would have cost the quorum, and no removal could
  be committed.
tier: nightly
suites: [learner]
cluster: {members: 1, spares: 1}
run: addMember 10.10.10.11
faults:
  - crash:subject@start.done+end
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.11
expect:
  outcome: stops
---
name: newcomer-never-starts-from-two
description: >-
  The third member of a cluster never starts. The two voters must keep accepting writes, and must be
  able to remove the learner, although they tolerate no failure.
tier: nightly
suites: [learner]
cluster: {members: 2, spares: 1}
run: addMember 10.10.10.12
faults:
  - crash:subject@start.done+end
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.12
expect:
  outcome: stops
---
name: newcomer-founds-its-own
description: >-
  Somebody sets initial-cluster-state to new just before the new member starts, so it gets another
  cluster ID. The run must not take that etcd for its learner, and must stop. removeMember then
  clears the host, with a waiver for the foreign data.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - edit=/etc/etcd/etcd.conf:subject@start: {old: existing, new: new}
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.13 -waive=own-data -reason=scenario
expect:
  outcome: stops
