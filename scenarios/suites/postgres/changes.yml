# etcd is changed or stopped on purpose, under real Patroni and SQL load.
---
name: postgres-lock-out-failsafe
description: >-
  The inventory turns off etcd's HTTP gateway, which is all that Patroni uses. The rollout must
  notice that on the first member, undo it, and fail. Rolled out to all members, it would lock
  Patroni out.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
load: false
before:
  - vars: {etcd_extra_config: {enable-grpc-gateway: false}}
run: reloadConfig -settings -restart -soak=0s
expect:
  exit-status: [1]
  output: clients-accepted
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-ports-no-failsafe
description: >-
  etcd's client and peer ports change. The old port must stay open until every Patroni uses the new
  one. Failsafe mode is off, so any gap in Patroni's access would demote the primary.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
load: false
before:
  - vars: {etcd_port: 2179, etcd_peer_port: 2180}
run: reloadConfig -settings -restart -soak=0s
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-enable-auth-no-failsafe
description: >-
  Authentication is enabled while Patroni and vip-manager have no login. They must get one and load
  it first. Failsafe mode is off, so a Patroni that is locked out would demote the primary.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [passwords, no-patroni-login]
load: false
run: enableAuth
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [asks-for-users, vip-follows]
---
name: postgres-planned-outage
description: >-
  After stopCluster, every host loses power while two primaries take writes. The replicas go first,
  so they lack rows. startCluster must bring back the same primaries. A failover would lose
  committed rows.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [second-postgres]
run: stopCluster -confirm=CLUSTERID
faults:
  - power-off:10.10.10.22@exit
  - power-off:10.10.10.23@exit
  - power-off:10.10.10.32@exit
  - power-off:10.10.10.10@exit
  - power-off:10.10.10.11@exit
  - power-off:10.10.10.12@exit
  - power-off:10.10.10.21@exit
  - power-off:10.10.10.31@exit
after:
  - startCluster
expect:
  demotions: 1
  checks: [vip-follows]
---
name: postgres-paused-for-a-repair
description: >-
  Two members are down for longer than Patroni waits, and pausePatroni runs without a quorum.
  startCluster must bring back the members and the same primary, and leave no fence and no pause.
  A failover could lose committed rows.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: wait=8s
run: pausePatroni pg-lab
after:
  - startCluster
expect:
  demotions: 1
  checks: [vip-follows]
