# The leader fails while a member joins.
---
name: leader-killed-once-announced
description: >-
  The leader dies after it has added the learner, before etcdrill has seen the reply. The run, or a
  second one, must find the learner in the member list. Adding it again would fail, because its peer
  URL is taken.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill:leader@add-learner.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-at-catch-up
description: >-
  The leader dies just after the learner has started. The learner must catch up with the next leader
  before it is promoted. A voter that lacks the log raises the quorum without helping to commit.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill:leader@start.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-at-promote
description: >-
  The leader dies just before the promotion is sent. The run may stop, but a second run must finish.
  If etcdrill took a failed request for a promotion, clients would get the endpoint of a learner,
  which rejects their writes.
tier: pr
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill:leader@promote.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-once-promoted
description: >-
  The leader dies after it has applied the promotion, before etcdrill has seen the reply. A second
  run must find that the new member is a voter already. etcd rejects the promotion of a voter.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill:leader@promote.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-paused-at-promote
description: >-
  The leader freezes for 3 s just before the promotion is sent. The request may time out and still
  be applied. Only the member list shows which; a run that guessed would leave a learner, or fail on
  a voter.
tier: pr
suites: [learner, reload]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - pause:leader@promote.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: newcomer-asks-one-who-lags
description: >-
  A starting member gets the member list from the first other member that is up. That one applies
  the addition 5 s late, so its list lacks the new member, and etcd would exit on it. The procedure
  must complete all the same.
tier: nightly
suites: [learner]
cluster: {spares: 1}
before:
  - do: lead:10.10.10.11
run: addMember 10.10.10.13
faults:
  - stall=beforeApplyOneConfChange:10.10.10.10@add-learner.recorded: {for: 5s}
