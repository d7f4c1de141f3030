package rules

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/system/unitsyntax"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// systemd passes a stop or a restart of etcd on to the units that depend on it. No action may take
// Patroni, PostgreSQL or vip-manager down in that way, or leave any other service stopped.

// removesEtcdUnit reports whether an action keeps etcd's unit from starting again.
func removesEtcdUnit(v view.View, a plan.Act) bool {
	if removal, removes := plan.EffectOf[plan.RemovesFile](a, v); removes {
		layout := v.LayoutOn(removal.Host)
		return removal.Path == layout.UnitPath() || removal.Path == layout.Conf
	}
	unit, _ := plan.EffectOf[plan.ChangesUnit](a, v)
	return unit.IsEtcd && unit.Verb == host.Mask
}

// endsProcess reports whether etcd exits because of an action. A removed member exits by itself.
func endsProcess(v view.View, a plan.Act) bool {
	return plan.StopsOrRestartsEtcd(v, a) || plan.KindOf(a) == plan.ActRemoveMember
}

// A unitEffect is what some actions do to the units that depend on etcd on one host.
type unitEffect struct {
	host         string
	stops        bool // at least for a restart
	blocksStarts bool
	// cutsOff is set if a healthy member stops, and systemd does not start those units with it again.
	cutsOff bool
}

// unitEffects leaves out the hosts on which nothing depends on etcd.
func unitEffects(pl plan.Plan, v view.View, acts ...plan.Act) (all []unitEffect) {
	for _, a := range acts {
		name := plan.HostOfAct(a)
		stops := endsProcess(v, a)
		blocksStarts := removesEtcdUnit(v, a) && !slices.Contains(EffectsOf(pl).Started, name)
		if !stops && !blocksStarts {
			continue
		}
		if len(guard.DependenciesOn(v, name)) == 0 {
			continue
		}
		i := slices.IndexFunc(all, func(u unitEffect) bool { return u.host == name })
		if i < 0 {
			i = len(all)
			all = append(all, unitEffect{host: name})
		}
		all[i].stops = all[i].stops || stops
		all[i].blocksStarts = all[i].blocksStarts || blocksStarts
		isStop := plan.KindOf(a) == plan.ActStopEtcd || plan.KindOf(a) == plan.ActRemoveMember
		all[i].cutsOff = all[i].cutsOff || (isStop && isHealthyVoter(v, name))
	}
	return all
}

// describe says what happens to some units of a dependency. It returns "" if they are not affected.
func (u unitEffect) describe(d guard.Dependency, selects func(guard.DependentUnit) bool) string {
	stopped := d.Names(func(unit guard.DependentUnit) bool { return selects(unit) && unit.Runs })
	blocked := d.Names(func(unit guard.DependentUnit) bool {
		needsEtcd := unitsyntax.BlocksStart(d.Directive) && unitsyntax.BlocksStart(unit.Directive)
		isInUse := unit.Runs || unit.Enabled
		return selects(unit) && needsEtcd && isInUse
	})
	var effects []string
	if u.stops && len(stopped) > 0 {
		effects = append(effects, "systemd stops "+strings.Join(stopped, ", ")+" together with etcd")
	}
	if u.blocksStarts && len(blocked) > 0 {
		effects = append(effects, strings.Join(blocked, ", ")+" cannot start once etcd is gone from that host")
	}
	if len(effects) == 0 {
		return ""
	}
	return d.String() + ", so " + strings.Join(effects, ", and ")
}

// isProtected reports whether harm to a unit is refused. An outage has to be repaired, or was asked for,
// so only a running primary counts then.
func (u unitEffect) isProtected(pl plan.Plan, v view.View, unit guard.DependentUnit) bool {
	switch {
	case IsOutage(pl, v):
		return unit.Role == guard.RunsDatabase && unit.Runs && primaryMayNeed(pl, v, u.host, unit.Name)
	case unit.Role == guard.RunsOther:
		return u.cutsOff && unit.Runs && path.Ext(unit.Name) == ".service"
	}
	return true
}

// primaryMayNeed reports whether a running primary may stop with a unit, while etcd is away. A
// primary that is not paused may be in failsafe mode, in which it needs the Patroni of every replica.
func primaryMayNeed(pl plan.Plan, v view.View, name, unit string) bool {
	h := v.HostOrZero(name)
	if h.PatroniClient().RunsIn(h.Facts) != unit {
		return true // its role is not known
	}
	pg, _ := v.Wanted.PostgresOn(name)
	cluster := health.PostgresState(v, pg.Cluster)
	_, answers := cluster.Reports[name]
	switch {
	case cluster.States[name].Leads():
		return true
	case cluster.States[cluster.Leader].Leads():
		pauses := func(s plan.Step) bool { return plan.KindOf(s.Act) == plan.ActPausePatroni }
		return !cluster.Reports[cluster.Leader].Paused && !slices.ContainsFunc(pl.Steps(), pauses)
	}
	return !answers
}

// DependentsSurvive has one refusal for each host, and each has the edits for all of them.
func DependentsSurvive(pl plan.Plan, acts ...plan.Act) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.DependentUnits, func(v view.View) error {
		var harmful []guard.Dependency
		var found []string
		for _, effect := range unitEffects(pl, v, acts...) {
			counts := func(u guard.DependentUnit) bool { return effect.isProtected(pl, v, u) }
			for _, d := range guard.DependenciesOn(v, effect.host) {
				if harm := effect.describe(d, counts); harm != "" {
					harmful = append(harmful, d)
					found = append(found, harm)
				}
			}
		}
		var refusals plan.RefusalList
		for i, d := range harmful {
			refusals = append(refusals, &plan.Refusal{
				Host:   d.Host,
				Found:  found[i],
				Needed: "services that run without the etcd on their own host",
				Hint:   guard.FixDependencies(harmful),
			})
		}
		return refusals.OrElse(nil)
	}))
}

// withDependentUnits checks all actions of a plan before the first, and names the units that are not protected.
func withDependentUnits(pl plan.Plan, v view.View) plan.Plan {
	var acts []plan.Act
	for _, s := range pl.PendingSteps(v) {
		acts = append(acts, s.Act)
	}
	if need := DependentsSurvive(pl, acts...); need.Holds(v) != nil {
		pl.Needs = append(slices.Clip(pl.Needs), need)
	}
	for _, a := range acts {
		if endsProcess(v, a) {
			plan.Warn(&pl, v, guard.UnknownDependencies(v, plan.HostOfAct(a))...)
		}
	}
	for _, effect := range unitEffects(pl, v, acts...) {
		isOnlyNamed := func(u guard.DependentUnit) bool {
			return path.Ext(u.Name) != ".target" && !effect.isProtected(pl, v, u)
		}
		for _, d := range guard.DependenciesOn(v, effect.host) {
			if harm := effect.describe(d, isOnlyNamed); harm != "" {
				plan.Warn(&pl, v, advice.Note{Host: d.Host, Details: harm})
				plan.WarnOfFollowUp(&pl, v, advice.NoteOn(d.Host, "check %s on %s: a start of etcd does not bring back "+
					"what has stopped with it", strings.Join(d.Names(isOnlyNamed), ", "), d.Host))
			}
		}
	}
	return pl
}
