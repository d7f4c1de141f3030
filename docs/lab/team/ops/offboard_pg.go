package ops

import "github.com/etcdrill/etcdrill/sop/runbook"

var OffboardPg = runbook.New("offboardPg", "deletes the keys and the login of a cluster", func(r *runbook.Runbook) {
	name := clusterArg(r)
	r.Require(runbook.NoKeys("/pg/" + name + "/members/"))
	r.Run("snapshot", name+"-"+r.Stamp()+".db")
	r.DeletePrefix("/pg/" + name + "/")
	r.DeleteUser(name)
	r.DeleteRole(name)
})
