package execute

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// endpoints returns the endpoints of the load's clients. With etcdrill's procedures, they depend on the
// endpoint lists as real clients do. From the start of a script on, they follow the cluster, and the lists
// are judged at the end.
func (ex *Executor) endpoints(ctx context.Context) []string {
	followed := ex.Rig.FollowedEndpoints()
	if len(followed) > 0 && ex.Rig.Follows() {
		return followed
	}
	listed := ex.listedEndpoints(ctx)
	isCurrent := slices.ContainsFunc(listed, func(url string) bool { return slices.Contains(followed, url) })
	if len(followed) > 0 && !isCurrent { // a procedure runs after a script that has left the lists behind
		return followed
	}
	return listed
}

// catchUp gives the checks and the later commands the login and the members that a script has left.
func (ex *Executor) catchUp(ctx context.Context) {
	voters := ex.FollowedVoters(ctx)
	ex.FollowLogin(ctx)
	if password := ex.Rig.NewRootPassword(); password != "" {
		ex.Env["ETCDCTL_USER"], ex.Env["ETCDCTL_PASSWORD"] = rig.RootUser, password
		ex.NoteUntested("whether clients without a file in the lab have the password that a script has set for root")
	}
	ex.setVoters(voters)
}

func (ex *Executor) setVoters(voters []string) {
	k := ex.script.injector
	k.mu.Lock() // a fault that is bound to a time reads the members
	defer k.mu.Unlock()
	ex.SetMembers(voters)
}
