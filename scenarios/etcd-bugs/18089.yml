# yaml-language-server: $schema=../scenario.schema.json
name: etcd-18089
description: A watch misses a deletion if the history was compacted at its revision.
etcd: 3.5.5
script: |
  etcdctl put /app/key 1
  revision=$(etcdctl del /app/key -w json | sed -E 's/.*"revision":([0-9]+).*/\1/')
  etcdctl compaction --physical "$revision"
  timeout 2 etcdctl watch /app/key --rev="$revision" || true
expect:
  output: DELETE
