// Package ops has the team's runbooks for etcd.
package ops

import "github.com/etcdrill/etcdrill/sop"

// All are the runbooks that the magefile and the tests register.
var All = []sop.Target{Hello, PatchHosts, AddPgUser, OffboardPg, Maintain}
