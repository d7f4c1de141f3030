# destroyCluster changes nothing unless the inventory allows it, the cluster is the right one, and you have confirmed it.
---
name: destroy-safeguarded
description: >-
  The inventory sets etcd_safeguard: true, and destroyCluster is run with the right cluster ID.
  Without the safeguard, one command with the wrong inventory would take down a protected cluster.
tier: smoke
suites: [safeguard]
cluster: {vars: {etcd_clean: false, etcd_safeguard: true}}
run: destroyCluster -confirm=CLUSTERID
expect:
  refusal: etcd_safeguard
---
name: destroy-not-clean
description: >-
  The inventory sets etcd_clean: false, and destroyCluster is run with the right cluster ID. Without
  the safeguard, the data that this setting protects would be set aside.
tier: pr
suites: [safeguard]
cluster: {vars: {etcd_clean: false}}
run: destroyCluster -confirm=CLUSTERID
expect:
  refusal: etcd_clean
---
name: destroy-wrong-consent
description: >-
  -confirm has the ID of another cluster. If any value passed, a command from the shell's history
  would destroy whichever cluster the inventory names.
tier: nightly
suites: [safeguard]
cluster: built-in
run: destroyCluster -confirm=abad1dea
expect:
  refusal: consent
---
name: destroy-by-name
description: >-
  -confirm has the cluster's name in place of its ID. Most clusters are called etcd, so the name
  would confirm the destruction of any of them.
tier: pr
suites: [safeguard]
cluster: built-in
run: destroyCluster -confirm=etcd
expect:
  refusal: consent
---
name: destroy-host-off
description: >-
  One host is off. Without the safeguard, it would keep its data and its enabled unit, and its old
  member would start again at the next boot.
tier: pr
suites: [safeguard]
cluster: built-in
run: destroyCluster -confirm=CLUSTERID
faults:
  - power-off:10.10.10.12
expect:
  refusal: unreachable
  untouched: true
---
name: destroy-other-cluster
description: >-
  The admin host has recorded another cluster ID for this inventory, and -confirm names that one.
  Without the safeguard, the administrator would take the cluster on these hosts for the recorded
  one.
tier: nightly
suites: [safeguard]
cluster: built-in
run: destroyCluster -confirm=abad1dea
faults:
  - other-id=etcd+end
expect:
  refusal: remembered-cluster
  untouched: true
---
name: destroy-killed-then-created
description: >-
  etcdrill is killed before it sets the first data aside, with members already stopped. The same
  command must finish, although no cluster answers with its ID, and createCluster must work
  afterwards. Otherwise the hosts would be stuck half destroyed.
tier: pr
suites: [operator, safeguard]
cluster: built-in
run: destroyCluster -confirm=CLUSTERID
faults:
  - kill-operator@set-aside-data
after:
  - AGAIN
  - createCluster
expect:
  outcome: killed
