# A host's clock is wrong.
---
name: clock-off
description: >-
  A follower's clock is off by 5 s when certificates are to be renewed. Without the safeguard, a
  host could reject a new certificate as not valid yet.
tier: pr
suites: [trust]
cluster: built-in
run: rotateCerts
faults:
  - clock-skew=5s:follower
expect:
  refusal: clocks
  untouched: true
---
name: clock-far-off
description: >-
  A follower's clock is off by two hours when the members are to be restarted. Each restart checks
  the certificates again, against that clock. The run must refuse before it stops a member.
tier: pr
suites: [trust]
cluster: built-in
run: restart
faults:
  - clock-skew=2h0m0s:follower
expect:
  refusal: clocks
  untouched: true
---
name: clock-off-waived
description: >-
  A follower's clock is off by 5 s, and the safeguard is waived. The renewal must then complete. A
  waiver that did not work would leave no way to renew certificates on such a site.
tier: nightly
suites: [trust]
cluster: built-in
run: rotateCerts -waive=clocks -reason=scenario
faults:
  - clock-skew=5s:follower
