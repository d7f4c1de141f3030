# All etcd members lose their data under real Patroni and SQL load, and an empty cluster is created.
# The wait of 8 s is long enough for Patroni to give up on etcd.
# Only the SQL load runs, because etcd's own clients would lose writes.
---
name: postgres-rebuild-failsafe
description: >-
  In failsafe mode, the primary keeps accepting writes, and must stay the primary. vip-manager
  watches from a revision that the empty cluster does not reach. Unless it is restarted, the VIP
  would not follow the next switchover.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
with: [switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: createCluster -clean=true -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-rebuild-no-failsafe
description: >-
  Without failsafe mode, the primary is demoted during the outage. The empty cluster has no leader
  key, so any instance could take it. It must go to the former primary, or rows could be lost.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: createCluster -clean=true -confirm=CONSENT
expect:
  output: Safe to walk away
  demotions: 1
  checks: [vip-follows]
---
name: postgres-rebuild-paused
description: >-
  Patroni is in maintenance mode, and that setting is lost with etcd's data. It must still be paused
  after the rebuild. Otherwise it would resume failovers in the middle of somebody's maintenance.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover, patroni-paused]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: createCluster -clean=true -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-rebuild-synchronous-failsafe
description: >-
  Replication is strictly synchronous, and the empty cluster has no sync key. The primary must stay,
  and have a synchronous standby afterwards. Without one, every commit would hang.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
with: [synchronous-mode, switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: createCluster -clean=true -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-rebuild-synchronous-no-failsafe
description: >-
  Replication is strictly synchronous, the primary is demoted, and the empty cluster has no sync
  key. The same instance must be the primary again, with a synchronous standby. Another one might
  lack committed rows.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [synchronous-mode, switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: createCluster -clean=true -confirm=CONSENT
expect:
  output: Safe to walk away
  demotions: 1
  checks: [vip-follows]
