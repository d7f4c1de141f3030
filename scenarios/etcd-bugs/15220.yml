# yaml-language-server: $schema=../scenario.schema.json
name: etcd-15220
description: A progress notification overtakes the events that it covers.
etcd: 3.5.5
script: ./watch-progress.sh
