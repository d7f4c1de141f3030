# etcdrill is killed, or misses a reply, during a migration.
---
name: migrate-killed-elsewhere
description: >-
  etcdrill is killed once the second promotion is applied, and the command is run on another admin
  host, which has no journal. It must continue from what the cluster shows. Otherwise the loss of
  the admin host would strand a migration.
tier: nightly
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - kill-operator@promote.applied#2
after:
  - ELSEWHERE AGAIN
expect:
  outcome: killed
---
name: migrate-killed-then-to-others
description: >-
  etcdrill is killed after it has started the first learner, and the next migration names other
  hosts. That learner must be removed, and its host cleared. Left there, it would block every
  addition.
tier: pr
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - kill-operator@start.answered
after:
  - migrate 10.10.10.12,10.10.10.14,10.10.10.15
expect:
  outcome: killed
---
name: migrate-reply-lost
description: >-
  The reply to the third addition is lost. The run must find the learner in the member list, and
  complete. Sending the request again would fail, because the peer URL is taken.
tier: nightly
suites: [operator, migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
faults:
  - lose-reply@add-learner#3
