# yaml-language-server: $schema=../scenario.schema.json
description: Removes a member without checking that the others answer.
script: ./remove.sh careless FOLLOWER
expect:
  voters: 2
