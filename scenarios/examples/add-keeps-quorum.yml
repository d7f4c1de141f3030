# yaml-language-server: $schema=../scenario.schema.json
description: >-
  The fault of runbook-add-loses-quorum.yml. addMember promotes the new member only once it
  answers again, so writes go on.
inventory: one-member.yml
run: addMember 10.20.0.4
faults:
  - pause:subject@wait-caught-up+8s
expect:
  voters: 2
  max-write-gap: 5s
