# The members get new certificates from the same CA.
---
name: rotate-certificates
description: >-
  Every member gets a new certificate while clients write, and must present it afterwards. A renewal
  that only reported success would end in an outage on the day the old ones expire.
tier: pr
suites: [trust, maintenance]
cluster: built-in
run: rotateCerts
---
name: rotate-killed-before-it-is-served
description: >-
  etcdrill is killed when the second certificate is issued, but not yet on its host. The second run
  must install it. If it went by the files on the admin host, that member would keep the old one.
tier: pr
suites: [trust, operator, maintenance]
cluster: built-in
run: rotateCerts
faults:
  - kill-operator@write-cert.recorded#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: rotate-leader-killed
description: >-
  The leader is killed just after the first certificate is written. Every member must be able to
  start at that moment, which it could not with a certificate that does not match its key.
tier: pr
suites: [trust, maintenance]
cluster: built-in
run: rotateCerts
faults:
  - kill:leader@write-cert.answered
after:
  - AGAIN
expect:
  outcome: completes-or-stops
