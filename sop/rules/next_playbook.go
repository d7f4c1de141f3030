package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A change has to survive the next run of the installer or the package manager. Where a plan cannot see to
// that, it names the danger, and so does the end of the run.

// withSharedCerts has the members' certificates name the new members before the first of those is added.
func withSharedCerts(pl plan.Plan, v view.View) plan.Plan {
	hosts := hostsAfter(pl, v)
	if len(hosts) == 0 {
		return pl
	}
	first := hosts[0]
	at := slices.IndexFunc(pl.Stages, addsLearner)
	naming := plan.Stage{Title: "name the new members in the certificates"}
	for _, m := range v.Members {
		if at >= 0 && v.Alive(m) {
			naming.Steps = append(naming.Steps, step.NameNewMembersIn(v, v.HostOf(m))...)
		}
	}
	if len(naming.Steps) > 0 {
		pl.Stages = slices.Concat(pl.Stages[:at], []plan.Stage{naming}, pl.Stages[at:])
	}
	isRenewed := slices.ContainsFunc(naming.Steps, func(s plan.Step) bool { return s.Host == first && s.Act != nil })
	becomesFirst := first != v.Wanted.Hosts[0].Name
	if !isRenewed && (at >= 0 || becomesFirst) {
		pl = withDangers(pl, v, view.CertWithoutNames(v, first, step.UnnamedMembers(v, first, hosts)))
	}
	if becomesFirst {
		pl = withDangers(pl, v, view.MissingCAKey(v, first))
	}
	return pl
}

func addsLearner(s plan.Stage) bool {
	return slices.ContainsFunc(s.Steps, func(s plan.Step) bool { return s.ID == plan.StepAddLearner })
}

// hostsAfter returns the hosts of the inventory's group once a plan is done, in its order.
func hostsAfter(pl plan.Plan, v view.View) []string {
	if len(v.Wanted.Hosts) == 0 {
		return nil
	}
	return pl.FinalState(v).Inventory
}

// withBinaryWarnings names what would take back the versions of etcd that a plan installs.
func withBinaryWarnings(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	var version string
	var dangers []view.UndoneValue
	if target := plan.TraitsOf(p).TargetVersion; target != "" && !pl.Empty() {
		version = target
		dangers = view.UnpinnedVersion(v, version)
	} else if v.Admin.Binary != nil {
		version = v.Admin.Binary.Version
	}
	for _, s := range pl.Steps() {
		program, _ := plan.EffectOf[plan.InstallsProgram](s.Act, v)
		installs := s.ID == plan.StepInstallRelease || s.ID == plan.StepInstallEtcd && s.Until(v) != nil
		if installs && program.Package == "" {
			dangers = append(dangers, view.UndoneBinary(v, s.Host, version)...)
		}
	}
	return withDangers(pl, v, dangers)
}

func withDangers(pl plan.Plan, v view.View, dangers []view.UndoneValue) plan.Plan {
	for _, d := range dangers {
		plan.WarnOfFollowUp(&pl, v, d.Note())
	}
	return pl
}
