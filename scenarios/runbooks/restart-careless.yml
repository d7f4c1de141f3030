# yaml-language-server: $schema=../scenario.schema.json
description: Restarts the members one by one, without health checks.
script: ./restart.sh careless
expect:
  voters: 3
