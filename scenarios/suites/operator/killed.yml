# The etcdrill process dies or is interrupted. The kill sweeps try every such point; these are the telling ones.
---
name: add-killed-once-announced
description: >-
  etcdrill is killed after it has added the learner. The second run must go on with that learner.
  Adding it again would fail, and leaving it would block every later addition.
tier: smoke
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@add-learner.answered
after:
  - AGAIN
expect:
  outcome: killed
---
name: add-killed-unheard
description: >-
  etcdrill is killed when the promotion is applied, but before its journal says so. The second run
  must see a voter, and still update the clients. Otherwise they would never learn of the new
  member.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@promote.applied
after:
  - AGAIN
expect:
  outcome: killed
---
name: add-killed-elsewhere
description: >-
  etcdrill is killed once the learner is added, and the command is run on another admin host, which
  has no journal. It must recognize the learner by its peer URL. Otherwise only the first admin host
  could finish.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@add-learner.applied
after:
  - ELSEWHERE AGAIN
expect:
  outcome: killed
---
name: add-killed-given-up
description: >-
  etcdrill is killed after it has started the learner, and the administrator removes the member
  instead of finishing. The unit and the data must be cleared too, or etcd would keep starting on
  that host.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@start.answered
after:
  - removeMember 10.10.10.13
expect:
  outcome: killed
---
name: operator-interrupted
description: >-
  The administrator presses Ctrl-C just after the learner is added. The run must stop with a status
  other than 0, and the same command must finish. Otherwise a script would go on with a half-added
  member.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - interrupt@add-learner.answered
after:
  - AGAIN
expect:
  outcome: stops
