# A whole cluster moves to other hosts, one member at a time.
---
name: migrate
description: >-
  Three members move to three new hosts while clients write. Clients must know two running voters
  before each removal. If they were updated only at the end, all their endpoints would be gone by
  then.
tier: smoke
suites: [migration]
cluster: {spares: 3}
run: migrate 10.10.10.13,10.10.10.14,10.10.10.15
---
name: migrate-and-keep-one
description: >-
  One of the three target hosts is a member already. It must stay as it is. Removing and adding it
  would copy its data for nothing, and lower the fault tolerance meanwhile.
tier: nightly
suites: [migration]
cluster: {spares: 3}
run: migrate 10.10.10.12,10.10.10.14,10.10.10.15
---
name: migrate-from-one
description: >-
  A cluster of one moves to another host. The new member must vote, and take over the leadership,
  before the old one leaves. In any other order there would be no cluster left.
tier: pr
suites: [migration]
cluster: {members: 1, spares: 1}
run: migrate 10.10.10.11
---
name: migrate-five-to-five
description: >-
  Five members move to five new hosts. Every membership on the way must keep its quorum and tolerate
  a failure. This fails if the order of the steps suits only three members.
tier: nightly
suites: [migration]
cluster: {members: 5, spares: 5}
run: migrate 10.10.10.15,10.10.10.16,10.10.10.17,10.10.10.18,10.10.10.19
---
name: migrate-five-to-three
description: >-
  Five members become three, of which one is old. There are more removals than additions, so they
  cannot simply alternate. No removal may leave fewer voters than the target has.
tier: nightly
suites: [migration]
cluster: {members: 5, spares: 2}
run: migrate 10.10.10.12,10.10.10.15,10.10.10.16
