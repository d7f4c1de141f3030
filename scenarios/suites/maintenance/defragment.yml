# Defragmentation blocks a member, so it takes one at a time, and never the leader.
---
name: defragment
description: >-
  Each database has 8 MiB unused, which must be freed while clients write. The leader must hand over
  before its turn. Otherwise all writes would wait for its defragmentation.
tier: pr
suites: [maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
---
name: defragment-killed
description: >-
  etcdrill is killed before it defragments the second member. The second run must do the remaining
  ones. Otherwise they would keep their unused space, and reach the quota first.
tier: pr
suites: [operator, maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
faults:
  - kill-operator@defragment.recorded#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: defragment-leader-killed
description: >-
  The leader is killed just as the first follower is defragmented. That follower may then be
  elected. The run must check the roles before each member, or it would block a leader.
tier: pr
suites: [maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
faults:
  - kill:leader@defragment.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: defragment-member-crashes
description: >-
  A member crashes when its new database is written, but has not replaced the old one. It must come
  back with all its data before the next is blocked. Otherwise two members would be out.
tier: pr
suites: [disk, maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
faults:
  - failpoint=defragBeforeRename:target@defragment.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: defragment-with-one-down
description: >-
  A member is down. Without the safeguard, blocking a second one would cost the quorum.
tier: pr
suites: [safeguard, maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
faults:
  - crash:10.10.10.12
expect:
  refusal: voters-answer
  untouched: true
---
name: defragment-by-two-operators
description: >-
  A second defrag starts while the first is at work, as from a timer. The lock must refuse it.
  Otherwise two members could be blocked at once.
tier: nightly
suites: [operator, maintenance]
cluster: built-in
with: [unused-mib=8]
run: defrag -least=1MiB
faults:
  - second-run@defragment.recorded:
      run: defrag -least=1MiB
      output: refused by safeguard lock
      exit-status: 3
