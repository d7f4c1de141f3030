# createCluster must not replace a cluster by accident.
---
name: create-over-crashed
description: >-
  createCluster runs on a protected cluster, of which one follower is down. If a closed port counted
  as an empty host, the data of that member would be replaced.
tier: smoke
suites: [safeguard]
cluster: {vars: {etcd_clean: false, etcd_safeguard: true}}
run: createCluster
faults:
  - crash:follower
expect:
  refusal: etcd_safeguard
  untouched: true
---
name: create-over-all-crashed
description: >-
  createCluster runs on a protected cluster whose members are all down. Nothing answers, so only the
  data on the disks shows that there is a cluster. Without that check, an empty cluster would
  replace it.
tier: pr
suites: [safeguard]
cluster: {vars: {etcd_clean: false, etcd_safeguard: true}}
run: createCluster
faults:
  - crash:voters
expect:
  refusal: etcd_safeguard
  untouched: true
---
name: create-clean-over-safeguarded
description: >-
  createCluster -clean=true runs on a protected cluster. That option overrides only etcd_clean. If
  it overrode etcd_safeguard too, one flag would undo both protections.
tier: nightly
suites: [safeguard]
cluster: {vars: {etcd_clean: false, etcd_safeguard: true}}
run: createCluster -clean=true
expect:
  refusal: etcd_safeguard
---
name: create-without-ca
description: >-
  The admin host has lost the CA, and the cluster is to be rebuilt. Without the safeguard, etcdrill
  would make a new CA, and every client that trusts the old one would be locked out.
tier: pr
suites: [safeguard]
cluster: built-in
run: createCluster -clean=true -confirm=CLUSTERID
faults:
  - lose-ca
expect:
  refusal: ca
  untouched: true
---
name: rebuild-with-a-log-elsewhere
description: >-
  A cluster whose WAL has a directory of its own is rebuilt. That directory must be set aside with
  the data. Otherwise the new members would start from the old cluster's log.
tier: nightly
suites: [safeguard]
cluster: {vars: {etcd_wal_dir: /wal/etcd}}
run: createCluster -clean=true -confirm=CLUSTERID
