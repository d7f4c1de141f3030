# A capture of an etcd cluster. It has no passwords, private keys or data.
# Build a lab from it with: etcdrill lab:up -from=FILE
version: 1
taken: 2026-12-29T07:32:15Z
group: etcd
leader: 10.10.10.11
revision: 7
diagnoses:
  - id: member-stopped
    host: 10.10.10.12
  - id: voter-count
  - id: slow-disk
admin:
  ca: key
  ca-expires: 2126-12-05T07:32:04Z
  recorded-cluster: this
  snapshot-taken: 2026-12-29T07:32:13Z
  snapshot-revision: 7
  runs:
    - procedure: addMember 10.10.10.13
      began: 2026-12-29T07:32:07Z
      added: [10.10.10.13, 10.10.10.13, 10.10.10.13, 10.10.10.13]
hosts:
  - name: 10.10.10.10
    address: 10.10.10.10
    hostname: host-10-10-10-10
    member:
      database-bytes: 20480
      used-bytes: 16384
    service: running
    enabled: true
    data: own
    etcd: 3.7.3
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-24T07:32:04Z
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
      initial-cluster: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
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
        endpoints: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
  - name: 10.10.10.11
    address: 10.10.10.11
    hostname: host-10-10-10-11
    member:
      database-bytes: 20480
      used-bytes: 16384
    service: running
    enabled: true
    data: own
    etcd: 3.7.3
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-24T07:32:04Z
    installation:
      name: etcd-2
      peer-url: https://10.10.10.11:2380
      client-url: https://10.10.10.11:2379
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
      initial-cluster: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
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
        endpoints: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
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
    etcd: 3.7.3
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-24T07:32:04Z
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
      initial-cluster: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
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
        endpoints: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
  - name: 10.10.10.13
    address: 10.10.10.13
    hostname: host-10-10-10-13
    member:
      database-bytes: 20480
      used-bytes: 16384
    service: running
    enabled: true
    data: own
    etcd: 3.7.3
    has: [certificate, config, etcdutl, issued-certificate, unit, user]
    certificate-expires: 2046-12-24T07:32:11Z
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
      initial-cluster: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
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
        endpoints: [10.10.10.10, 10.10.10.11, 10.10.10.12, 10.10.10.13]
        tls:
          ca: /etc/etcd/ca.crt
          cert: /etc/etcd/server.crt
          key: /etc/etcd/server.key
  - name: 10.10.10.14
    address: 10.10.10.14
    hostname: host-10-10-10-14
    etcd: 3.7.3
    has: [etcdutl, user]
    installation:
      name: etcd-5
      peer-url: https://10.10.10.14:2380
      client-url: https://10.10.10.14:2379
      unit: etcd.service
      binary: /usr/bin/etcd
      user: etcd
      form: yaml
      config: /etc/etcd/etcd.conf
      data-dir: /data/etcd
      tls:
        ca: /etc/etcd/ca.crt
        cert: /etc/etcd/server.crt
        key: /etc/etcd/server.key
      initial-cluster-state: existing
      settings:
        auto-compaction-mode: periodic
        auto-compaction-retention: 24h
        election-timeout: "1000"
        heartbeat-interval: "100"
        quota-backend-bytes: "8589934592"
inventory:
  children:
    etcd:
      hosts:
        10.10.10.10: {etcd_seq: 1}
        10.10.10.11: {etcd_seq: 2}
        10.10.10.12: {etcd_seq: 3}
        10.10.10.13: {etcd_seq: 4}
      vars:
        etcd_cluster: etcd
