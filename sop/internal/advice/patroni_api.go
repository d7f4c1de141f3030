package advice

// MoveToV3 says how a PostgreSQL cluster changes from etcd's v2 API to v3. The two APIs have separate keys,
// so a Patroni that is not paused sees no leader after the change, and promotes its replica.
const MoveToV3 = "pause Patroni first (patronictl pause --wait), or there will be two primaries; " +
	"then rename its section etcd to etcd3 on one host after the other, as docs/tasks/patroni-v3-api.md describes"
