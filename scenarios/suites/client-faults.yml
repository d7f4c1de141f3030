# The situations in which etcd's clients go wrong. -workload replaces ./my-service.
---
name: client-faults.member-isolated
description: >-
  The member that serves the client is partitioned from the others. It still accepts connections,
  and its watches stay open, but they deliver nothing.
advice: watch with WithRequireLeader, and open a new watch when one is closed
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - isolate:connected
---
name: client-faults.member-paused
description: >-
  That member freezes, as on a stalled disk or virtual machine. Its host still acknowledges TCP
  segments.
advice: send gRPC keepalives, and give each request a timeout
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - pause:connected
---
name: client-faults.member-crashed
description: >-
  That member crashes, and stays down.
advice: know several endpoints, and retry
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - crash:connected
---
name: client-faults.connection-reset
description: >-
  The connection to that member is reset, as by a load balancer.
advice: reconnect, and resume its watches and leases
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - reset:connected
---
name: client-faults.connection-silent
description: >-
  The connection to that member loses all packets, as behind a firewall that has dropped its state.
  A new connection would work.
advice: send gRPC keepalives, and reconnect if they get no answer
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - silence:connected
---
name: client-faults.instance-isolated
description: >-
  The leading instance reaches no member for longer than its lease, so another takes over.
advice: stop leading before its lease can expire, and get a new one
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - isolate:acting
---
name: client-faults.instance-paused
description: >-
  The leading instance freezes for longer than its lease, and wakes up after another has taken over.
advice: check that it still leads before it acts
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - pause:acting
---
name: client-faults.watch-compacted
description: >-
  An instance is disconnected while the history is compacted, so its watch cannot resume. The reset
  comes first, because the old connection would still deliver the events.
advice: read its keys again after ErrCompacted, and watch from there
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - isolate:acting+3s
  - reset:voters
  - write=5
  - compact
  - compact@2s
---
name: client-faults.rolling-restart
description: >-
  The members restart one after another.
advice: know several endpoints, and retry
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
run: restart
---
name: client-faults.migration
description: >-
  The cluster moves to three other hosts. The client keeps the endpoints with which it was started.
advice: follow the member list, as AutoSyncInterval does
suites: [client-faults]
cluster: {spares: 3}
load: false
workload: ./my-service
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15 -stale=ignore
---
name: client-faults.new-certificates
description: >-
  The cluster changes to a new CA. The client trusts both CAs from its start. The lab replaces its
  certificate and key before the members stop trusting the old CA.
advice: read its certificate and key again for each connection
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
before:
  - rotateCerts -ca=trust
run: rotateCerts -ca=sign -waive=unknown-clients -reason=scenario
after:
  - rotateCerts -ca=retire -waive=unknown-clients -reason=scenario
---
name: client-faults.restore
description: >-
  All members crash, and etcdrill restores a snapshot. Keys go back to older values, and the
  revisions that the client knows are compacted.
advice: read its keys again after ErrCompacted, and replace a lost lease
suites: [client-faults]
cluster: built-in
workload: ./my-service
before:
  - do: write=5
run: snapshot s.db
faults:
  - wait=2s@exit
  - crash:voters@exit+end
after:
  - restore s.db -confirm=CONSENT
---
name: client-faults.restore-by-hand
description: >-
  A snapshot is restored with etcdutl, without --bump-revision. The revision goes back, and a watch
  waits for one that is far ahead, without an error.
advice: read its keys again when a reply has a lower revision than an earlier one
suites: [client-faults]
cluster: built-in
load: false
workload: ./my-service
faults:
  - rewind=1000
