# A migration that cannot succeed is refused before its first change.
---
name: migrate-with-one-down-that-stays
description: >-
  A member that is to stay is down. Without the safeguard, the healthy members would be removed, and
  the new cluster would start out with a dead voter.
tier: pr
suites: [safeguard, migration]
cluster: {spares: 3}
run: migrate 10.10.10.12,10.10.10.14,10.10.10.15
faults:
  - crash:10.10.10.12
expect:
  refusal: voters-answer
  untouched: true
---
name: migrate-to-the-same
description: >-
  The target hosts are the present members, in another order. That is probably a mistake in the
  command. Without the safeguard, it would report a migration that never took place.
tier: pr
suites: [safeguard, migration]
cluster: built-in
run: migrate 10.10.10.12,10.10.10.10,10.10.10.11
expect:
  refusal: new-hosts
---
name: migrate-to-one-twice
description: >-
  The list of target hosts names one twice. Without the safeguard, the administrator would ask for
  three members and get two, which tolerate no failure.
tier: nightly
suites: [safeguard, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.13
expect:
  refusal: valid-hosts
---
name: migrate-to-too-few
description: >-
  Three members are to move to one host, as when a list was cut short. Without the safeguard, the
  cluster would lose all its redundancy.
tier: nightly
suites: [safeguard, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13
expect:
  refusal: enough-hosts
---
name: migrate-to-a-host-that-is-off
description: >-
  The second target host is off. Without the safeguard, the run would find that out halfway, with
  the cluster spread over old and new hosts.
tier: pr
suites: [safeguard, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - power-off:10.10.10.14
expect:
  refusal: reachable
  untouched: true
