// Package patroni parses the replies of Patroni's REST API.
//
// Patroni keeps the leader key of a PostgreSQL cluster in etcd. Three endpoints show
// whether a change to etcd has affected it. GET /patroni describes one instance: its
// state, role, timeline, and when it last heard from etcd. GET /cluster lists all
// instances as recorded in etcd. GET /config is the dynamic configuration, including
// the intervals.
//
//	m, err := patroni.ParseMember(reply.Body)
//	if m.Leads() && m.Fresh(clock, 30*time.Second) { ... }
//
// Neither the API nor patronictl shows what Patroni has loaded from its own file. So
// what else a reload would activate can only be inferred, from names and addresses.
//
// Before Patroni 4.0 the primary was called master. An instance's name is reported
// from 3.1 on, and the time of its last contact with etcd from 2.1 on. Fields that an
// older version lacks are left empty; an invalid reply is an error.
package patroni
