# Single members are stopped, started, repaired or given up.
---
name: stop-and-start-member
description: >-
  The leader is stopped on purpose, and started again, while clients write. It must come back as the
  same member with every key. Otherwise maintenance of a host would cost a voter.
tier: pr
suites: [recovery]
cluster: built-in
before:
  - do: write=10
  - do: lead:10.10.10.12
run: stopMember 10.10.10.12
after:
  - startMember 10.10.10.12
expect:
  checks: [keeps=10]
---
name: repair-member-with-wrong-port
description: >-
  A member is down, and an edit by hand has given it another client port. The repair must bring it
  back with its data, on the port that the clients know. A plain start would hide it from them.
tier: pr
suites: [recovery]
cluster: built-in
before:
  - do: write=10
  - do: crash:10.10.10.12+end
run: repairMember 10.10.10.12
faults:
  - edit=/etc/etcd/etcd.conf:10.10.10.12: {old: "10.10.10.12:2379", new: "10.10.10.12:2479"}
expect:
  checks: [keeps=10]
---
name: forget-hosts-that-are-off
description: >-
  Two of three hosts are off for good, and are given up. That must work without a quorum, because
  the recovery from the third host depends on it.
tier: pr
suites: [recovery]
cluster: built-in
load: false
run: forgetHost 10.10.10.11,10.10.10.12
faults:
  - power-off:10.10.10.11+end
  - power-off:10.10.10.12+end
