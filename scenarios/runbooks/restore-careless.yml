# yaml-language-server: $schema=../scenario.schema.json
description: Restores into the wrong directory, and so starts an empty cluster that looks healthy.
before:
  - shell: etcdctl put /app/config v1
  - shell: etcdctl --endpoints="${ETCDCTL_ENDPOINTS%%,*}" snapshot save "$HOME/backup.db"
  - shell: etcdctl put /app/config v2
  - shell: for h in 10.10.10.10 10.10.10.11 10.10.10.12; do ssh $h 'sudo systemctl stop etcd; sudo rm -r /data/etcd/member'; done
script: ./restore.sh careless "$HOME/backup.db" 10.10.10.10 10.10.10.11 10.10.10.12
