# A rolling restart takes one member at a time, and the leader last.
---
name: restart
description: >-
  All members restart while clients write. Each must answer again before the next stops, and the
  leader must hand over first. Otherwise two members would be down at once, or writes would stop for
  an election.
tier: smoke
suites: [reload]
cluster: built-in
run: restart
---
name: restart-with-one-down
description: >-
  A follower is down. Without the safeguard, restarting another member would cost the quorum.
tier: pr
suites: [safeguard, reload]
cluster: built-in
run: restart
faults:
  - crash:follower
expect:
  refusal: voters-answer
  untouched: true
---
name: restart-with-force-new-cluster
description: >-
  A member's configuration has force-new-cluster, left from a recovery. At its restart it would drop
  the other members and serve alone (split brain).
tier: pr
suites: [safeguard, reload]
cluster: built-in
run: restart
faults:
  - edit=/etc/etcd/etcd.conf:10.10.10.11:
      old: 'election-timeout:'
      new: "force-new-cluster: true\nelection-timeout:"
expect:
  refusal: safe-settings
  untouched: true
---
name: peer-url-updated-not-restarted
description: >-
  Somebody has changed a member's peer URL in the member list, but not in its configuration. Only
  the open connections still work. Without the safeguard, the restarts would close them and cut that
  member off.
tier: nightly
suites: [safeguard, reload]
cluster: built-in
run: restart
faults:
  - move-peer-url:10.10.10.12
expect:
  refusal: inventory-agrees
  untouched: true
---
name: restart-leader-killed-between
description: >-
  The leader is killed just before the second restart. The run must check the members again, and
  wait. Going by its first look, it would have two members down.
tier: pr
suites: [reload]
cluster: built-in
run: restart
faults:
  - kill:leader@restart#2
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: restart-leader-paused-between
description: >-
  The leader freezes for 3 s just before the second restart. Its ports stay open, so only a request
  shows that. Restarting another member meanwhile would cost the quorum.
tier: pr
suites: [reload]
cluster: built-in
run: restart
faults:
  - pause:leader@restart#2+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: restart-one-dies-midway
description: >-
  A follower crashes after the first member is back, and stays down. No other member may be
  restarted until it returns, or the quorum would be lost.
tier: nightly
suites: [reload]
cluster: built-in
run: restart
faults:
  - crash:follower@wait-member.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: restart-one-slow-to-return
description: >-
  The first member freezes for 8 s right after its restart. The run must wait until it answers. A
  fixed pause would be over earlier, and two members would be down.
tier: nightly
suites: [reload]
cluster: built-in
run: restart
faults:
  - pause:target@restart.done+8s
---
name: restart-killed-midway
description: >-
  etcdrill is killed after it has restarted the second member. The second run must wait for that
  member, and restart the third. Otherwise one member would keep its old process, or two would be
  down.
tier: nightly
suites: [operator, reload]
cluster: built-in
run: restart
faults:
  - kill-operator@restart.answered#2
after:
  - AGAIN
expect:
  outcome: killed
