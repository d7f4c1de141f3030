# Two etcdrill processes work on one cluster.
---
name: second-operator-removes
description: >-
  A second run tries to remove a member while the first adds one. The lock must refuse it. Each run
  has checked the quorum only for its own change.
tier: smoke
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - second-run@add-learner:
      run: removeMember 10.10.10.12 -waive=spare -reason=scenario
      output: refused by safeguard lock
      exit-status: 3
---
name: second-operator-adds-the-same
description: >-
  A second run tries to add the same host, just after the first has added the learner. To it, that
  looks like an interrupted run. Without the lock, both would write the host's files and start etcd.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - second-run@add-learner.answered:
      run: addMember 10.10.10.13
      output: refused by safeguard lock
      exit-status: 3
---
name: second-operator-destroys
description: >-
  A run on another admin host tries to destroy the cluster just before a promotion. The lock is in
  etcd, so it must hold there too. A lock on the admin host alone would let it through.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - second-run@promote:
      run: ELSEWHERE destroyCluster -confirm=CLUSTERID
      output: refused by safeguard lock
      exit-status: 3
---
name: operator-paused-past-its-lock
description: >-
  etcdrill is suspended for 12 s just before it adds the learner, so its lock expires. It must not
  go on as if it still had the lock, because another run may have changed the cluster meanwhile.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - suspend=12s@add-learner.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: operator-overtaken-on-its-host
description: >-
  etcdrill is suspended before the promotion until its lock in etcd has expired. A second run on the
  same admin host then tries to remove the learner. It must be refused, because the first process
  still exists and will go on.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - overtake=12s@promote.recorded: {run: removeMember 10.10.10.13, exit-status: 3}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: operator-overtaken
description: >-
  etcdrill is suspended before the promotion until its lock has expired, and a run on another admin
  host removes the learner. The first run must stop when it wakes up. Going on, it would give
  clients the endpoint of a removed member.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - overtake=12s@promote.recorded:
      run: ELSEWHERE removeMember 10.10.10.13
      exit-status: 0
after:
  - addMember 10.10.10.13
expect:
  outcome: stops
