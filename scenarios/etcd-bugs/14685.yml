# yaml-language-server: $schema=../scenario.schema.json
name: etcd-14685
description: A member that crashes during defragmentation applies entries twice.
etcd: 3.5.5
script: etcdctl defrag --endpoints=https://10.10.10.12:2379
load:
  rate: 300
faults:
  - failpoint=defragBeforeRename:10.10.10.12
expect:
  exit-status: 1
