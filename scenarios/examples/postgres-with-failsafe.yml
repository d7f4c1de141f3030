# yaml-language-server: $schema=../scenario.schema.json
description: >-
  etcd loses its quorum for 15 seconds. With failsafe_mode, Patroni reaches all replicas directly
  and keeps the primary. Compare postgres-without-failsafe.yml.
postgres:
  ttl: 20
  loop_wait: 2
  retry_timeout: 3
  failsafe_mode: true
script: echo outage; sleep 16
faults:
  - crash:followers@/outage/+15s
expect:
  skipped-on: [embedded, loopback] # PostgreSQL needs the container lab
  failovers: 0
  demotions: 0
