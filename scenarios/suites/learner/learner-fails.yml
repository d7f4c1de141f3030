# The learner fails, or is cut off, between its start and its promotion.
---
name: learner-killed-before-promote
description: >-
  The learner is killed after it has caught up, and systemd restarts it. It may be promoted only
  once it answers again. Otherwise the quorum would rise to three with only three voters running.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill:subject@wait-caught-up.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-crashed-before-promote
description: >-
  The learner crashes after it has caught up, and stays down. etcd would still promote it, and the
  cluster would then tolerate no further failure. The safeguard learner-alive must stop the run.
tier: nightly
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - crash:subject@wait-caught-up.done
after:
  - AGAIN
expect:
  outcome: stops
  output: learner-alive
---
name: learner-crashed-once-it-answered
description: >-
  The learner answers once and crashes, and the administrator presses Ctrl-C during the wait for it.
  One answer must not count as having caught up, or a dead member would be promoted. A second run
  finishes when it is back.
tier: pr
suites: [learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - crash:subject@wait-member.done
  - interrupt@wait-caught-up.waiting: {optional: true}
after:
  - AGAIN
expect:
  outcome: stops
---
name: firewall-before-promote
description: >-
  A firewall closes the learner's peer port after it has caught up. It still answers etcdrill, and
  an idle cluster shows no lag. Promoted, it would be a voter that the others cannot reach, so a
  safeguard must stop the run.
tier: nightly
suites: [network, learner]
cluster: {spares: 1}
load: false
run: addMember 10.10.10.13
faults:
  - firewall=2380:subject@wait-caught-up.done
after:
  - AGAIN
expect:
  outcome: stops
  output: refused by safeguard
---
name: learner-cut-before-promote
description: >-
  The learner is partitioned from the members after it has caught up, but still answers etcdrill.
  Promoted, it would raise the quorum without voting, so a safeguard must stop the run.
tier: nightly
suites: [network, learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - isolate:learner@wait-caught-up.done
after:
  - AGAIN
expect:
  outcome: stops
  output: refused by safeguard
---
name: learner-cut-after-ready
description: >-
  The learner is partitioned for 3 s after the last check, just before the promotion is sent. No
  safeguard can see that. The three old voters must keep the quorum, and the new one must catch up
  afterwards.
tier: pr
suites: [network, learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - isolate:learner@promote.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-cut-one-way
description: >-
  For 3 s from the promotion on, the learner's packets do not reach the leader, although it hears
  the leader. The leader gets no acknowledgements from it. The old voters must keep committing, and
  a second run must finish.
tier: nightly
suites: [network, learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - cut-to=leader:learner@promote.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: learner-small-quota
description: >-
  The learner restarts with a quota of 64 KiB after it has caught up, and raises NOSPACE for the
  whole cluster. The safeguard must stop the promotion, and removeMember must still work under that
  alarm, or the cause could not be removed. Both faults come at one moment, so that the run does not
  see the restart.
tier: pr
suites: [disk, learner]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - quota=64KiB:subject@wait-caught-up.done+end
  - await-alarm@wait-caught-up.done
after:
  - removeMember 10.10.10.13
expect:
  outcome: stops
  output: no-alarm
