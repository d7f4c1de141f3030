# yaml-language-server: $schema=../scenario.schema.json
name: etcd-14370
description: A single member acknowledges a write before it is in the WAL. Not every power loss meets such a write.
etcd: 3.5.4
inventory: ../examples/one-member.yml
script: sleep 34
faults:
  - slow-disk=300ms:10.20.0.1
  - power-loss:10.20.0.1@7s*4
