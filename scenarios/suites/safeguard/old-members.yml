# A host is off while its cluster is replaced, and comes back with its old member.
---
name: old-member-after-rebuild
description: >-
  The cluster is rebuilt with a waiver for a host that is off. The host then boots, and its old
  member starts. It must neither join nor disturb the new cluster, which it could if both had the
  same cluster ID.
tier: nightly
suites: [removal, safeguard]
cluster: built-in
run: createCluster -clean=true -waive=unreachable -reason=scenario -confirm=CONSENT
faults:
  - power-off:10.10.10.12+end
after:
  - removeMember 10.10.10.12
expect:
  checks: [starts-and-stays-apart=10.10.10.12]
---
name: old-member-visits-rebuilt
description: >-
  The cluster is rebuilt while a host is off, and that host then runs for 4 s. The new cluster needs
  a new initial-cluster-token. With the old one it would have the same IDs, and accept the old
  member with its old log.
tier: pr
suites: [removal, safeguard]
cluster: built-in
run: createCluster -clean=true -waive=unreachable -reason=scenario -confirm=CONSENT
faults:
  - power-off:10.10.10.12+end
  - visit=4s:10.10.10.12@exit
after:
  - removeMember 10.10.10.12
expect:
  checks: [fresh-token=10.10.10.12]
---
name: old-member-after-destroy-and-create
description: >-
  The cluster is destroyed and then created, in two commands, while a host is off. The second
  command sees no old cluster, and must still choose a new token. Otherwise the old member would be
  accepted when its host boots.
tier: nightly
suites: [removal, safeguard]
cluster: built-in
run: destroyCluster -waive=unreachable -reason=scenario -confirm=CONSENT
faults:
  - power-off:10.10.10.12+end
after:
  - createCluster -waive=unreachable -reason=scenario -confirm=CONSENT
  - removeMember 10.10.10.12
expect:
  checks: [fresh-token=10.10.10.12, starts-and-stays-apart=10.10.10.12]
