# Hosts lose power just after a change of members.
---
name: unsynced-lost-once-promoted
description: >-
  The voters lose power, and all unsynced data, just after etcd has confirmed the promotion. The
  change and every acknowledged write must survive. Otherwise the members would disagree on who
  votes.
tier: pr
suites: [disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - power-loss:voters@promote.answered
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: unsynced-lost-once-removed
description: >-
  The two remaining members lose power, and all unsynced data, just after etcd has confirmed the
  removal. They must come back without the third. If the removal were lost, they would count on a
  member that is being cleared.
tier: nightly
suites: [disk]
cluster: {spares: 1}
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - power-loss:others@remove-member.answered
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: power-lost-once-promoted
description: >-
  The leader's host reboots just after the promotion. The other three voters are exactly a quorum,
  so the new one has to vote at once. A learner that was promoted too early could not.
tier: pr
suites: [disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - reboot:leader@promote.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: all-power-lost-once-promoted
description: >-
  All four hosts reboot just after the promotion. The new member's unit must be enabled by then, and
  its files complete. Otherwise it would be a voter that does not come back.
tier: nightly
suites: [disk]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - reboot:everyone@promote.done
after:
  - AGAIN
expect:
  outcome: completes-or-stops
---
name: all-power-lost-once-removed
description: >-
  The two remaining members reboot just after the removal, while their files may still name the
  third. Both must start from their data and form a quorum, because neither can be spared.
tier: nightly
suites: [disk]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - reboot:others@remove-member.answered
after:
  - AGAIN
expect:
  outcome: completes-or-stops
