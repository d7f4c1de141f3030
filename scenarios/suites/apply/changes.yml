# apply runs several commands as one.
---
name: apply-host-and-setting
description: >-
  The inventory replaces a host and changes a setting. One reviewed run must do both while clients
  write, although the host that leaves is no longer in the inventory. A second run has nothing to do.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
after:
  - apply -plan -check
---
name: apply-version-before-host
description: >-
  The inventory replaces a host, and has the next minor version. The members must
  be upgraded first, because the new host gets that version, and could not join older members.
tier: nightly
suites: [apply]
cluster: {spares: 1}
etcd: 3.6.18
versions: [3.7.5]
with: [replaced-host]
before:
  - vars: {etcd_version: 3.7.5}
run: apply -expect=HASH
expect:
  checks: [runs=3.7.5]
---
name: apply-dead-host
description: >-
  The member that leaves is down, and a setting changes too. The member must be replaced first, because
  a restart of another would cost the quorum.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - stopMember 10.10.10.12
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
