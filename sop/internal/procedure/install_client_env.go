package procedure

import (
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// InstallClientEnv writes etcdctl's environment on members and infra hosts. A file that
// already lists this cluster is edited; any other is replaced. If authentication is
// enabled, each host also gets root's password.
type InstallClientEnv struct{}

// String implements Procedure.
func (p InstallClientEnv) String() string { return "clientEnv -install" }

// Plan implements Procedure.
func (p InstallClientEnv) Plan(v view.View) (plan.Plan, error) {
	if len(v.LivingVoters()) == 0 {
		return plan.Plan{}, plan.Refuse("voters-answer", "", "to diagnose the cluster: status", "no voter answers, so there are no endpoints to install")
	}
	var steps []plan.Step
	for _, name := range plan.ClientEnvHosts(v) {
		write, edit := plan.Install{Host: name, File: view.EnvFile}, plan.Refresh{Host: name, File: view.EnvFile}
		h, _ := v.Host(name)
		f := h.Facts.Files[config.EnvPath]
		if f.Exists && plan.ListsThisCluster(v, name, view.EnvFile, f.Content) {
			steps = append(steps, step.SetUpLoginIfEnabled(v, name, plan.Step{ID: plan.StepRefreshClientEnv, Title: "update etcdctl.sh", Host: name, Act: edit, Until: step.UnlessUnreachable(v, name, guard.EndpointsCurrent(edit))})...)
			continue
		}
		steps = append(steps, step.SetUpLoginIfEnabled(v, name, plan.Step{ID: plan.StepWriteClientEnv, Title: "write etcdctl.sh", Host: name, Act: write, Until: step.UnlessUnreachable(v, name, guard.FileInstalled(write))})...)
	}
	return step.UnlessDone(plan.Plan{
		Needs:    append([]plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded(), guard.InventoryAgrees()}, step.HostsReachable(plan.ClientEnvHosts(v))...),
		Warnings: step.LoginWarnings(v),
		Stages:   []plan.Stage{{Title: "install etcdctl's environment", Steps: steps}},
	}, v), nil
}
