package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NeedsRoster reports whether FullPlan depends on View.Roster. While etcd accepts writes, View.LiveScopes are enough.
func NeedsRoster(p plan.Procedure, v view.View) bool {
	traits := plan.TraitsOf(p)
	switch {
	case recovery.AcceptsWrites(v), replacesKeys(traits):
		return false
	case traits.LeavesPatroniPaused:
		return true
	}
	pl, err := p.Plan(v)
	return err == nil && RepairBy(p, pl, v).LetsIn
}

// replacesKeys is true for a restore and a rebuild, which pause every scope, whether its hosts are known or not.
func replacesKeys(traits plan.ProcedureTraits) bool { return traits.Restores || traits.CreatesCluster }

// requireListedInstances refuses a repair after which an instance on an unlisted host could be promoted, or rewound.
func requireListedInstances(p plan.Procedure, pl *plan.Plan, v view.View) {
	if _, hasLiveScopes := v.LiveScopes(); (v.Roster == nil && !hasLiveScopes) || replacesKeys(plan.TraitsOf(p)) {
		return
	}
	repair := RepairBy(p, *pl, v)
	if !repair.LetsIn {
		return
	}
	keysMayHaveExpired := len(v.Alarms()) > 0 || (repair.MayEndLockout && !v.Linear)
	atRisk := slices.DeleteFunc(recovery.UnlistedScopes(v, keysMayHaveExpired), func(u recovery.Unlisted) bool {
		return u.IsPaused() || (recovery.AcceptsWrites(v) && u.HasLeaderKey())
	})
	pl.Needs = append(slices.Clip(pl.Needs), NeedAllListed(pl, v, atRisk)...)
	if v.Roster != nil && v.Roster.Problem != "" {
		Announce(pl, v, advice.Notef("Patroni's keys could not be read, so the run protects only the "+
			"PostgreSQL hosts in the inventory: %s", v.Roster.Problem))
	}
}

// NeedAllListed returns the safeguard for some unlisted scopes, if there are any. It notes those that belong to others.
func NeedAllListed(pl *plan.Plan, v view.View, scopes []recovery.Unlisted) []plan.Safeguard {
	var foreign []string
	for _, u := range scopes {
		if u.IsForeign {
			foreign = append(foreign, u.Name())
		}
	}
	if len(foreign) > 0 {
		note := advice.Notef("left to Patroni, as %s says: %s", varname.ForeignScopes, plan.JoinFirstFew(foreign))
		Announce(pl, v, note.As(advice.Information))
	}
	if len(foreign) == len(scopes) {
		return nil
	}
	return []plan.Safeguard{plan.Waivable(recovery.AllListed(v, scopes))}
}
