name: exits
cluster: {members: 1}
load: false
workload: echo started; echo the real error >&2; exit 3
---
name: never-ready
cluster: {members: 1}
load: false
workload: {command: 'echo starting; exec sleep infinity', ready: listening, lease: 1s, within: 1s}
---
name: restarts
cluster: {members: 1}
workload:
  command: etcdctl put "/seen/$ETCDRILL_INSTANCE" "$ETCDRILL_ADDRESS"; exit 1
  instances: 2
  ready: OK
  on-exit: restart
  lease: 1s
checks:
  - test "$(etcdctl get /seen/ --prefix --print-value-only | sort -u | wc -l)" = 2
