# apply is killed, or meets a fault, in one of its commands or between two.
---
name: apply-killed-after-removal
description: >-
  etcdrill is killed when the old member is removed. Neither the inventory nor the member list names
  its host now. The same command with the same hash must still retire that host, and go on.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
faults:
  - kill-operator@remove-member.applied
after:
  - AGAIN
expect:
  outcome: killed
---
name: apply-killed-between-commands
description: >-
  etcdrill is killed after the members have changed, and before the first setting is written. The
  same hash must still be valid, although fewer differences remain.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
faults:
  - kill-operator@edit-settings
after:
  - AGAIN
expect:
  outcome: killed
---
name: apply-continued-without-record
description: >-
  etcdrill is killed while a learner waits, and its records are lost with the CI runner. A new
  review must find what remains. The key that marks the unfinished run must not block it.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
faults:
  - kill-operator@promote
  - lose-journal@exit
after:
  - apply -expect=HASH
expect:
  outcome: killed
---
name: apply-crash-between-commands
description: >-
  The new member crashes after the members have changed. The restarts must not cost the quorum, and the
  same hash must finish them once it is back.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
faults:
  - crash:10.10.10.13@edit-settings+5s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: apply-leader-isolated
description: >-
  The leader is partitioned during the promotion. The later commands must be planned for the new
  leader, and no write may be lost.
tier: nightly
suites: [apply]
cluster: {spares: 1}
with: [replaced-host]
before:
  - vars: {etcd_election_timeout: 1500}
run: apply -expect=HASH
faults:
  - isolate:leader@promote+3s
after:
  - AGAIN
expect:
  outcome: completes-or-stops
