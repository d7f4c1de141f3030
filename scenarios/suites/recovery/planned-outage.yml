# The whole cluster is stopped on purpose.
---
name: planned-outage
description: >-
  The cluster is stopped, two hosts are switched off and on, and startCluster runs on another admin
  host. It has no record of the stop, and must still bring back every member and key. Otherwise the
  end of an outage would depend on one machine.
tier: nightly
suites: [recovery]
cluster: built-in
before:
  - do: write=10
run: stopCluster -confirm=CLUSTERID
faults:
  - power-off:10.10.10.10@exit
  - power-off:10.10.10.11@exit
after:
  - ELSEWHERE startCluster
expect:
  checks: [keeps=10]
