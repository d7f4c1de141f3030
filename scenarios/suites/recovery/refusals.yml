# A restore or a snapshot that would destroy something is refused.
---
name: restore-of-an-older-version
description: >-
  The snapshot is of etcd 3.6, and the hosts have been upgraded to 3.7. Without the safeguard, the
  old data would be set aside for a database of another minor version.
tier: nightly
suites: [safeguard, recovery]
cluster: built-in
etcd: 3.6.18
before:
  - clientEnv -check
  - snapshot s.db
  - upgrade 3.7.5
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
expect:
  refusal: versions
  untouched: true
---
name: restore-over-a-living-quorum
description: >-
  The cluster is healthy. Without the safeguard, it would be taken down, and lose every write since
  the snapshot.
tier: pr
suites: [safeguard, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
expect:
  refusal: living-quorum
---
name: restore-of-another-cluster
description: >-
  The snapshot is of the cluster that was on these hosts before a rebuild. Without the safeguard,
  clients would get the keys of another cluster.
tier: nightly
suites: [safeguard, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
  - createCluster -clean=true -confirm=CLUSTERID
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
expect:
  refusal: snapshot-cluster
  untouched: true
---
name: restore-host-off
description: >-
  One host is off, and another member has crashed. Without the safeguard, the old member on that
  host would start at its next boot, beside the restored cluster.
tier: pr
suites: [safeguard, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:10.10.10.10
  - power-off:10.10.10.12
expect:
  refusal: unreachable
  untouched: true
---
name: snapshot-over-a-snapshot
description: >-
  The file exists already. Without the safeguard, a snapshot of a damaged cluster could overwrite
  the last good backup.
tier: nightly
suites: [safeguard, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: snapshot s.db
expect:
  refusal: no-overwriting
