# A running member is removed.
---
name: remove
description: >-
  One of three members is removed while clients write. Clients must lose its endpoint first, and it
  must run until it has left the member list. Stopped earlier, it would still count for the quorum.
tier: smoke
suites: [removal]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
---
name: remove-leader
description: >-
  The leader is removed. It must hand over the leadership first. Otherwise writes would stop until
  the others have noticed its absence, and held an election.
tier: pr
suites: [removal]
cluster: built-in
run: removeMember LEADER -waive=spare -reason=scenario
---
name: remove-without-spare
description: >-
  One of three members is to be removed without a waiver. Two voters tolerate no failure, so without
  the safeguard the next restart of either would stop all writes.
tier: pr
suites: [safeguard, removal]
cluster: built-in
run: removeMember 10.10.10.12
expect:
  refusal: spare
---
name: remove-one-after-another
description: >-
  A second member is removed after an earlier removal and an addition. The files that the first left
  on its host still list the second. They must not be taken for those of a client, or block the
  removal.
tier: nightly
suites: [removal]
cluster: {spares: 1}
before:
  - removeMember 10.10.10.12 -waive=spare -reason=scenario
  - addMember 10.10.10.13
run: removeMember 10.10.10.10 -waive=spare -reason=scenario
