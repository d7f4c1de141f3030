# The journal on the admin host is damaged, lost, or cannot be written.
---
name: journal-torn
description: >-
  etcdrill is killed, and the last line of its journal is cut off, as by a power loss. The second
  run must finish. If it failed on that line, the learner could be neither promoted nor removed.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@start.answered
  - tear-journal@exit
after:
  - AGAIN
expect:
  outcome: killed
---
name: journal-lost
description: >-
  etcdrill is killed after it has started the learner, and its state directory is deleted. The
  second run must finish from what the cluster and the hosts show, or the learner would stay.
tier: nightly
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - kill-operator@start.answered
  - lose-journal@exit
after:
  - AGAIN
expect:
  outcome: killed
---
name: journal-cannot-be-kept
description: >-
  The journal cannot be written. The run must end before its first change. Otherwise there would be
  changes that nobody can trace after a crash.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - block-journal
expect:
  exit-status: [1, 3, 5]
  output: journal
  untouched: true
