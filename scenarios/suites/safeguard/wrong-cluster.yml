# The hosts or the inventory are not what the administrator takes them for.
---
name: add-to-other-cluster
description: >-
  The admin host has recorded another cluster ID for this inventory, as after a rebuild by somebody
  else. Without the safeguard, the member would join a cluster that the administrator did not mean.
tier: pr
suites: [safeguard]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - other-id=etcd+end
expect:
  refusal: remembered-cluster
  untouched: true
---
name: add-on-foreign-cluster
description: >-
  An unrelated etcd runs on the new host. Without the safeguard, addMember would overwrite its
  configuration, and take its ports.
tier: pr
suites: [safeguard]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - foreign-etcd:subject
expect:
  refusal: blank-host
  untouched: true
---
name: add-stale-inventory
description: >-
  The inventory lacks one of the members. Without the safeguard, clients would get endpoint lists
  without that member.
tier: pr
suites: [safeguard]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - edit-inventory: {old: "        10.10.10.12: {etcd_seq: 3}\n"}
expect:
  refusal: inventory-agrees
  untouched: true
