# A certificate or a login does not work. status must name the cause first, and its advice must lead to a healthy cluster.
---
name: diagnose-expired
description: >-
  A member's certificate has expired, so new connections to it fail. status must name the
  certificate. A restart would also close the connections that still work.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - expired-cert:10.10.10.12+end
expect:
  diagnosis: {id: tls-expired, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-all-expired
description: >-
  All certificates have expired, so etcdrill can connect to no member. The advice must renew them
  without a quorum. A restore would lose writes for nothing.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
  - do: wait=1s
run: status -json
faults:
  - lapsed-cert:voters
expect:
  diagnosis: {id: quorum-lost, message: no member answers}
  checks: [keeps=20]
---
name: diagnose-untrusted-peers
description: >-
  A member has restarted with another CA, and rejects its peers. status must name the CA file as the
  cause, and not the network.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - wrong-ca:10.10.10.12+end
  - crash:10.10.10.12+end
  - start=runs:10.10.10.12
expect:
  diagnosis: {id: tls-untrusted-peers, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-wrong-name
description: >-
  A member has the certificate and the key of another host, as after a copy of /etc/etcd. They are
  valid, but not for its address. The advice must issue its own; a restart would not help.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - copy-files=10.10.10.11:10.10.10.12:
      files: /etc/etcd/server.crt /etc/etcd/server.key
expect:
  diagnosis: {id: tls-wrong-name, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-key-mismatch
description: >-
  A member has the key of another host, and exits because it does not match its certificate. The
  advice must replace the pair, and keep the member's data.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - copy-files=10.10.10.11:10.10.10.12: {files: /etc/etcd/server.key}
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: tls-key-mismatch, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-certificate-missing
description: >-
  A member's certificate is deleted, and etcd exits at its start. The advice must put one there, and
  keep the member's data.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - crash:10.10.10.12+end
  - delete=/etc/etcd/server.crt:10.10.10.12
  - start=exits:10.10.10.12
expect:
  diagnosis: {id: tls-file-missing, message: 10.10.10.12}
  checks: [keeps=20]
---
name: diagnose-no-credentials
description: >-
  Somebody has enabled authentication, and etcdrill has no login. status must say that. If it took
  rejected requests for failed members, it would advise a repair of a healthy cluster.
tier: nightly
suites: [diagnosis]
cluster: built-in
load: false
before:
  - do: write=20
run: status -json
faults:
  - enable-auth
expect:
  diagnosis: {id: credentials-missing, message: authentication is enabled}
  checks: [keeps=20]
