# The inventory of these examples. Its hosts exist only in the lab.
all:
  children:
    etcd:
      hosts:
        10.20.0.1: { etcd_seq: 1 }
        10.20.0.2: { etcd_seq: 2 }
        10.20.0.3: { etcd_seq: 3 }
      vars:
        etcd_cluster: etcd
        etcd_port: 12379
        etcd_peer_port: 12380
        etcd_data: /data/dcs
