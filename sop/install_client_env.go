package sop

import (
	"github.com/etcdrill/etcdrill/sop/config"
)

// InstallClientEnv writes etcdctl's environment on members and infra hosts. A file that
// already lists this cluster is edited; any other is replaced. If authentication is
// enabled, each host also gets root's password.
type InstallClientEnv struct{}

// String implements Procedure.
func (p InstallClientEnv) String() string { return "clientEnv -install" }

// Plan implements Procedure.
func (p InstallClientEnv) Plan(v View) (Plan, error) {
	if len(v.LivingVoters()) == 0 {
		return Plan{}, refuse("voters-answer", "", "to diagnose the cluster: status", "no voter answers, so there are no endpoints to install")
	}
	var steps []Step
	for _, name := range v.envHosts() {
		write, edit := Install{Host: name, File: EnvFile}, Refresh{Host: name, File: EnvFile}
		h, _ := v.Host(name)
		f := h.Facts.Files[config.EnvPath]
		if f.Exists && v.meets(name, EnvFile, f.Content) {
			steps = append(steps, loginIfEnabled(v, name, Step{ID: StepRefreshClientEnv, Title: "update etcdctl.sh", Host: name, Act: edit, Until: owed(v, name, isFresh(edit))})...)
			continue
		}
		steps = append(steps, loginIfEnabled(v, name, Step{ID: StepWriteClientEnv, Title: "write etcdctl.sh", Host: name, Act: write, Until: owed(v, name, inPlace(write))})...)
	}
	return Plan{
		Needs:    append([]Safeguard{inventorySound(), mayAdminister(), quorate(), oneCluster(), sameCluster(), inventoryAgrees()}, hostsReachable(v.envHosts())...),
		Warnings: v.loginWarnings(),
		Stages:   []Stage{{"install etcdctl's environment", steps}},
	}.ifOpen(v), nil
}
