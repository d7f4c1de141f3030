# A member crashes inside etcd, at a failpoint, while it processes an addition or a promotion.
# There is no load where a client's write could reach the failpoint before the change does.
---
name: leader-crashes-before-an-addition-is-saved
description: >-
  The leader crashes before the addition is in its WAL. The followers may have the entry or not, so
  the learner may exist or not. The run must read the member list: assuming either would add it
  twice, or start a host that is no member.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=raftBeforeSave:leader@add-learner.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-once-an-addition-is-saved
description: >-
  The leader crashes with the addition in its WAL, but not applied. etcdrill gets no reply, and the
  next leader may still commit the entry. Taking that for a failure would leave a learner that
  nobody starts.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=raftAfterSave:leader@add-learner.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-applying-an-addition
description: >-
  The addition is committed, and the leader crashes before it applies it. The followers list the
  learner, but etcdrill gets no reply. It must go on with that learner, because a second addition
  would be rejected.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=beforeApplyOneConfChange:leader@add-learner.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-before-a-promotion-is-saved
description: >-
  The leader crashes before the promotion is in its WAL. The new member may be a voter or still a
  learner. The run must find out which before it gives clients the endpoint, because a learner
  rejects their writes.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=raftBeforeSave:leader@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-before-a-promotion-is-synced
description: >-
  The leader crashes between writing the promotion to its WAL and syncing it. Whether the entry
  survives or not, all members must end with the same voters. Otherwise they would count different
  quorums.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=walBeforeSync:leader@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-applying-a-promotion
description: >-
  The promotion is committed, and the leader crashes before it applies it. The election then needs
  all three other voters, the new one included, or the old leader's return. A learner that was
  promoted too early could not help.
tier: pr
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=beforeApplyOneConfChange:leader@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: follower-crashes-applying-a-promotion
description: >-
  A follower crashes before it applies the committed promotion. It must apply it after its restart.
  Otherwise it would count three voters while the others count four.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=beforeApplyOneConfChange:follower@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: all-crash-applying-a-promotion
description: >-
  All old voters crash before they apply the committed promotion. They must find it in their WALs,
  and elect a leader. If it were lost on some, the members would disagree on the voters.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=beforeApplyOneConfChange:voters@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-while-a-promotion-is-late-on-a-follower
description: >-
  One follower applies the promotion 3 s late, and the leader crashes before it applies it.
  Meanwhile that follower counts one voter fewer than the others. There must be one leader, no lost
  write, and one member list in the end.
tier: nightly
suites: [learner]
cluster: {spares: 1}
before:
  - do: lead:10.10.10.10
run: addMember 10.10.10.13
faults:
  - stall=beforeApplyOneConfChange:10.10.10.12@promote.recorded: {for: 3s}
  - failpoint=beforeApplyOneConfChange:10.10.10.10@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-while-a-promotion-is-late-on-a-follower
description: >-
  One follower applies the promotion 3 s late, and the leader is killed after it has applied it.
  That follower still reports a learner. The run must not act on that list, or it would promote a
  voter again.
tier: nightly
suites: [learner]
cluster: {spares: 1}
before:
  - do: lead:10.10.10.10
run: addMember 10.10.10.13
faults:
  - stall=beforeApplyOneConfChange:10.10.10.12@promote.recorded: {for: 3s}
  - kill:leader@promote.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-crashes-committing-a-promotion
description: >-
  The leader has applied the promotion, and crashes in the middle of the next commit of its
  database. It must replay the entry from its WAL. Otherwise it would come back with the new voter
  as a learner.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=commitAfterPreCommitHook:leader@promote.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: all-crash-committing-a-promotion
description: >-
  All old voters crash just before their next database commit, as the promotion is sent. Only their
  WALs can have the change. All must come back with the same voters, and a second run must finish.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=beforeCommit:voters@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-crashes-before-it-is-promoted
description: >-
  The learner has caught up, and crashes before it saves the next entries. It is behind again when
  it restarts. Promoted on the strength of the earlier check, it would raise the quorum while it is
  down.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=raftBeforeSave:learner@wait-caught-up.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-crashes-once-its-promotion-is-saved
description: >-
  The learner crashes with its own promotion in its WAL, but not applied. The others already count
  it as a voter. It must come back as one, or the cluster would tolerate no failure.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=raftAfterSave:learner@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-crashes-applying-its-promotion
description: >-
  The learner crashes just before it applies its own promotion. The others count it as a voter,
  while its database says learner. It must apply the entry after its restart, or it would keep
  rejecting the clients that are sent to it.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - failpoint=beforeApplyOneConfChange:learner@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-crashes-committing-its-promotion
description: >-
  The learner crashes in the middle of a database commit, as it is promoted. It must replay the
  promotion from its WAL. Otherwise it would stay a learner in its own member list.
tier: nightly
suites: [learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - failpoint=commitAfterPreCommitHook:learner@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
