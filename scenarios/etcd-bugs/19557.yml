# yaml-language-server: $schema=../scenario.schema.json
name: etcd-19557
description: Members that were promoted in 3.5 are learners again after the upgrade to 3.6.
lab: container
etcd: 3.5.16
versions: [3.6.18]
before:
  - shell: ../examples/add-member.sh 10.10.10.13 etcd-4
  - shell: ../examples/add-member.sh 10.10.10.14 etcd-5
hosts: [10.10.10.13, 10.10.10.14]
script: ./upgrade.sh 3.6.18
expect:
  voters: 5
