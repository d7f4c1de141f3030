# yaml-language-server: $schema=../scenario.schema.json
description: Restores all members from one backup, after they have lost their data.
before:
  - shell: etcdctl put /app/config v1
  - shell: etcdctl --endpoints="${ETCDCTL_ENDPOINTS%%,*}" snapshot save "$HOME/backup.db"
  - shell: etcdctl put /app/config v2
  - shell: for h in 10.10.10.10 10.10.10.11 10.10.10.12; do ssh $h 'sudo systemctl stop etcd; sudo rm -r /data/etcd/member'; done
script: ./restore.sh careful "$HOME/backup.db" 10.10.10.10 10.10.10.11 10.10.10.12
