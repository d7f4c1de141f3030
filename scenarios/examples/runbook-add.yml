# yaml-language-server: $schema=../scenario.schema.json
description: The script adds a member when nothing fails.
inventory: pigsty.yml
script: ./add-member.sh 10.20.0.4 etcd-4
expect:
  voters: 4
