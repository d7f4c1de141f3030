# yaml-language-server: $schema=../scenario.schema.json
description: >-
  The new member hangs after it has started. etcd compares only log positions, so the manual
  script promotes it. One of two voters is no quorum, and writes stop until it is back.
  Compare add-keeps-quorum.yml.
inventory: one-member.yml
before:
  # 10,000 writes, so that the raft log is not unusually short.
  - shell: SSL_CERT_FILE=$ETCDCTL_CACERT etcdctl check datascale
script: ./add-member.sh 10.20.0.4 etcd-2
faults:
  - pause:subject@/^Promoting/+8s
expect:
  voters: 2
  max-write-gap: 5s
  violations: [max-write-gap] # the harm that this example shows
