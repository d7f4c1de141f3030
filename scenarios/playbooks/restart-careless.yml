# yaml-language-server: $schema=../scenario.schema.json
description: A playbook that restarts the members one by one, without health checks.
script: ansible-playbook rolling-restart.yml -e careful=false
expect:
  voters: 3
