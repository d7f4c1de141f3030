# The admin host does not reach every member.
---
name: operator-sees-a-minority
description: >-
  etcdrill reaches only the old leader, which is partitioned from the others. That member still
  returns a member list. A run that trusted it would plan a change from the view of a minority.
tier: pr
suites: [network]
cluster: {spares: 1}
before:
  - do: lead:10.10.10.10
run: addMember 10.10.10.13
faults:
  - isolate:10.10.10.10
  - unreachable:10.10.10.11
  - unreachable:10.10.10.12
expect:
  outcome: refused
  untouched: true
---
name: operator-cut-from-a-follower
description: >-
  etcdrill cannot reach one follower, although the cluster is healthy. It can neither check that
  member nor update its files, so it must refuse. Otherwise it would change a cluster whose state it
  does not know.
tier: nightly
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - unreachable:follower
expect:
  outcome: refused
  untouched: true
---
name: operator-cut-from-the-leader-midway
description: >-
  etcdrill loses its link to the leader for 3 s, just before it adds the learner. Its requests time
  out instead of failing. It must wait or stop; a blind retry could send a change that is applied
  already.
tier: pr
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - unreachable:leader@add-learner+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: replace-one-that-only-we-cannot-reach
description: >-
  The member that is to be replaced looks dead from the admin host, but its peers still hear it.
  Without the safeguard, a member that serves clients would be removed as a dead one, and its host
  never cleared.
tier: nightly
suites: [safeguard, network]
cluster: {spares: 1}
before:
  - do: lead:10.10.10.10
run: replaceMember 10.10.10.12 10.10.10.13
faults:
  - unreachable:10.10.10.12
expect:
  refusal: silent-members
  untouched: true
