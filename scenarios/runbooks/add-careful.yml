# yaml-language-server: $schema=../scenario.schema.json
description: Adds a learner, and promotes it only while all members answer.
script: ./add.sh careful 10.10.10.13 etcd-4
expect:
  voters: 4
