# reloadConfig brings the files on the hosts up to date.
---
name: reload-stale-file
description: >-
  etcdctl.sh on one host names an address that is no member's. reloadConfig must notice and rewrite
  it. Otherwise etcdctl there would keep calling a host that is not in the cluster.
tier: pr
suites: [reload]
cluster: built-in
run: reloadConfig
faults:
  - edit=/etc/profile.d/etcdctl.sh:10.10.10.11:
      old: https://10.10.10.12:2379
      new: https://10.10.10.99:2379
---
name: reload-killed-before-restart
description: >-
  etcdrill is killed before the first restart of reloadConfig -restart. The second run finds no file
  to change, and must restart the members all the same. Otherwise they would run with their old
  settings.
tier: nightly
suites: [operator, reload]
cluster: built-in
run: reloadConfig -restart=true
faults:
  - kill-operator@restart
after:
  - AGAIN
expect:
  outcome: killed
