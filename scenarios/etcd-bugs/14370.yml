# yaml-language-server: $schema=../scenario.schema.json
name: etcd-14370
description: A single member acknowledges a write before it is in the WAL.
etcd: 3.5.4
inventory: ../examples/one-member.yml
script: sleep 4
faults:
  - slow-disk=300ms:leader+3s
  - power-loss:10.20.0.1@2s
