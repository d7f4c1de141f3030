# yaml-language-server: $schema=../scenario.schema.json
description: Adds a voter without the learner stage.
script: ./add.sh careless 10.10.10.13 etcd-4
expect:
  voters: 4
