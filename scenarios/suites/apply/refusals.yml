# An inventory that may be wrong must change nothing.
---
name: apply-without-review
description: >-
  The differences are not reviewed, and there is no terminal. A job that has the wrong inventory
  would otherwise change production.
tier: pr
suites: [apply]
cluster: built-in
before:
  - vars: {etcd_election_timeout: 1500}
run: apply
expect:
  refusal: consent
  untouched: true
---
name: apply-older-version
description: >-
  The inventory is from before an upgrade, and has another setting too. apply must refuse before it
  writes that setting, because it never downgrades.
tier: nightly
suites: [apply]
cluster: built-in
before:
  - vars: {etcd_election_timeout: 1500, etcd_version: 3.6.18}
run: apply -expect=HASH
expect:
  refusal: not-older
  untouched: true
