# yaml-language-server: $schema=../scenario.schema.json
description: etcdrill is killed before it promotes the learner, and removeMember rolls the change back.
inventory: pigsty.yml
hosts: [10.20.0.4]
run: addMember 10.20.0.4
faults:
  - kill-operator@promote
after:
  - removeMember 10.20.0.4
expect:
  members: 3
