package auth

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InstallClientEnv writes etcdctl's environment on members and infra hosts. A file that
// already lists this cluster is edited; any other is replaced. If authentication is
// enabled, each host also gets root's password, and so does a patronictl that logs in as root.
type InstallClientEnv struct{}

// String implements Procedure.
func (p InstallClientEnv) String() string { return "clientEnv -install" }

// Plan implements Procedure.
func (p InstallClientEnv) Plan(v view.View) (plan.Plan, error) {
	if len(v.LivingVoters()) == 0 {
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.VotersAnswer,
			Found:     "no voter answers, so there are no endpoints to install",
			Hint:      procedure.StatusHint(),
		}
	}
	hosts := slices.DeleteFunc(plan.ClientEnvHosts(v), func(h string) bool { return plan.LeavesLoginFiles(v, h) })
	var steps []plan.Step
	for _, h := range hosts {
		steps = append(steps, step.SetUpLoginIfEnabled(v, h, procedure.IfReachable(v, installClientEnv(v, h)))...)
	}
	if on, _ := v.AuthEnabled(); on && v.Admin.User == view.RootName { // etcd has accepted its password
		steps = append(steps, step.UpdatePatronictls(plan.AccountOf(v, view.RootName))...)
	}
	pl := plan.Plan{
		Needs: append([]plan.Safeguard{
			guard.InventoryValid(),
			guard.CredentialsValid(),
			guard.QuorumHolds(),
			guard.OneCluster(),
			guard.ClusterIDAsRecorded(),
			guard.InventoryAgrees(),
		}, step.HostsReachable(hosts)...),
		Stages: []plan.Stage{procedure.Stage("install etcdctl's environment", steps...)},
	}
	plan.Warn(&pl, v, step.LoginWarnings(v)...)
	return step.UnlessDone(pl, v), nil
}

func installClientEnv(v view.View, h string) plan.Step {
	f := v.HostOrZero(h).Facts.Files[config.EnvPath]
	if f.Exists && plan.ListsThisCluster(v, h, view.EnvFile, f.Content) {
		return procedure.UpdateClientEnv(h)
	}
	write := plan.Install{Host: h, File: view.EnvFile}
	return plan.Step{
		ID:    plan.StepWriteClientEnv,
		Title: "write etcdctl.sh",
		Host:  h,
		Act:   write,
		Until: guard.FileInstalled(write),
	}
}
