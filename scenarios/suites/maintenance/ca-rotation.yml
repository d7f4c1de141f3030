# The CA is replaced in three phases: trust, sign and retire.
---
name: rotate-ca-trust
description: >-
  The members are made to trust the new CA beside the old one. etcd reads its CA file only at its
  start, so each must restart. Otherwise it would reject its peers in the next phase.
tier: nightly
suites: [trust, maintenance]
cluster: built-in
run: rotateCerts -ca=trust
---
name: rotate-ca-sign
description: >-
  Every member gets a certificate from the new CA while clients write. A member that kept its old
  one would be locked out when the old CA is retired.
tier: nightly
suites: [trust, maintenance]
cluster: built-in
before:
  - rotateCerts -ca=trust
run: rotateCerts -ca=sign -waive=unknown-clients -reason=scenario
---
name: rotate-ca-before-it-is-trusted
description: >-
  The phase sign is run first. Without the safeguard, members would present certificates that
  neither their peers nor the clients trust.
tier: pr
suites: [trust, safeguard, maintenance]
cluster: built-in
run: rotateCerts -ca=sign -waive=unknown-clients -reason=scenario
expect:
  refusal: ca-rotation
---
name: rotate-ca-killed-between-restarts
description: >-
  etcdrill is killed before the second restart of the phase trust. The second run must restart the
  members that have the new file, but have not loaded it. Otherwise they would reject the new
  certificates.
tier: nightly
suites: [trust, operator, maintenance]
cluster: built-in
run: rotateCerts -ca=trust
faults:
  - kill-operator@restart.recorded#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: rotate-ca-member-killed
description: >-
  The leader is killed just as the first member restarts, in the phase trust. Members with one CA
  and with two must still accept each other. Otherwise the cluster would not regain its quorum.
tier: nightly
suites: [trust, maintenance]
cluster: built-in
run: rotateCerts -ca=trust
faults:
  - kill:leader@restart.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: rotate-ca-killed-as-it-signs
description: >-
  etcdrill is killed when one member has a certificate from the new CA, and two have old ones. The
  cluster must work in that state, and the second run must use the same new CA. A third CA would be
  trusted by nobody.
tier: pr
suites: [trust, operator, maintenance]
cluster: built-in
before:
  - rotateCerts -ca=trust
run: rotateCerts -ca=sign -waive=unknown-clients -reason=scenario
faults:
  - kill-operator@write-cert.recorded#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: rotate-ca-killed-as-it-retires
description: >-
  etcdrill is killed after the second restart of the phase retire. The second run must restart the
  last member too. Otherwise that one would still accept certificates from the old CA.
tier: nightly
suites: [trust, operator, maintenance]
cluster: built-in
before:
  - rotateCerts -ca=trust
  - rotateCerts -ca=sign -waive=unknown-clients -reason=scenario
run: rotateCerts -ca=retire -waive=unknown-clients -reason=scenario
faults:
  - kill-operator@restart.answered#2
after:
  - AGAIN
expect:
  outcome: killed
