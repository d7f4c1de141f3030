# yaml-language-server: $schema=../scenario.schema.json
description: Removes a member only while the others answer.
script: ./remove.sh careful FOLLOWER
expect:
  voters: 2
