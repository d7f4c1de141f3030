# The link to a new member is closed, or poor.
---
name: firewall-on-newcomer
description: >-
  A firewall closes the peer port of the new host. Without the safeguard, a learner would be added
  that the leader cannot reach, and would have to be removed again.
tier: pr
suites: [learner, network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - firewall=2380:subject
expect:
  refusal: peers-reach
  untouched: true
---
name: firewall-midway
description: >-
  The new member's peer port is closed for 3 s just after its start. It must not be promoted until
  the voters reach it, or it would raise the quorum without voting.
tier: nightly
suites: [learner, network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - firewall=2380:subject@start.done+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: slow-links
description: >-
  Packets between the voters and the new member take 20 to 30 ms, as between two sites. The learner
  is always a little behind. If the promotion required no lag at all, it would never happen under
  load.
tier: pr
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - delay=20ms:voters@add-learner: {to: subject, jitter: 10ms}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: lossy-links
description: >-
  5 % of the packets between the voters and the new member are lost. Its progress is uneven, and
  single checks may fail. The addition must finish, at the latest in a second run.
tier: pr
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - loss=5%:voters@add-learner: {to: subject}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: duplicating-links
description: >-
  20 % of the packets between the voters and the new member arrive twice. Its data must end up equal
  to theirs, and the checks of its link must not fail for good.
tier: nightly
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - duplicate=20%:voters@add-learner: {to: subject}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: reordering-links
description: >-
  20 % of the packets between the voters and the new member arrive out of order. Its data must end
  up equal to theirs, and the checks of its link must not fail for good.
tier: nightly
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - reorder=20%:voters@add-learner: {to: subject}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: narrow-links
description: >-
  The links to the new member carry 24 KiB per second, so it catches up slowly. The promotion must
  wait for that. A voter that is far behind does not help to commit.
tier: nightly
suites: [network]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - bandwidth=24KiB:voters@add-learner: {to: subject}
after:
  - AGAIN
expect:
  outcome: completes-or-stops
