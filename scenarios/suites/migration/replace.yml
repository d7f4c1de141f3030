# One member moves to another host.
---
name: replace
description: >-
  A healthy member is replaced. The new one must vote before the old one leaves. In the other order,
  two voters would tolerate no failure for as long as the new one catches up.
tier: nightly
suites: [learner, migration]
cluster: {spares: 1}
run: replaceMember 10.10.10.12 10.10.10.13
---
name: replace-leader
description: >-
  The leader is replaced. It must hand over the leadership before it is removed, or writes would
  stop for an election.
tier: nightly
suites: [migration]
cluster: {spares: 1}
run: replaceMember LEADER 10.10.10.13
---
name: replace-dead
description: >-
  A dead member is replaced. Here the removal must come first. Adding first would raise the quorum
  to three, with only two old voters running.
tier: pr
suites: [migration]
cluster: {spares: 1}
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - crash:10.10.10.12+end
---
name: replace-dead-killed-between
description: >-
  etcdrill is killed between the removal of a dead member and the addition. The second run names a
  host that is no member any more, and must go on. If it refused, the cluster would stay at two
  voters.
tier: pr
suites: [operator, migration]
cluster: {spares: 1}
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - crash:10.10.10.12+end
  - kill-operator@add-learner
after:
  - AGAIN
expect:
  outcome: killed
---
name: replace-corrupt-under-its-alarm
description: >-
  A corrupt member is replaced while its CORRUPT alarm is raised. It must be removed first, and its
  alarm cleared. Otherwise writes would stay blocked, and it could pass its data to the new member.
tier: pr
suites: [disk, migration]
cluster: {spares: 1}
load: false
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - corrupt:10.10.10.12
expect:
  checks: [no-alarm]
---
name: replace-corrupt-killed-before-its-alarm-is-disarmed
description: >-
  etcdrill is killed after it has removed the corrupt member, before it clears the alarm. The second
  run must clear it and add the new member. If it refused because of that alarm, writes would stay
  blocked.
tier: nightly
suites: [disk, operator, migration]
cluster: {spares: 1}
load: false
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - corrupt:10.10.10.12
  - kill-operator@disarm-alarm
after:
  - AGAIN
expect:
  outcome: killed
  checks: [no-alarm]
---
name: replace-second-failure-at-catch-up
description: >-
  The leader is killed while the replacement catches up. The old member is still a voter then, so
  the quorum holds. Had it been removed first, this failure would stop all writes.
tier: pr
suites: [learner, migration]
cluster: {spares: 1}
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - kill:leader@start.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
