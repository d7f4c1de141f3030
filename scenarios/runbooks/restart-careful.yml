# yaml-language-server: $schema=../scenario.schema.json
description: Restarts each member only while all are healthy.
script: ./restart.sh careful
expect:
  voters: 3
