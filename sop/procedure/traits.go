package procedure

import "github.com/etcdrill/etcdrill/sop/view"

// inEveryView is for a trait that does not depend on the state of the cluster.
func inEveryView(view.View) bool { return true }

// inEndpointLists reports whether clients should list a member that was looked up.
func inEndpointLists(m view.Member, found bool) bool { return found && !m.IsJoining() }
