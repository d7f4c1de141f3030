# A removed member comes back.
---
name: removed-member-restarts
description: >-
  The host reboots just after its member was removed, before its unit is disabled, so etcd starts
  there again. The clean-up must still be finished. Otherwise that etcd would restart for ever.
tier: nightly
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - reboot:subject@remove-member.answered
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: removed-member-restored
description: >-
  After the removal, the host is restored from an earlier disk image, and the removed member starts.
  It must neither rejoin nor interrupt writes, and reloadConfig must still work.
tier: pr
suites: [disk, removal]
cluster: built-in
before:
  - do: take-image:subject
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - restore-image:subject@exit
after:
  - reloadConfig
expect:
  checks: [stays-apart=10.10.10.12]
---
name: removed-member-back-once-added-again
description: >-
  A host was removed and added again, and then gets the data of its first member back. It has the
  name and the peer URL of the new member, but another ID. removeMember must remove the listed
  member and clear the host, or it could not be added again.
tier: nightly
suites: [disk, removal]
cluster: built-in
before:
  - removeMember 10.10.10.12 -waive=spare -reason=scenario
  - addMember 10.10.10.12
run: removeMember 10.10.10.12
faults:
  - crash:10.10.10.12+end
  - revive-data:10.10.10.12
  - reboot:10.10.10.12
after:
  - addMember 10.10.10.12
