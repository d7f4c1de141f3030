# A capture of an etcd cluster. It has no passwords, private keys or data.
# Build a lab from it with: etcdrill lab:up -from=FILE
version: 1
taken: 2026-12-28T06:35:22Z
group: etcd
leader: 10.10.10.10
revision: 13
keys: 1
diagnoses:
  - id: member-stopped
    host: 10.10.10.12
  - id: slow-disk
admin:
  ca: key
  ca-expires: 2126-12-04T05:56:44Z
  recorded-cluster: this
  snapshot-taken: 2026-12-28T05:57:55Z
  snapshot-revision: 8
  runs:
    - procedure: replaceMember 10.10.10.11 10.10.10.13
      began: 2026-12-28T05:57:55Z
      added: [10.10.10.13]
      removed: [10.10.10.11]
hosts:
  - name: 10.10.10.10
    address: 10.10.10.10
    hostname: host-10-10-10-10
    member:
      database-bytes: 24576
      used-bytes: 24576
    service: running
    enabled: true
    data: own
    etcd: 3.7.5
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-23T05:56:44Z
    installation:
      name: etcd-1
      peer-url: https://10.10.10.10:2380
      client-url: https://10.10.10.10:2379
      unit: etcd.service
      binary: /usr/bin/etcd
      user: etcd
      form: yaml
      config: /etc/etcd/etcd.conf
      data-dir: /data/etcd
      standard-unit: true
      standard-config: true
      tls:
        ca: /etc/etcd/ca.crt
        cert: /etc/etcd/server.crt
        key: /etc/etcd/server.key
      initial-cluster: [10.10.10.10, 10.10.10.12, 10.10.10.13]
      initial-cluster-state: existing
      settings:
        auto-compaction-mode: periodic
        auto-compaction-retention: 24h
        election-timeout: "1000"
        heartbeat-interval: "100"
        quota-backend-bytes: "8589934592"
    clients:
      - kind: etcdctl
        path: /etc/profile.d/etcdctl.sh
        endpoints: [10.10.10.10, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
  - name: 10.10.10.12
    address: 10.10.10.12
    hostname: host-10-10-10-12
    member: {}
    service: stopped
    enabled: true
    data: own
    etcd: 3.7.5
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-23T05:56:44Z
    installation:
      name: etcd-3
      peer-url: https://10.10.10.12:2380
      client-url: https://10.10.10.12:2379
      unit: etcd.service
      binary: /usr/bin/etcd
      user: etcd
      form: yaml
      config: /etc/etcd/etcd.conf
      data-dir: /data/etcd
      standard-unit: true
      standard-config: true
      tls:
        ca: /etc/etcd/ca.crt
        cert: /etc/etcd/server.crt
        key: /etc/etcd/server.key
      initial-cluster: [10.10.10.10, 10.10.10.12, 10.10.10.13]
      initial-cluster-state: existing
      settings:
        auto-compaction-mode: periodic
        auto-compaction-retention: 24h
        election-timeout: "1000"
        heartbeat-interval: "100"
        quota-backend-bytes: "8589934592"
    clients:
      - kind: etcdctl
        path: /etc/profile.d/etcdctl.sh
        endpoints: [10.10.10.10, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
  - name: 10.10.10.13
    address: 10.10.10.13
    hostname: host-10-10-10-13
    member:
      database-bytes: 24576
      used-bytes: 20480
    service: running
    enabled: true
    data: own
    etcd: 3.7.5
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-23T05:57:56Z
    installation:
      name: etcd-4
      peer-url: https://10.10.10.13:2380
      client-url: https://10.10.10.13:2379
      unit: etcd.service
      binary: /usr/bin/etcd
      user: etcd
      form: yaml
      config: /etc/etcd/etcd.conf
      data-dir: /data/etcd
      standard-unit: true
      standard-config: true
      tls:
        ca: /etc/etcd/ca.crt
        cert: /etc/etcd/server.crt
        key: /etc/etcd/server.key
      initial-cluster: [10.10.10.10, 10.10.10.12, 10.10.10.13]
      initial-cluster-state: existing
      settings:
        auto-compaction-mode: periodic
        auto-compaction-retention: 24h
        election-timeout: "1000"
        heartbeat-interval: "100"
        quota-backend-bytes: "8589934592"
    clients:
      - kind: etcdctl
        path: /etc/profile.d/etcdctl.sh
        endpoints: [10.10.10.10, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
inventory:
  children:
    etcd:
      hosts:
        10.10.10.10: {etcd_seq: 1}
        10.10.10.12: {etcd_seq: 3}
        10.10.10.13: {etcd_seq: 4}
      vars:
        etcd_cluster: etcd
