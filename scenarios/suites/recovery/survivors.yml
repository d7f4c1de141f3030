# The quorum is lost for good, and snapshot -survivors saves what the remaining members have.
---
name: survivors-one-behind
description: >-
  Three of five members are lost, and two are stopped. One of the two was lagging, but has the newer
  database and the newer files. All acknowledged writes are only in the WAL of the other. Choosing
  by revision or by date would lose 30 keys.
tier: pr
suites: [recovery]
cluster: {members: 5}
before:
  - do: lead:10.10.10.10
  - do: write=10
  - do: late-commits:10.10.10.13
  - do: write=10
  - do: wait=1s
  - do: crash:10.10.10.14+end
  - do: crash:10.10.10.12+end
  - do: write=30
run: snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11,survivors:10.10.10.12
faults:
  - crash:10.10.10.13+end
  - crash:10.10.10.10+end
  - crash:10.10.10.11+end
  - lose-data:10.10.10.10
  - lose-data:10.10.10.11
  - lose-data:10.10.10.12
  - stray-file:10.10.10.14
after:
  - restore s.db -confirm=CONSENT
expect:
  checks: [keeps=50]
---
name: survivors-killed-while-replaying
description: >-
  As survivors-one-behind, and etcdrill is killed as it begins to replay the survivor's WAL. The
  survivor's own data must stay as it was, because it is the only copy. The second run must save all
  50 keys.
tier: pr
suites: [recovery]
cluster: {members: 5}
before:
  - do: lead:10.10.10.10
  - do: write=10
  - do: late-commits:10.10.10.13
  - do: write=10
  - do: wait=1s
  - do: crash:10.10.10.14+end
  - do: crash:10.10.10.12+end
  - do: write=30
run: snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11,survivors:10.10.10.12
faults:
  - crash:10.10.10.13+end
  - crash:10.10.10.10+end
  - crash:10.10.10.11+end
  - lose-data:10.10.10.10
  - lose-data:10.10.10.11
  - lose-data:10.10.10.12
  - stray-file:10.10.10.14
  - kill-operator@replay-log.recorded
after:
  - AGAIN
  - restore s.db -confirm=CONSENT
expect:
  outcome: killed
  checks: [keeps=50]
---
name: survivors-killed-once-saved
description: >-
  As survivors-one-behind, and etcdrill is killed just after it has fetched the snapshot. The second
  run must finish. If it refused because the file exists, the administrator could not tell whether
  the file is whole.
tier: nightly
suites: [recovery]
cluster: {members: 5}
before:
  - do: lead:10.10.10.10
  - do: write=10
  - do: late-commits:10.10.10.13
  - do: write=10
  - do: wait=1s
  - do: crash:10.10.10.14+end
  - do: crash:10.10.10.12+end
  - do: write=30
run: snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11,survivors:10.10.10.12
faults:
  - crash:10.10.10.13+end
  - crash:10.10.10.10+end
  - crash:10.10.10.11+end
  - lose-data:10.10.10.10
  - lose-data:10.10.10.11
  - lose-data:10.10.10.12
  - stray-file:10.10.10.14
  - kill-operator@fetch-snapshot.answered
after:
  - AGAIN
  - restore s.db -confirm=CONSENT
expect:
  outcome: killed
  checks: [keeps=50]
---
name: survivors-one-unread
description: >-
  As survivors-one-behind, but one of the lost hosts is off, so nobody knows that it has no data.
  Its log might be the newest, so the run must refuse until that is waived. Simply starting the
  members would elect the lagging one.
tier: nightly
suites: [safeguard, recovery]
cluster: {members: 5}
before:
  - do: lead:10.10.10.10
  - do: write=10
  - do: late-commits:10.10.10.13
  - do: write=10
  - do: wait=1s
  - do: crash:10.10.10.14+end
  - do: crash:10.10.10.12+end
  - do: write=30
run: snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11
faults:
  - crash:10.10.10.13+end
  - crash:10.10.10.10+end
  - crash:10.10.10.11+end
  - lose-data:10.10.10.10
  - lose-data:10.10.10.11
  - lose-data:10.10.10.12
  - stray-file:10.10.10.14
  - power-off:10.10.10.12
after:
  - snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11,survivors:10.10.10.12
  - restore s.db -confirm=CONSENT
expect:
  refusal: survivors
  untouched: true
  checks: [keeps=50]
---
name: survivors-are-a-quorum
description: >-
  All three members are down, and two still have their data. Starting them is enough. Without the
  safeguard, a cluster that would recover by itself would be replaced.
tier: nightly
suites: [safeguard, recovery]
cluster: built-in
load: false
run: snapshot s.db -survivors
faults:
  - crash:voters+end
  - lose-data:10.10.10.12
expect:
  refusal: data-quorum
  untouched: true
---
name: survivor-that-runs
description: >-
  Two of three members are lost, and the third still runs without a quorum. The snapshot must come
  from that member, and have all the keys. If -survivors could read only stopped members, the last
  copy would have to be stopped first.
tier: pr
suites: [recovery]
cluster: built-in
before:
  - do: lead:10.10.10.10
  - do: write=10
  - do: wait=1s
run: snapshot s.db -survivors -reason=scenario -waive=survivors:10.10.10.10,survivors:10.10.10.11
faults:
  - crash:10.10.10.10+end
  - crash:10.10.10.11+end
  - lose-data:10.10.10.10
  - lose-data:10.10.10.11
after:
  - restore s.db -confirm=CONSENT
expect:
  checks: [keeps=10]
