# Compaction discards the key history up to a revision.
---
name: compact
description: >-
  The history is compacted while clients write and watch. Old revisions must really be gone
  afterwards, and no current key. Otherwise the database would keep growing, or lose data.
tier: pr
suites: [maintenance]
cluster: built-in
run: compact -revision=5
---
name: compact-killed-unheard
description: >-
  etcdrill is killed when the compaction is applied, but before its journal says so. etcd rejects a
  second compaction at that revision. The second run must take that for success.
tier: pr
suites: [operator, maintenance]
cluster: built-in
run: compact -revision=5
faults:
  - kill-operator@compact.applied
after:
  - AGAIN
expect:
  outcome: killed
---
name: compact-the-future
description: >-
  The revision does not exist yet, as after a typing error. The run must refuse. Compacting up to
  the newest revision instead would discard all the history that watchers need.
tier: nightly
suites: [safeguard, maintenance]
cluster: built-in
run: compact -revision=999999999
expect:
  refusal: past-revision
