package ops

import (
	"regexp"

	"github.com/etcdrill/etcdrill/sop/runbook"
)

var AddPgUser = runbook.New("addPgUser", "creates the etcd user of a PostgreSQL cluster", func(r *runbook.Runbook) {
	name := clusterArg(r)
	r.AddRole(name)
	r.GrantPrefix(name, "/pg/"+name+"/", runbook.ReadWrite)
	r.AddUser(name, name+".pass")
	r.GrantRole(name, name)
})

func clusterArg(r *runbook.Runbook) string {
	name := r.Arg("CLUSTER", "name of the PostgreSQL cluster, such as pg-shop")
	if !regexp.MustCompile(`^[a-z][a-z0-9-]*$`).MatchString(name) {
		r.Reject("%q is not the name of a cluster", name)
	}
	return name
}
