# The quorum is lost. status must advise the repair that loses the least.
---
name: diagnose-all-stopped
description: >-
  All members are down, with their data intact. The advice must start them. A restore would lose
  every write since the snapshot.
tier: pr
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:voters+end
expect:
  diagnosis: {id: quorum-lost, message: no member answers}
  checks: [keeps=20]
---
name: diagnose-one-stopped-one-wiped
description: >-
  One member is down, and another has lost its data. The stopped one must be started first, which
  restores the quorum. Starting the wiped one would let a member without data vote.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
  - crash:10.10.10.11+end
expect:
  diagnosis: {id: quorum-lost, message: 1 of 3}
  checks: [keeps=20]
---
name: diagnose-two-wiped
description: >-
  Two of three members have lost their data. The advice must rebuild the cluster from the survivor,
  with all keys. Started as they are, the empty members would be a majority.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: wait=1s
run: status -json
faults:
  - crash:10.10.10.11+end
  - lose-data:10.10.10.11
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
expect:
  diagnosis: {id: majority-lost, message: 1 of 3}
  checks: [keeps=20]
---
name: diagnose-two-hosts-gone
description: >-
  Two of three hosts are off for good. The advice must rebuild the cluster on the remaining one,
  with all keys. Waiting for a quorum would never end.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: wait=1s
run: status -json
faults:
  - power-off:10.10.10.11+end
  - power-off:10.10.10.12+end
expect:
  diagnosis: {id: majority-lost, message: 1 of 3}
  checks: [keeps=20]
---
name: diagnose-all-data-lost
description: >-
  All members have lost their data, and there is only an earlier snapshot. The advice must restore
  it, and say that this loses writes. Otherwise the administrator would agree to a loss without
  knowing it.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - clientEnv -check
  - snapshot s.db
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.10+end
  - lose-data:10.10.10.10
  - crash:10.10.10.11+end
  - lose-data:10.10.10.11
  - crash:10.10.10.12+end
  - lose-data:10.10.10.12
expect:
  diagnosis: {id: majority-lost, message: no member answers, loses-writes: true}
  checks: [keeps=0]
