# The members move to another version of etcd, one at a time.
---
name: upgrade-to-3.6
description: >-
  Three members go from 3.5 to 3.6 while clients write. A snapshot must be saved first, and the
  leader must go last. Every member must run the new version afterwards, not only have it installed.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
expect:
  checks: [runs=3.6.18]
---
name: upgrade-to-3.7
description: >-
  Three members go from 3.6 to 3.7 while clients write. A snapshot must be saved first, and the
  leader must go last. Every member must run the new version afterwards, not only have it installed.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.7.5
expect:
  checks: [runs=3.7.5]
---
name: upgrade-all-the-way
description: >-
  The cluster goes from 3.5 to 3.6, and at once to 3.7. Without raft snapshots between the two
  upgrades, the first member would not start with 3.7.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.5.37
run: upgrade 3.6.18
after:
  - upgrade 3.7.5
expect:
  checks: [runs=3.7.5]
---
name: upgrade-of-one
description: >-
  A cluster of one is upgraded. There is nobody to hand the leadership to, so writes stop for the
  restart. If the rules for a quorum applied, it could never be upgraded.
tier: nightly
suites: [upgrade]
cluster: {members: 1}
etcd: 3.6.18
run: upgrade 3.7.5
expect:
  checks: [runs=3.7.5]
---
name: downgrade
description: >-
  The cluster goes from 3.7 back to 3.6. The downgrade must be enabled in etcd, and the storage
  converted, before a binary is replaced. Otherwise the older etcd would refuse the data.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.7.5
run: upgrade 3.6.18 -downgrade
expect:
  checks: [runs=3.6.18]
---
name: downgrade-to-3.5
description: >-
  The cluster goes from 3.6 back to 3.5. The downgrade must be enabled in etcd, and the storage
  converted, before a binary is replaced. Otherwise 3.5 would refuse the data.
tier: nightly
suites: [upgrade]
cluster: built-in
etcd: 3.6.18
run: upgrade 3.5.37 -downgrade
expect:
  checks: [runs=3.5.37]
