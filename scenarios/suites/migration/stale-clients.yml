# A client that is not in the inventory knows only the initial members.
---
name: migrate-under-stale-clients
description: >-
  etcdrill must report the client before it removes the last old member, and wait. The client is
  then restarted with the new endpoints. Without the wait, it would have no endpoint left.
tier: pr
suites: [reload, migration]
cluster: {spares: 3}
with: [infra-host, stale-clients=1]
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - restart-clients@stale-clients.waiting
expect:
  output: 'connected only to this member: 10.10.10.9 (1 connection)'
  checks: [stale-clients-served]
---
name: migrate-refused-for-stale-clients
description: >-
  With -stale=refuse, the run must stop before it removes the member that the client depends on.
  Once the client is restarted, a second run finishes. Otherwise an unattended migration would lock
  the client out.
tier: nightly
suites: [reload, migration]
cluster: {spares: 3}
with: [infra-host, stale-clients=1]
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15 -stale=refuse
faults:
  - restart-clients@exit
after:
  - AGAIN
expect:
  outcome: stops
  output: 'connected only to this member: 10.10.10.9 (1 connection)'
  checks: [stale-clients-served]
---
name: migrate-leaves-stale-clients-behind
description: >-
  With -stale=ignore, the run names the client and goes on. The client's calls must then fail. That
  proves that the other scenarios here test a real danger.
tier: nightly
suites: [reload, migration]
cluster: {spares: 3}
with: [infra-host, stale-clients=1]
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15 -stale=ignore
expect:
  output: 'connected only to this member: 10.10.10.9 (1 connection)'
  checks: [stale-clients-left-behind]
---
name: migrate-under-a-stale-watch-and-lease
description: >-
  The client also holds a lease and a watch, and is restarted while etcdrill waits for it. Its lease
  must survive, and its watch must get every event. Otherwise a client such as Patroni would lose
  its leader key.
tier: nightly
suites: [reload, migration]
cluster: {spares: 3}
with: [infra-host, stale-clients=1, stale-lease]
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - restart-clients@stale-clients.waiting
expect:
  output: 'connected only to this member: 10.10.10.9'
  checks: [stale-clients-served]
---
name: migrate-cuts-off-a-watch-and-a-lease
description: >-
  With -stale=ignore, the client loses all its endpoints, and is restarted only after the migration.
  Its watch must then get the events that it has missed. They would be gone if the migration did not
  keep the history.
tier: nightly
suites: [reload, migration]
cluster: {spares: 3}
with: [infra-host, stale-clients=1, stale-lease]
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15 -stale=ignore
faults:
  - restart-clients@exit
expect:
  output: 'connected only to this member: 10.10.10.9'
  checks: [stale-clients-served]
