# etcd applies a change, and its reply is lost. The run must complete.
---
name: add-reply-lost
description: >-
  The reply to the addition is lost. The run must find the learner in the member list. Taking the
  timeout for a failure would leave a learner that nobody starts.
tier: smoke
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - lose-reply@add-learner
---
name: promote-reply-lost
description: >-
  The reply to the promotion is lost. The run must see the voter in the member list. Taking the
  timeout for a failure would leave clients without its endpoint.
tier: pr
suites: [operator]
cluster: {spares: 1}
run: addMember 10.10.10.13
faults:
  - lose-reply@promote
---
name: remove-reply-lost
description: >-
  The reply to the removal is lost. The run must see that the member is gone, and clear its host.
  Otherwise the unit and the data would stay behind.
tier: pr
suites: [operator]
cluster: built-in
run: removeMember 10.10.10.12 -waive=spare -reason=scenario
faults:
  - lose-reply@remove-member
---
name: hand-over-reply-lost
description: >-
  The reply to the leadership transfer is lost. The run must see the new leader, and go on with the
  removal. Otherwise it would fail although the transfer has worked.
tier: nightly
suites: [operator]
cluster: built-in
run: removeMember LEADER -waive=spare -reason=scenario
faults:
  - lose-reply@transfer-leader
