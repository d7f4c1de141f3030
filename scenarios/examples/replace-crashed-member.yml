# yaml-language-server: $schema=../scenario.schema.json
description: A member has crashed, and a new host takes its place.
inventory: pigsty.yml
hosts: [10.20.0.4]
run: replaceMember 10.20.0.3 10.20.0.4
faults:
  - crash:10.20.0.3
expect:
  members: [10.20.0.1, 10.20.0.2, 10.20.0.4]
