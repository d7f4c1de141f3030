all:
  children:
    etcd:
      hosts: { 10.10.10.10: { etcd_seq: 1 }, 10.10.10.11: { etcd_seq: 2 }, 10.10.10.12: { etcd_seq: 3 } }
      vars: { etcd_cluster: etcd }
    pg-test:
      hosts: { 10.10.10.10: { pg_seq: 1, pg_role: primary }, 10.10.10.21: { pg_seq: 2, pg_role: replica } }
      vars: { pg_cluster: pg-test, pg_etcd_password: example, pg_vip_enabled: true, pg_vip_address: 10.10.10.3/24, pg_vip_interface: eth0 }
