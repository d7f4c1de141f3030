# etcdrill loses its access to etcd in the middle of a run.
---
name: snapshot-follower-killed
description: >-
  Both followers are killed as a snapshot begins. The run may fail, but the next snapshot must work.
  A lock or a partial file that it left behind would block the backups.
tier: nightly
suites: [operator]
cluster: built-in
run: snapshot first.db
faults:
  - kill:followers@snapshot.recorded
after:
  - snapshot second.db
expect:
  outcome: completes-or-stops
---
name: auth-enabled-midway
description: >-
  Somebody enables authentication just before the learner is added, and etcdrill has no login. The
  run must not take rejected requests for dead members. Once authentication is off again, a second
  run must finish.
tier: nightly
suites: [trust, operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - enable-auth@add-learner
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: password-changed-midway
description: >-
  Root's password changes just before a removal. The run must stop, and leave the member running. If
  it took the rejected request for a removal, it would stop a voter and move its data.
tier: nightly
suites: [trust, operator]
cluster: built-in
with: [passwords]
before:
  - enableAuth
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - change-password@remove-member
after:
  - AGAIN
expect:
  outcome: stops
---
name: role-revoked-midway
description: >-
  etcdrill's user loses the role root just before a removal. It can still log in, but etcd denies
  the change. The run must stop and say so, and must not clear the host of a member that still
  votes.
tier: nightly
suites: [trust, operator]
cluster: built-in
with: [passwords, second-admin]
before:
  - enableAuth
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - revoke-root=deputy@remove-member
after:
  - AGAIN
expect:
  outcome: stops
  output: permission denied
