# yaml-language-server: $schema=../scenario.schema.json
description: A script that needs only etcdctl removes the leader. The new leader then hangs for two seconds.
inventory: pigsty.yml
script: ./remove-member.sh LEADER
faults:
  - pause:leader@member-removed+2s
expect:
  voters: 2
  changes: {endpoints: true, units: true} # the script leaves the hosts as they are
