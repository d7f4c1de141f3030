# A member is dead, or its data is damaged.
---
name: replace-dead-member
description: >-
  A crashed member is removed, and a new one is added. The removal must need no waiver, because it
  lowers the quorum. If it were refused, the cluster could never be repaired.
tier: pr
suites: [learner, removal]
cluster: {spares: 1}
run: removeMember 10.10.10.12
faults:
  - crash:10.10.10.12+end
after:
  - addMember 10.10.10.13
---
name: add-with-one-dead
description: >-
  One of three members is dead, and a fourth is to be added with a waiver for the dead one. Four
  voters need three, so the new member would be essential from its promotion on. The safeguard votes
  cannot be waived.
tier: pr
suites: [safeguard, removal]
cluster: {spares: 1}
run: addMember 10.10.10.13 -waive=voters-answer -reason=scenario
faults:
  - crash:10.10.10.12
expect:
  refusal: votes
  untouched: true
---
name: corrupt-backend-replaced
description: >-
  A member is killed, and a byte of its database is inverted. It is removed, and its host is added
  again. The damaged data must be set aside, or the new member would start on it.
tier: pr
suites: [disk, removal]
cluster: built-in
run: removeMember 10.10.10.12
faults:
  - flip=db:10.10.10.12
after:
  - addMember 10.10.10.12
---
name: truncated-backend-replaced
description: >-
  A member is killed, and its database is truncated. It is removed, and its host is added again. The
  removal must not depend on reading that database, or the member could never be replaced.
tier: nightly
suites: [disk, removal]
cluster: built-in
run: removeMember 10.10.10.12
faults:
  - truncate=db:10.10.10.12
after:
  - addMember 10.10.10.12
---
name: flipped-wal-replaced
description: >-
  A member is killed, and a byte of its WAL is inverted. It is removed, and its host is added again.
  The damaged log must be set aside, because etcd does not start on it.
tier: nightly
suites: [disk, removal]
cluster: built-in
run: removeMember 10.10.10.12
faults:
  - flip=wal:10.10.10.12
after:
  - addMember 10.10.10.12
---
name: corrupt-wal-replaced
description: >-
  A member is killed, and its WAL is truncated. It is removed, and its host is added again as a new
  member. Started under its old ID, it could lack entries that it has acknowledged.
tier: nightly
suites: [disk, removal]
cluster: built-in
run: removeMember 10.10.10.12
faults:
  - truncate=wal:10.10.10.12
after:
  - addMember 10.10.10.12
---
name: corrupt-removed-under-its-alarm
description: >-
  One member has a wrong value, and the CORRUPT alarm is raised. Its removal must be allowed under
  that alarm, and must clear it. Otherwise the cluster would keep rejecting writes for a member that
  is gone.
tier: pr
suites: [disk, removal]
cluster: built-in
load: false
run: removeMember 10.10.10.12
faults:
  - corrupt:10.10.10.12
after:
  - addMember 10.10.10.12
expect:
  checks: [no-alarm]
---
name: corrupt-removed-killed-before-its-alarm-is-disarmed
description: >-
  etcdrill is killed between the removal of a corrupt member and the clearing of its alarm. The
  second run finds an alarm of no member, and must clear it. Otherwise writes would stay blocked.
tier: nightly
suites: [disk, operator, removal]
cluster: built-in
load: false
run: removeMember 10.10.10.12
faults:
  - corrupt:10.10.10.12
  - kill-operator@disarm-alarm
after:
  - AGAIN
  - addMember 10.10.10.12
expect:
  outcome: killed
  checks: [no-alarm]
---
name: sound-one-removed-beside-a-corrupt
description: >-
  One member is corrupt, and a healthy one is to be removed. That would leave one good copy and one
  bad, with no majority to tell them apart. The removal of the corrupt member then succeeds.
tier: nightly
suites: [disk, safeguard, removal]
cluster: built-in
load: false
run: removeMember 10.10.10.11 -waive=spare -reason=scenario
faults:
  - corrupt:10.10.10.12
after:
  - removeMember 10.10.10.12
expect:
  refusal: no-alarm
  untouched: true
