package procedure

import (
	"github.com/etcdrill/etcdrill/sop/view"
)

// InEveryView is for a trait that does not depend on the state of the cluster.
func InEveryView(view.View) bool { return true }

// InEndpointLists reports whether clients should list a member that was looked up.
func InEndpointLists(m view.Member, found bool) bool { return found && !m.IsJoining() }
