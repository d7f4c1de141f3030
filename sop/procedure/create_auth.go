package procedure

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inheritsAuth reports whether the former cluster had authentication on, and the user has not turned it off.
func (p CreateCluster) inheritsAuth(v view.View, rebuild bool) bool {
	if p.NoAuth {
		return false
	}
	if on, known := v.AuthEnabled(); known && rebuild && !health.CreateUnfinished(v) {
		return on
	}
	if v.Admin.RecordedLostAuth != nil {
		return true
	}
	return (rebuild || isLostCluster(v)) && step.AuthToBeLost(v) != nil
}

// unrecordedAuth returns the authentication that a rebuild still has to enable, if another admin host began it.
func (p CreateCluster) unrecordedAuth(v view.View) *view.LostAuth {
	token, _ := health.UnfinishedCreateToken(v)
	beganHere := token == p.Token || len(p.interrupted) > 0 || v.Admin.UnfinishedRun.Procedure != ""
	if p.NoAuth || beganHere || v.Admin.RecordedLostAuth != nil {
		return nil
	}
	return step.AuthOfUnrecordedRebuild(v)
}

// isLostCluster reports whether a cluster is recorded, and no host has anything of it to take down.
func isLostCluster(v view.View) bool {
	return v.Admin.ClusterID != 0 && len(guard.HostsWithEtcd(v)) == 0
}

// rootPasswordForCreate is rootPasswordGiven, which also says how to do without authentication.
func rootPasswordForCreate() plan.Safeguard {
	return rewordRefusal(rootPasswordGiven(), func(v view.View, r *plan.Refusal) {
		r.Hint = advice.Say(guard.CredentialsHint(v) + "; for a cluster without authentication, use -auth=false")
	})
}

// authStages enable authentication in a new cluster, once formed holds. getsUsers is set if the
// cluster replaces one that Patroni has used.
func (p CreateCluster) authStages(v view.View, formed plan.Condition, getsUsers bool) []plan.Stage {
	if !p.Auth {
		return nil
	}
	needs := []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), rootPasswordGiven()}
	steps := createRootSteps(needs)
	if getsUsers {
		steps = append(steps, addClientUsers(clientUsers(v), needs)...)
	}
	steps = append(steps, enableAuthStep(needs), waitForLogins("wait until root can log in", ownLoginAccepted))
	for i := range steps { // not what a cluster that is being replaced says
		steps[i].Until = plan.All(formed, steps[i].Until)
	}
	return []plan.Stage{setUpLogins(v, guard.ReachableHostNames(v)), stage("enable authentication", steps...)}
}

// authSafeguards are the safeguards of -auth. An empty cluster has no clients to lock out, but
// one whose creation was interrupted may have been put to use since.
func (p CreateCluster) authSafeguards(v view.View, rebuild bool) []plan.Safeguard {
	if !p.Auth {
		return nil
	}
	needs := []plan.Safeguard{rootPasswordForCreate()}
	inUse := slices.ContainsFunc(v.Looks, func(l view.Look) bool {
		return l.Dependents != nil &&
			l.Dependents.Keys > 0
	})
	if seed := v.Admin.LastSeed; seed != nil && view.ExpectedClusterID(v, seed.Token) == v.ClusterID() {
		inUse = false // those are Patroni's keys, and it is paused until it has its user
	}
	if on, _ := v.AuthEnabled(); inUse && !on && !rebuild {
		needs = append(needs, clientsHaveCredentials(), clientsLoadedCredentials())
	}
	return needs
}

// authWarnings name the clients that cannot log in to the new cluster.
func (p CreateCluster) authWarnings(v view.View, getsUsers bool) []advice.Note {
	if !p.Auth {
		return nil
	}
	warnings := step.PasswordWarnings(v, guard.ReachableHostNames(v))
	for _, c := range plan.ClientLogins(v) {
		switch {
		case mayLogInAsRoot(v, c), getsUsers && hasOwnUser(c):
		case c.User == "" || c.User == view.RootName:
			warnings = append(warnings, advice.NoteOn(c.Host, "%s on %s has no valid user and password, "+
				"so that client is locked out until it gets them", c.Path, c.Host))
		default:
			warnings = append(warnings, advice.NoteOn(c.Host, "%s on %s logs in as %s, "+
				"and is locked out until that user is created%s", c.Path, c.Host, c.User,
				v.OnPigstySite(" (with Pigsty: ./pgsql.yml -t pg_etcd)")))
		}
	}
	return warnings
}

// authChangeWarnings says what createCluster is about to do to authentication, if that is
// worth a warning.
func (p CreateCluster) authChangeWarnings(v view.View, rebuild bool) []advice.Note {
	lost := v.Admin.RecordedLostAuth
	if rebuild {
		lost = cmp.Or(step.AuthToBeLost(v), lost)
	} else if on, _ := v.AuthEnabled(); on {
		return nil
	}
	why := step.WhyAuthIsExpected(v, lost)
	switch {
	case !p.Auth && why != "":
		return advice.NewNotes("authentication is off in the new cluster, although " + why + ". To enable it, add -auth")
	case p.Auth && lost != nil:
		return lostUsersWarning(v, lost)
	}
	return nil
}

// lostUsersWarning names the users that a rebuild does not create again.
func lostUsersWarning(v view.View, lost *view.LostAuth) []advice.Note {
	const kept = "authentication stays on, but only root and the users of known clients are created again"
	if len(lost.Users) == 0 {
		return advice.NewNotes(kept)
	}
	others := slices.DeleteFunc(slices.Clone(lost.Users), func(user string) bool {
		logsInAs := func(c plan.ClientCredentials) bool { return c.User == user && hasOwnUser(c) }
		return user == view.RootName || slices.ContainsFunc(plan.ClientLogins(v), logsInAs)
	})
	if len(others) == 0 {
		return nil
	}
	return advice.NewNotes(kept + "; " + step.DescribeLostAuth(&view.LostAuth{Users: others}, v))
}
