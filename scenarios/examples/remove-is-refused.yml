# yaml-language-server: $schema=../scenario.schema.json
description: Two members would not survive a failure, so removeMember refuses and changes nothing.
inventory: pigsty.yml
run: removeMember FOLLOWER
expect:
  refusal: spare
  voters: 3
