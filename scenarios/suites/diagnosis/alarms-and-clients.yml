# An alarm is raised, or a client's file is out of date. status must name the cause first, and its advice must lead to a healthy cluster.
---
name: diagnose-nospace
description: >-
  Old revisions of one key fill the quota. The advice must compact, defragment and disarm, in that
  order. Disarming alone would last until the next write.
tier: nightly
suites: [diagnosis]
cluster: {vars: {etcd_quota_backend_bytes: 16777216}}
load: false
before:
  - do: write=20
run: status -json
faults:
  - fill-history:10.10.10.10
expect:
  diagnosis: {id: alarm-nospace, message: database space exceeded}
  checks: [keeps=20]
---
name: diagnose-corrupt
description: >-
  One member has a wrong value, and the CORRUPT alarm is raised. status must name the member that
  differs from the majority. Replacing another one would discard a good copy.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - corrupt:10.10.10.12
expect:
  diagnosis: {id: data-corrupt, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-endpoints-outdated
description: >-
  etcdctl.sh on one host names an address that is no member's. The cluster is healthy, so nothing
  else would show that until the other endpoints fail.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - edit=/etc/profile.d/etcdctl.sh:10.10.10.11:
      old: https://10.10.10.12:2379
      new: https://10.10.10.99:2379
expect:
  diagnosis: {id: endpoints-outdated, message: 10.10.10.11}
  checks: [keeps=20]
---
name: diagnose-update-pending
description: >-
  A member is added while a client's host is off, with a waiver. When that host is back, status must
  report the pending update. Otherwise it would keep the old endpoints for good.
tier: nightly
suites: [diagnosis]
cluster: {spares: 1}
with: [infra-host]
load: false
before:
  - clientEnv -install
  - do: write=20
run: addMember 10.10.10.13 -waive=references-reachable:10.10.10.9 -reason=scenario
faults:
  - power-off:10.10.10.9
after:
  - status -json
expect:
  diagnosis: {id: update-pending, message: 10.10.10.9}
  checks: [keeps=20]
