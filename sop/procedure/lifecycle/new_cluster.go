package lifecycle

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// formedAsWanted holds when exactly the inventory's hosts are voters and they answer. An
// unreachable host counts as a member and does not have to answer.
func formedAsWanted(v view.View) error { return procedure.FormedOn(v, guard.ReachableHosts(v)) }
