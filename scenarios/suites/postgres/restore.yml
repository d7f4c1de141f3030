# All etcd members lose their data under real Patroni and SQL load, and a snapshot is restored.
# The primary has moved since the snapshot. The wait of 8 s is long enough for Patroni to give up on etcd.
# Only the SQL load runs, because etcd's own clients would lose writes.
---
name: postgres-restore-failsafe
description: >-
  In failsafe mode, the primary keeps accepting writes during the outage. The snapshot's leader key
  names the former primary. If Patroni acted on that key, it would demote the real one, and rows
  would be lost.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
with: [switchover]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-restore-no-failsafe
description: >-
  Without failsafe mode, the primary is demoted during the outage. The same instance must be the
  primary afterwards. The snapshot's leader key names another one, which may lack the last rows.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  demotions: 1
  checks: [vip-follows]
---
name: postgres-restore-paused
description: >-
  Patroni is in maintenance mode, which the snapshot does not know. It must still be paused after
  the restore. Otherwise it would resume failovers in the middle of somebody's maintenance.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover, patroni-paused]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-restore-synchronous-failsafe
description: >-
  Replication is strictly synchronous, and the snapshot's sync key names the former primary. The
  real primary must stay, and have a synchronous standby afterwards. Without one, every commit would
  hang.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
with: [synchronous-mode, switchover]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-restore-synchronous-no-failsafe
description: >-
  Replication is strictly synchronous, and the primary is demoted during the outage. Patroni
  promotes only an instance that the sync key names, and the snapshot's is out of date. The same
  instance must be the primary again, with a synchronous standby.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [synchronous-mode, switchover]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  demotions: 1
  checks: [vip-follows]
---
name: postgres-restore-patroni-4.0-failsafe
description: >-
  As postgres-restore-failsafe, with Patroni 4.0, which Debian 13 has. A recovery that relied on
  newer behavior would demote the primary on those sites.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true, version: "4.0"}
with: [switchover]
before:
  - snapshot s.db
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: crash:10.10.10.12+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: lose-data:10.10.10.12
  - do: wait=8s
run: restore s.db -confirm=CONSENT
expect:
  output: Safe to walk away
  max-sql-gap: 2s
  checks: [vip-follows]
