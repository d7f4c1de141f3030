package auth

import (
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// planPasswordRollback returns the plan that follows a change of password after which a Patroni has not reached etcd.
// That Patroni takes its login from a place that we do not know. The View has the former password as the wanted one.
//
// The temporary user stays, because the vip-managers may log in as it. FullPlan adds the end of the pause.
func planPasswordRollback(v view.View) plan.Plan {
	pl := plan.Plan{Needs: []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster()}}
	users := slices.Sorted(maps.Keys(v.FormerPasswords))
	for _, user := range users {
		back := step.LoginSwitch{Clients: plan.AccountOf(v, user).Clients, User: user}
		restore := authChange(plan.StepChangePassword, plan.ChangePassword{User: user}, step.HasWantedPassword(user))
		restore.Title = "give " + user + " its former password"
		restore.Needs = pl.Needs
		procedure.AddStages(&pl, procedure.Stage("put the password of "+user+" back", append([]plan.Step{restore}, back.ForLockedOutPatronis(v)...)...))
	}
	failure := fmt.Errorf("a Patroni did not reach etcd with the login in its file, so %s has its former password again. "+
		"Remove the login from that Patroni's environment and from its other files, and restart it. "+
		"A temporary user remains until you then run:%s", users[0], plan.CommandLine(v, advice.Run(advice.TargetEnableAuth)))
	procedure.AddStages(&pl, procedure.Stage("end the change", plan.Step{
		ID:    plan.StepWaitClientsLogIn,
		Title: "fail, because the password could not be changed",
		Until: func(view.View) error { return plan.FinalError{Err: failure} },
	}))
	return pl
}

// rollingBack marks the checks of PostgreSQL among some steps: if one fails, a user's password is put back.
func rollingBack(user string, steps []plan.Step) []plan.Step {
	for i, s := range steps {
		if s.ID == plan.StepCheckPostgres {
			steps[i].RollsBackPasswordOf = user
		}
	}
	return steps
}
