# Two of three etcd members lose their data under real Patroni and SQL load. The cluster is restored from the third.
# The wait of 8 s is long enough for Patroni to give up on etcd.
# Only the SQL load runs, because etcd's own clients would lose writes.
---
name: postgres-survivors-failsafe
description: >-
  In failsafe mode, the primary keeps accepting writes while etcd has no quorum. It must stay the
  primary through the snapshot and the restore. Any demotion would be an outage that the repair has
  caused.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: true}
with: [switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: wait=8s
run: stopMember 10.10.10.12
after:
  - snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11
  - restore s.db -confirm=CONSENT
expect:
  max-sql-gap: 2s
  checks: [vip-follows]
---
name: postgres-survivors-no-failsafe
description: >-
  Without failsafe mode, the primary is demoted when etcd loses its quorum. The same instance must
  be the primary after the restore. In an open race, a replica could win, and lose the last rows.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: wait=8s
run: stopMember 10.10.10.12
after:
  - snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11
  - restore s.db -confirm=CONSENT
expect:
  demotions: 1
  checks: [vip-follows]
---
name: postgres-survivors-paused
description: >-
  Patroni is in maintenance mode, and the survivor's data says so. The restore pauses and resumes
  Patroni for its own purposes, and must leave this pause in place. Otherwise failovers would resume
  unasked.
tier: nightly
suites: [postgres]
cluster: built-in
postgres: {ttl: 20, loop_wait: 2, retry_timeout: 3, failsafe_mode: false}
with: [switchover, patroni-paused]
before:
  - do: crash:10.10.10.10+end
  - do: crash:10.10.10.11+end
  - do: lose-data:10.10.10.10
  - do: lose-data:10.10.10.11
  - do: wait=8s
run: stopMember 10.10.10.12
after:
  - snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11
  - restore s.db -confirm=CONSENT
expect:
  max-sql-gap: 2s
  checks: [vip-follows]
