# etcdrill is killed during a restore, and the same command must finish it.
---
name: restore-killed-before-aside
description: >-
  etcdrill is killed when one host's data is set aside, and the others' is not. The second run must
  keep that copy, and clear the rest. Otherwise old and restored data would be mixed.
tier: nightly
suites: [operator, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - kill-operator@set-aside-data#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: restore-killed-once-sent
description: >-
  etcdrill is killed when two hosts have received the snapshot. No member has its data in place any
  more. The second run must go on from there, or the cluster would stay down.
tier: nightly
suites: [operator, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - kill-operator@send-snapshot.answered#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: restore-killed-while-restoring
description: >-
  etcdrill is killed when one host has restored data, and the others have none. The second run must
  restore them with the same token. Otherwise the members would have different cluster IDs.
tier: pr
suites: [operator, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - kill-operator@restore-data.recorded#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: restore-killed-before-start
description: >-
  etcdrill is killed when the first restored member has been started. The second run must recognize
  it as its own, and start the others. Taken for an old member, it would be set aside again.
tier: nightly
suites: [operator, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - kill-operator@start#2
after:
  - AGAIN
expect:
  outcome: killed
---
name: restore-killed-before-it-is-known
description: >-
  etcdrill is killed when the restored cluster serves, but its ID is not recorded. The second run
  must only record it. Restoring again would discard what clients have written since.
tier: nightly
suites: [operator, recovery]
cluster: built-in
before:
  - clientEnv -check
  - snapshot s.db
run: restore s.db -confirm=CONSENT
faults:
  - crash:voters+end
  - kill-operator@record-cluster-id
after:
  - AGAIN
expect:
  outcome: killed
