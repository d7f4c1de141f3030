# The inventory of a cluster that is about to grow. Its host exists only in the lab.
all:
  children:
    etcd:
      hosts:
        10.20.0.1: { etcd_seq: 1 }
      vars:
        etcd_cluster: etcd
