# The members cannot all reach each other.
---
name: members-cut-from-each-other
description: >-
  No member reaches another, but each answers etcdrill. If answers counted as a quorum, the restart
  would go on in a cluster that is down already.
tier: pr
suites: [safeguard, network]
cluster: built-in
run: restart
leader-timeout: 8s
faults:
  - cut=voters:voters
expect:
  refusal: quorum
  untouched: true
---
name: leader-that-has-lost-the-others
description: >-
  No member reaches another, and the election timeout is 10 s. So the old leader still calls itself
  leader, and returns the member list. Only the confirmation by a quorum is missing; without asking
  for it, the restart would begin.
tier: nightly
suites: [safeguard, network]
cluster: {vars: {etcd_election_timeout: 10000}}
run: restart
leader-timeout: 8s
faults:
  - cut=voters:voters
expect:
  refusal: quorum
  untouched: true
---
name: leader-isolated-at-promote
description: >-
  The leader is partitioned for 3 s just before the promotion is sent. It may accept the request,
  and cannot commit it. The run must check the result with the majority, or it would report a voter
  that is a learner.
tier: nightly
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - isolate:leader@promote.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: bridge-while-growing
description: >-
  For 3 s, only one voter reaches both others, just as the learner is to be added. The leadership
  may change meanwhile. The learner must be added once, and no acknowledged write may be lost.
tier: pr
suites: [learner, network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - bridge@add-learner+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: follower-cut-one-way-at-removal
description: >-
  In a cluster of five, a follower's packets do not reach the leader for 3 s during a removal. It
  hears the leader, so it looks healthy. The four that remain must keep their quorum, and agree on
  the members.
tier: nightly
suites: [network]
cluster: {members: 5}
run: removeMember 10.10.10.14
faults:
  - cut-to=leader:follower@remove-member.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: ring-while-shrinking
description: >-
  For 3 s, each of five voters reaches only its two neighbors, just as one is to be removed. Each
  sees a majority, but a different one. A removal that counted answers instead of links could leave
  no working quorum.
tier: nightly
suites: [removal, network]
cluster: {members: 5}
run: removeMember 10.10.10.14
faults:
  - ring@remove-member+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: ring-and-bridge-from-five-to-three
description: >-
  Five members become three. The first removal meets a ring, and the second a bridge, both after the
  last check. The cluster must elect a leader again, lose no write, and reach the three members in a
  second run.
tier: nightly
suites: [removal, network]
cluster: {members: 5}
run: migrate 10.10.10.10,10.10.10.11,10.10.10.12
faults:
  - ring@remove-member.recorded+3s
  - bridge@remove-member.recorded#2+3s: {optional: true}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-in-a-minority-at-removal
description: >-
  The leader and one follower of five are partitioned for 3 s, just before a removal is sent. The
  old leader cannot commit it. The host may be cleared only when the majority has removed the
  member, or a voter would lose its data.
tier: nightly
suites: [removal, network]
cluster: {members: 5}
run: removeMember 10.10.10.14
faults:
  - cut=majority:minority@remove-member.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: client-cut-from-the-leader
description: >-
  The clients cannot reach the leader for 3 s, just as a follower restarts. They have one member
  left. No acknowledged write may be lost, and no read may be stale.
tier: nightly
suites: [network]
cluster: built-in
run: restart
faults:
  - cut=leader:client@restart+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
