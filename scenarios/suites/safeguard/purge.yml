# purgeCluster and purgeHost delete data for good.
---
name: purge
description: >-
  purgeCluster runs on a protected cluster; it needs only -confirm. It must save a snapshot first,
  and leave nothing behind. Leftover data or keys would block createCluster, or end up in the next
  cluster.
tier: nightly
suites: [safeguard]
cluster: {vars: {etcd_clean: false, etcd_safeguard: true}}
run: purgeCluster -confirm=CLUSTERID
after:
  - createCluster
---
name: purge-wrong-consent
description: >-
  -confirm has the ID of another cluster. Consent is all that purgeCluster asks for, so without that
  check the data would be deleted.
tier: nightly
suites: [safeguard]
cluster: built-in
run: purgeCluster -confirm=abad1dea
expect:
  refusal: consent
---
name: purge-a-member
description: >-
  purgeHost names the host of a running member. Without the safeguard, a voter would lose its data
  while the cluster still counts on it.
tier: nightly
suites: [safeguard]
cluster: built-in
run: purgeHost 10.10.10.12 -confirm=CLUSTERID
expect:
  refusal: no-member
---
name: purge-a-host-wrong-consent
description: >-
  purgeHost names the host of a removed member, with the wrong -confirm. It must keep the data that
  was set aside there, which may be the last copy of it. With the right value, it then succeeds.
tier: nightly
suites: [safeguard]
cluster: built-in
before:
  - removeMember 10.10.10.12 -waive=spare -reason=scenario
run: purgeHost 10.10.10.12 -confirm=abad1dea
after:
  - purgeHost 10.10.10.12 -confirm=CONSENT
expect:
  refusal: consent
  untouched: true
