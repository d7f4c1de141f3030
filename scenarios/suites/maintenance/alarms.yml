# The NOSPACE alarm is cleared.
---
name: disarm-a-full-database
description: >-
  The database is still at its quota. Without the safeguard, the command would report success, and
  the next write would raise the alarm again.
tier: pr
suites: [safeguard, disk, maintenance]
cluster: {vars: {etcd_quota_backend_bytes: 16777216}}
run: alarm:disarm
faults:
  - fill-quota
expect:
  refusal: alarm-cause
  untouched: true
---
name: disarm-while-clients-write
description: >-
  The space has been freed, and clients keep trying to write. The alarm must be cleared on every
  member, and no acknowledged write may be lost. One remaining alarm would keep all writes blocked.
tier: nightly
suites: [disk, maintenance]
cluster: {vars: {etcd_quota_backend_bytes: 16777216}}
before:
  - do: fill-quota
  - do: empty-quota
run: alarm:disarm
faults:
  - write=50@exit
expect:
  checks: [no-alarm, keeps=50]
