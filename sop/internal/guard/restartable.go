package guard

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// restartSafeguards are StartSafeguards for a plan that builds no new cluster. A running member is
// stopped only if nothing is known to keep it from starting again. It may serve its clients even if
// it does not answer the admin host.
func restartSafeguards(name string, reader func(view.View) *member.Reader) []plan.Safeguard {
	all := StartSafeguards(name, reader)
	readable := &all[len(all)-1]
	readable.Holds = plan.All(readable.Holds, func(v view.View) error {
		c, err := reader(v).Resolve()
		switch {
		case err != nil:
			return nil
		case v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active != "active": // only the others can be harmed
			return checkQuotaFits(v, name, c)
		}
		return cmp.Or(CheckListenersOpen(v, name, c), checkListenersReachable(v, name, c), CheckSettingsHarmless(v, name, c))
	})
	return all
}

// RollbackSafeguards are StartSafeguards for the files that a rollback puts back. The member has run with
// them, so only what can have changed since is checked too: the size of the database, the host's addresses
// and the peers' certificates. Whether it would answer at its present URLs is not, because those may be
// the change. A member that does not answer loses nothing by a start that fails.
func RollbackSafeguards(name string, earlier func(view.View) *member.Reader) []plan.Safeguard {
	all := StartSafeguards(name, earlier)
	readable := &all[len(all)-1]
	readable.Holds = plan.All(readable.Holds, func(v view.View) error {
		c, _ := earlier(v).Resolve() // the first condition reports the error
		var quotaErr error
		if plan.QuotaIn(c.Values) != plan.QuotaIn(view.InstallationOn(v, name).Next.Values) {
			quotaErr = checkQuotaFits(v, name, c)
		}
		if !view.ReportOn(v, name).Answers() {
			return quotaErr
		}
		return cmp.Or(quotaErr, CheckListenersOpen(v, name, c), CheckPeersAllowed(v, name, c))
	})
	return all
}

// accessSafeguards refuse before the first change if a running member lacks a prerequisite of its start, or
// the access to a file. If the plan writes files there, that may repair it, and the trial before the stop decides.
func accessSafeguards(pl plan.Plan, v view.View, name string) []plan.Safeguard {
	tried := v.RestartCheckOf(name)
	if tried.Fault != view.FaultAccess && tried.Fault != view.FaultPrerequisite {
		return nil
	}
	mayRepair := func(s plan.Step) bool {
		return providesFiles(s, v) && plan.HostOfAct(s.Act) == name && s.Until(v) != nil
	}
	if slices.ContainsFunc(pl.Steps(), mayRepair) {
		return nil
	}
	line := show.OnHost("namei -l %s %s %s", show.Conf(), show.Key(), show.DataDir())
	needed, fault := "files that the unit's user can open", "the owner or the mode"
	if tried.Fault == view.FaultPrerequisite {
		line = show.OnHost("systemctl cat %s", show.Unit())
		needed, fault = "a unit that systemd can start", "that on "+name
	}
	return []plan.Safeguard{plan.Waivable(plan.Safeguard{Name: safeguard.SettingsReadable, Show: line,
		Holds: func(view.View) error {
			return &plan.Refusal{Host: name, Found: tried.SettingsError, Needed: needed,
				Hint: advice.Say("correct " + fault + ", then run the same command again; the member is still running")}
		}})}
}

// providesFiles reports whether a step gives a host a file, a directory, a program or its unit.
func providesFiles(s plan.Step, v view.View) bool {
	if write, writes := plan.EffectOf[plan.WritesFile](s.Act, v); writes {
		return write.Role.MayAffectStart()
	}
	unit, _ := plan.EffectOf[plan.ChangesUnit](s.Act, v)
	return unit.Verb == host.Unmask || plan.HasEffect[plan.MakesDir](s.Act, v) || plan.TraitsOfAction(s.Act).InstallsPrograms
}
