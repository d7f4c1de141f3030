# Authentication is enabled.
---
name: enable-auth
description: >-
  Authentication is enabled while clients that have logins write. Their users must exist first, or
  they would be locked out. Afterwards every member must reject a request without a login.
tier: pr
suites: [trust, maintenance]
cluster: built-in
with: [passwords]
run: enableAuth
expect:
  checks: [asks-for-users]
---
name: enable-auth-without-users
description: >-
  The inventory has no password for root. Without the safeguard, authentication would be enabled
  with no login that can manage the cluster.
tier: pr
suites: [trust, safeguard, maintenance]
cluster: built-in
with: [no-passwords]
run: enableAuth
expect:
  refusal: root-password
  untouched: false
  checks: [asks-nobody]
---
name: enable-auth-with-one-down
description: >-
  A member is down. Nobody could check that it accepts the clients' logins when it returns, so the
  run must refuse, and authentication must stay off.
tier: pr
suites: [trust, safeguard, maintenance]
cluster: built-in
with: [passwords]
run: enableAuth
faults:
  - crash:10.10.10.12
expect:
  refusal: voters-answer
  checks: [asks-nobody]
---
name: enable-auth-killed-before-it-asks
description: >-
  etcdrill is killed when the users exist, but authentication is still off. The second run must
  accept those users, and enable it. Otherwise the cluster would look protected, and be open.
tier: pr
suites: [trust, operator, maintenance]
cluster: built-in
with: [passwords]
run: enableAuth
faults:
  - kill-operator@enable-auth.recorded
after:
  - AGAIN
expect:
  outcome: killed
  checks: [asks-for-users]
---
name: enable-auth-killed-once-it-asks
description: >-
  etcdrill is killed just after it has enabled authentication. The second run must log in, and
  finish. Without a login, it would be locked out by its own change.
tier: nightly
suites: [trust, operator, maintenance]
cluster: built-in
with: [passwords]
run: enableAuth
faults:
  - kill-operator@enable-auth.answered
after:
  - AGAIN
expect:
  outcome: killed
  checks: [asks-for-users]
---
name: enable-auth-leader-killed
description: >-
  The leader is killed just before the request that enables authentication. The request may be
  applied or not. In the end, every member must reject a request without a login.
tier: pr
suites: [trust, maintenance]
cluster: built-in
with: [passwords]
run: enableAuth
faults:
  - kill:leader@enable-auth.recorded
after:
  - AGAIN
expect:
  outcome: completes-or-stops
  checks: [asks-for-users]
