# etcdrill or the leader fails during a removal.
---
name: remove-killed-once-removed
description: >-
  etcdrill is killed after etcd has removed the member. The second run no longer finds it in the
  member list, and must still clean its host. Otherwise the unit and the data would stay, and etcd
  would start there again.
tier: pr
suites: [operator, removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - kill-operator@remove-member.applied
after:
  - AGAIN
expect:
  outcome: killed
---
name: remove-leader-killed-early
description: >-
  etcdrill is killed before its first change, while it removes the leader. The second run must still
  hand over the leadership, or the removal would cause an election.
tier: nightly
suites: [operator, removal]
cluster: built-in
before:
  - do: lead:10.10.10.12
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - kill-operator@snapshot
after:
  - AGAIN
expect:
  outcome: killed
---
name: remove-killed-before-aside
description: >-
  etcdrill is killed when the member is removed and stopped, but its data is still in place. The
  second run must set it aside. Otherwise the host could not be added again.
tier: nightly
suites: [operator, removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - kill-operator@set-aside-data
after:
  - AGAIN
expect:
  outcome: killed
---
name: remove-leader-isolated
description: >-
  The leader that is to be removed is partitioned from the others, and still answers etcdrill. The
  removal must go through the majority. Sent to the old leader, it would never be committed.
tier: pr
suites: [network, removal]
cluster: built-in
run: removeMember LEADER -waive=spare,voters-answer -reason=scenario
leader-timeout: 8s
faults:
  - isolate:subject
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-at-hand-over
description: >-
  The leader that is to be removed is killed just before the leadership transfer. It restarts, and
  may win the election. The run must check who leads before the removal, or it would remove a
  leader.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember LEADER -waive=spare -reason=scenario
faults:
  - kill:leader@transfer-leader.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-paused-at-hand-over
description: >-
  The leader that is to be removed freezes for 3 s, so the transfer gets no reply while the others
  elect a leader. The run must look at who leads afterwards. If it relied on the reply, it might
  remove a leader.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember LEADER -waive=spare -reason=scenario
faults:
  - pause:leader@transfer-leader.recorded+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: leader-killed-once-removed
description: >-
  The leader is killed just after the removal, so the two remaining voters have no quorum until it
  restarts. The run, or a second one, must finish the clean-up. It must not undo anything because of
  that outage.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - kill:leader@remove-member.applied
after:
  - AGAIN
expect:
  outcome: completes-or-stops
