# yaml-language-server: $schema=../scenario.schema.json
description: >-
  etcd loses its quorum for 15 seconds. Without failsafe_mode, Patroni demotes the primary, and SQL
  writes stop until etcd is back. Compare postgres-with-failsafe.yml.
postgres:
  ttl: 20
  loop_wait: 2
  retry_timeout: 3
  failsafe_mode: false
script: echo outage; sleep 16
faults:
  - crash:followers@/outage/+15s
expect:
  skipped-on: [embedded, loopback] # PostgreSQL needs the container lab
  failovers: 0
  demotions: 1 # the harm that this example shows
