# A URL is wrong, or a port is closed. status must name the cause first, and its advice must lead to a healthy cluster.
---
name: diagnose-peer-url-in-list
description: >-
  The member list has a peer port on which the member does not listen. The open connections hide
  that. Unreported, it would cut the member off at the next restart.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - move-peer-url:10.10.10.12+end
expect:
  diagnosis: {id: peer-url-wrong, message: ':2390'}
  checks: [keeps=20]
---
name: diagnose-peer-url-in-config
description: >-
  A member listens on another peer port than the member list has. status must name that port.
  Reported as a partition, it would send the administrator to the firewall.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'peer-urls: "https://10.10.10.12:2380'
      new: 'peer-urls: "https://10.10.10.12:2390'
  - start=runs:10.10.10.12
expect:
  diagnosis: {id: peer-url-wrong, message: ':2390'}
  checks: [keeps=20]
---
name: diagnose-peer-port-moved
description: >-
  A member's peer port was changed both in its configuration and in the member list, so it works.
  Only the inventory differs. Unreported, that would make later procedures refuse.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - move-peer-url:10.10.10.12+end
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'peer-urls: "https://10.10.10.12:2380'
      new: 'peer-urls: "https://10.10.10.12:2390'
  - start=serves:10.10.10.12
expect:
  diagnosis: {id: peer-url-wrong, message: ':2390'}
  checks: [keeps=20]
---
name: diagnose-client-port
description: >-
  A member serves clients on another port than the inventory has. To its peers it is healthy. status
  must name the port, and not report a stopped member.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12: {old: ':2379', new: ':2479'}
  - start=runs:10.10.10.12
expect:
  diagnosis: {id: client-url-wrong, message: ':2479'}
  checks: [keeps=20]
---
name: diagnose-loopback-client-url
description: >-
  A member advertises 127.0.0.1 to clients. Direct connections work, but a client that takes its
  endpoints from the member list, as Patroni does, would call its own host.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - edit=/etc/etcd/etcd.conf:10.10.10.12:
      old: 'advertise-client-urls: "https://10.10.10.12'
      new: 'advertise-client-urls: "https://127.0.0.1'
  - start=serves:10.10.10.12
expect:
  diagnosis: {id: client-url-wrong, message: 127.0.0.1}
  checks: [keeps=20]
---
name: diagnose-peer-port-closed
description: >-
  A firewall closes a member's peer port. status must report a partition, with the port. Restarting
  or replacing the member would not help.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
  - do: firewall=2380:10.10.10.12
  - do: wait=3s
run: status -json
expect:
  diagnosis: {id: member-partitioned, message: ':2380'}
  checks: [keeps=20]
---
name: diagnose-followers-disconnected
description: >-
  The two followers cannot reach each other. Everything works while the leader does. Unreported, the
  leader's failure would leave two voters that cannot hold an election.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
run: status -json
faults:
  - cut=10.10.10.12:10.10.10.11
expect:
  diagnosis: {id: peer-link-down, message: ':2380'}
  checks: [keeps=20]
---
name: diagnose-client-port-closed
description: >-
  A member's client port is closed to the admin host only. status must not call that member dead, or
  its advice would remove a healthy voter.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: lead:10.10.10.10
run: status -json
faults:
  - close-port=2379:10.10.10.12
expect:
  diagnosis: {id: client-url-unreachable, message: 10.10.10.12}
  checks: [keeps=20]
