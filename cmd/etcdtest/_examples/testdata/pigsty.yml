all:
  children:
    etcd:
      hosts:
        192.0.2.1: { etcd_seq: 1 }
        192.0.2.2: { etcd_seq: 2 }
        192.0.2.3: { etcd_seq: 3 }
      vars:
        etcd_cluster: payments
        etcd_port: 12379
        etcd_peer_port: 12380
