# A member crashes inside etcd, at a failpoint, while it processes a removal.
# There is no load where a client's write could reach the failpoint before the change does.
---
name: leader-crashes-before-a-removal-is-saved
description: >-
  The leader crashes before the removal is in its WAL, so the member may still be a voter. The run
  must read the member list before it stops that member. Otherwise it would take the data of a
  voter.
tier: nightly
suites: [removal]
cluster: built-in
load: false
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=raftBeforeSave:leader@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-once-a-removal-is-saved
description: >-
  The leader crashes with the removal in its WAL, but not applied. etcdrill gets no reply, and the
  entry may still be committed. Taking that for a failure would leave the host of a removed member
  uncleaned.
tier: nightly
suites: [removal]
cluster: built-in
load: false
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=raftAfterSave:leader@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-applying-a-removal
description: >-
  The removal is committed, and the leader crashes before it applies it. It restarts with three
  members in its database. It must apply the entry, or the two remaining voters would disagree on
  the quorum.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=beforeApplyOneConfChange:leader@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: others-crash-applying-a-removal
description: >-
  Both remaining members crash before they apply the committed removal. They must find it in their
  WALs, and elect a leader without the third. Otherwise they would count on a member that has left.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=beforeApplyOneConfChange:others@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: removed-crashes-applying-its-removal
description: >-
  The member crashes before it applies its own removal, and restarts as if it were still a voter. It
  must be stopped and cleared all the same, or it would keep calling the others.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=beforeApplyOneConfChange:subject@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-committing-a-removal
description: >-
  The leader has applied the removal, and crashes in the middle of the next commit of its database.
  It must replay the entry from its WAL. Otherwise the removed member would be back in its list.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=commitAfterPreCommitHook:leader@remove-member.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: others-crash-committing-a-removal
description: >-
  Both remaining members crash in the middle of a database commit, as the removal is sent. They must
  come back with the same member list, and a second run must finish. With different lists they would
  count different quorums.
tier: nightly
suites: [removal]
cluster: built-in
load: false
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - failpoint=commitAfterPreCommitHook:others@remove-member.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
