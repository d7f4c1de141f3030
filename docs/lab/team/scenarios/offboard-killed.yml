description: The run is killed just before it deletes the keys. The second run deletes them, and spares pg-old2.
before:
  - addPgUser pg-old
  - shell: etcdctl put /pg/pg-old/config '{}' && etcdctl put /pg/pg-old2/config '{}'
run: offboardPg pg-old
faults:
  - kill-operator@delete-prefix
expect:
  rerun: true
  changes: {keys: [/pg/pg-old/config], authentication: true}
checks:
  - test "$(etcdctl get --prefix --keys-only /pg/)" = /pg/pg-old2/config
  - test -z "$(etcdctl user list)"
