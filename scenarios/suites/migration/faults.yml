# Members, links or disks fail during a migration.
---
name: migrate-with-one-down
description: >-
  One of the old members is dead from the start. It must be removed before a member is added.
  Otherwise the quorum would rise to three, with only two old voters running.
tier: nightly
suites: [learner, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - crash:10.10.10.11
---
name: migrate-one-dies-midway
description: >-
  An old member dies after the first promotion, and stays down. The rest of the migration must
  remove it before any healthy one. Following the first plan could cost the quorum.
tier: nightly
suites: [learner, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - crash:10.10.10.11@promote.done+end
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-leader-killed-at-hand-over
description: >-
  The leader is killed just before it hands the leadership to a new member. The run must see who
  leads after the election. Otherwise it might remove the leader, or wait for a transfer that never
  comes.
tier: pr
suites: [migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
leader-timeout: 8s
faults:
  - kill:leader@transfer-leader.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-leader-killed-at-promote
description: >-
  The leader is killed just before the second promotion, when the cluster has old and new members. A
  second run must continue from that mixed membership. Starting over would add members that are
  there already.
tier: nightly
suites: [migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - kill:leader@promote.recorded#2
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-slow-disk-on-the-leader
description: >-
  Every fsync of the leader takes 300 ms from the first addition on. Changes are committed late, and
  some time out. None may be taken for failed while it can still be applied.
tier: nightly
suites: [disk, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - slow-disk=300ms:leader@add-learner
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-isolated-leader
description: >-
  The leader is partitioned for 3 s before the third promotion, and still answers etcdrill. Its view
  of the learner is then out of date. The promotion must rest on what a quorum confirms.
tier: nightly
suites: [network, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - isolate:leader@promote#3+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-under-swarm-1
description: >-
  The seed chooses up to three faults at any steps of a migration, and may kill etcdrill too. A
  second run must finish, with no write lost. This finds combinations that nobody has written down.
tier: nightly
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
random-faults: [add-learner, start, promote, refresh-client-env, transfer-leader, remove-member, set-aside-data]
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-under-swarm-2
description: >-
  A second draw of random faults during a migration; the draw depends on the name. A second run must
  finish, with no write lost.
tier: nightly
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
random-faults: [add-learner, start, promote, refresh-client-env, transfer-leader, remove-member, set-aside-data]
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: migrate-under-swarm-3
description: >-
  A third draw of random faults during a migration; the draw depends on the name. A second run must
  finish, with no write lost.
tier: nightly
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
random-faults: [add-learner, start, promote, refresh-client-env, transfer-leader, remove-member, set-aside-data]
after:
  - AGAIN
expect:
  outcome: completes-or-stops
