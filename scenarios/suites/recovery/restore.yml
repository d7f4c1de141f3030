# The cluster is restored from a snapshot.
---
name: restore
description: >-
  All members have crashed, and the cluster is restored. The old data must be set aside, not
  deleted, because it may have newer writes. A rolling restart then shows that the restored members
  start again.
tier: smoke
suites: [recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
after:
  - restart
---
name: restore-loses-what-it-tells
description: >-
  Twenty keys are written after the snapshot, and two members crash. The third shows how far the
  cluster had come. The restore must lose exactly the revisions that it has announced, or consent
  would rest on a wrong number.
tier: nightly
suites: [recovery]
cluster: built-in
before:
  - do: write=10
run: snapshot s.db
faults:
  - write=20@exit
  - wait=1s@exit
  - crash:10.10.10.10@exit+end
  - crash:10.10.10.11@exit+end
after:
  - restore s.db -confirm=CONSENT
expect:
  checks: [loss-as-told]
---
name: restore-on-blank-hosts
description: >-
  The hosts have been purged, as new machines would be empty. The restore must install everything,
  and needs no consent, because nothing is discarded. The same command must then succeed again, so
  that a script can repeat it.
tier: pr
suites: [recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
  - purgeCluster -confirm=CLUSTERID
run: restore s.db
after:
  - restore s.db
---
name: restore-with-a-log-elsewhere
description: >-
  The members keep their WAL in a directory of its own. The restored WAL must go there, and the old
  one must be set aside. Otherwise etcd would start with the old log and the restored database.
tier: nightly
suites: [recovery]
cluster: {vars: {etcd_wal_dir: /wal/etcd}}
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
---
name: restore-of-3.5
description: >-
  A cluster of etcd 3.5 is restored, and restarted. The restored data must be in the format of 3.5,
  or the members would not start on it.
tier: nightly
suites: [recovery]
cluster: built-in
etcd: 3.5.37
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
after:
  - restart
expect:
  checks: [runs=3.5.37]
---
name: restore-of-3.6
description: >-
  A cluster of etcd 3.6 is restored, and then upgraded to 3.7. Data that only just starts would fail
  there, long after the snapshot was needed.
tier: nightly
suites: [recovery]
cluster: built-in
etcd: 3.6.18
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
after:
  - upgrade 3.7.5
expect:
  checks: [runs=3.7.5]
---
name: old-member-after-restore
description: >-
  The cluster is restored while a host is off, and that host then runs for 4 s. The restored cluster
  needs a new token. With the old one it could accept the old member, whose log is newer.
tier: pr
suites: [removal, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -waive=unreachable -reason=scenario -confirm=CONSENT
faults:
  - power-off:10.10.10.12+end
  - crash:10.10.10.10
  - visit=4s:10.10.10.12@exit
after:
  - removeMember 10.10.10.12
expect:
  checks: [fresh-token=10.10.10.12]
---
name: restore-old-majority-comes-back
description: >-
  After a restore, two hosts are booted from old disk images, and form the old cluster again (split
  brain). A second restore, with a waiver for their quorum, must bring all three hosts back into one
  cluster.
tier: nightly
suites: [safeguard, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
  - do: take-image:10.10.10.11
  - do: take-image:10.10.10.12
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - restore-image:10.10.10.11@exit
  - restore-image:10.10.10.12@exit
after:
  - restore s.db -waive=living-quorum -reason=scenario -confirm=CONSENT
