# yaml-language-server: $schema=../scenario.schema.json
description: A playbook that restarts each member only while all are healthy.
script: ansible-playbook rolling-restart.yml -e careful=true
expect:
  voters: 3
