# The leadership moves to another voter.
---
name: move-leader
description: >-
  The leadership moves while clients write. Another voter must lead afterwards, and no write may be
  lost. A transfer to the leader itself would report success and change nothing.
tier: pr
suites: [maintenance]
cluster: built-in
run: moveLeader
---
name: move-leader-killed-unheard
description: >-
  etcdrill is killed when the leadership has moved, but before its journal says so. The second run
  must succeed. Otherwise the lock or the journal of the first would be in the way.
tier: pr
suites: [operator, maintenance]
cluster: built-in
run: moveLeader
faults:
  - kill-operator@transfer-leader.applied
after:
  - AGAIN
expect:
  outcome: killed
---
name: move-leader-to-the-dead
description: >-
  The named member is down. Without the safeguard, the leader would drop writes while it waits for a
  transfer that cannot happen.
tier: pr
suites: [safeguard, maintenance]
cluster: built-in
run: moveLeader -to=10.10.10.12
faults:
  - crash:10.10.10.12
expect:
  refusal: heir
  untouched: true
---
name: move-leader-heir-killed
description: >-
  The named member is killed just before the transfer. The cluster must keep a leader, and a second
  run must succeed once that member is back. The run must not report a transfer that did not happen.
tier: nightly
suites: [maintenance]
cluster: built-in
before:
  - moveLeader -to=10.10.10.10 # the named member may have won the first election
run: moveLeader -to=10.10.10.12
faults:
  - kill:10.10.10.12@transfer-leader.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
