# yaml-language-server: $schema=../scenario.schema.json
description: The leader is partitioned just before the new member is promoted. Writes pause for an election.
inventory: pigsty.yml
hosts: [10.20.0.4]
before:
  - shell: etcdctl put /pg/app/leader app-1
run: addMember 10.20.0.4
faults:
  - isolate:leader@promote+3s
expect:
  rerun: true
  voters: 4
  max-write-gap: 10s
checks:
  - ./every-member-has.sh /pg/app/leader app-1
