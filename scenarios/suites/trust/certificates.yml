# A member has a certificate or a CA that does not work.
---
name: certificate-expired
description: >-
  A follower's certificate has expired, and only its open connections still work. Without the
  safeguard, a learner would be added that cannot connect to it.
tier: pr
suites: [trust]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - expired-cert:follower
expect:
  refusal: certificates
  untouched: true
---
name: certificate-expires-midway
description: >-
  A follower's certificate expires just before the promotion. New connections to it fail, while the
  old ones work. The run may stop, but must not lose the quorum, and must finish once the
  certificate is valid.
tier: nightly
suites: [trust]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - expired-cert:follower@promote
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: certificate-expires-while-they-rotate
description: >-
  A member's certificate expires just before the first new one is written. The renewal must still be
  possible, at the latest in a second run. Otherwise the cure would be blocked by what it cures.
tier: pr
suites: [trust]
cluster: built-in
before:
  - do: lead:10.10.10.12
run: rotateCerts
faults:
  - expired-cert:10.10.10.11@write-cert
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: wrong-ca-on-a-member
description: >-
  A follower's CA file has another CA, which it will load at its next start. Without the safeguard,
  the cluster would grow while one voter is a restart away from rejecting all its peers.
tier: pr
suites: [trust]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - wrong-ca:follower
expect:
  refusal: certificates
  untouched: true
---
name: wrong-ca-on-the-newcomer
description: >-
  The new member's CA file is replaced just before its start, so it trusts none of its peers. It
  must never be promoted, and removeMember must be able to give it up.
tier: nightly
suites: [learner, trust]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - wrong-ca:subject@start+end
  - interrupt@wait-member.waiting: {optional: true}
after:
  - removeMember 10.10.10.13
expect:
  outcome: stops
