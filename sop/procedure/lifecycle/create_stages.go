package lifecycle

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// buildStages returns the stages that turn blank hosts into a cluster that is ready for use.
func (p CreateCluster) buildStages(v view.View, data procedure.MemberData, canPause plan.Safeguard) []plan.Stage {
	id := view.ExpectedClusterID(v, data.Record.Token)
	// Fix the hosts at planning time. A host that is unreachable in a later observation must
	// not count as done.
	formed := procedure.FormedAs(id, guard.ReachableHosts(v))
	stages := slices.Concat(
		[]plan.Stage{
			installOnFounders(v, data),
			issueFounderCerts(v),
			prepareFounders(v, data.Record.Token, formed),
		},
		founderLogins(v, data),
		seedStages(v, data, canPause),
		[]plan.Stage{startFounders(v, data, id, formed)},
		[]plan.Stage{updateFounderFiles(v, data, formed)},
	)
	// Last on the members: until the ID is recorded, a rerun resumes this creation.
	last := &stages[len(stages)-1]
	last.Steps = append(last.Steps, procedure.RecordClusterID(id))
	return stages
}

func installOnFounders(v view.View, data procedure.MemberData) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.InstallEtcd(v, h)...)
		if data.IsSeeded {
			steps = append(steps, plan.ForClient("patroni", data.InstallEtcdutl(v, h, data.ExistsOn(v, h))...)...)
		}
	}
	return procedure.Stage("install etcd", step.InParallel(steps)...)
}

func issueFounderCerts(v view.View) plan.Stage {
	steps := procedure.CreateCA(v)
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.IssueCerts(v, h)...)
	}
	return procedure.Stage("issue certificates", steps...)
}

func prepareFounders(v view.View, token string, formed plan.Condition) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		write := procedure.WriteFounderConf(v, h, token, formed)
		founding := plan.FoundingSettings(v, h, token)
		steps = slices.Concat(steps,
			step.PrepareHost(v, h),
			step.ProvideSettingsFiles(v, h, founding.Values, founding.From, formed),
			step.BackUpReplacedConf(v, h, write.Until),
			step.Batched(write),
			step.UnblockStart(v, h),
			procedure.ReloadForStart(v, h),
		)
	}
	return procedure.Stage("prepare the hosts", step.InParallel(steps)...)
}

func founderLogins(v view.View, data procedure.MemberData) []plan.Stage {
	if !data.Access.IsOn() || v.RootPassword() == "" {
		return nil
	}
	return []plan.Stage{procedure.SetUpLogins(v, guard.ReachableHostNames(v))}
}

// seedStages make the members' data before they start, if it needs a seed.
func seedStages(v view.View, data procedure.MemberData, canPause plan.Safeguard) []plan.Stage {
	if !data.IsSeeded {
		return nil
	}
	stages := data.Stages(v, canPause)
	for _, s := range stages {
		plan.ForClient("patroni", s.Steps...)
	}
	return stages
}

// startFounders starts all members in parallel: with Type=notify, each start blocks until there is a
// quorum. It enables the units only after the start, so that a run abandoned earlier leaves nothing
// that starts at boot.
func startFounders(v view.View, data procedure.MemberData, id uint64, formed plan.Condition) plan.Stage {
	var starts, afterwards []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		hasRightData := dataDirEmptyOrOf(h, id)
		if data.IsSeeded {
			hasRightData = procedure.IsRestored(h, data.ExistsOn(v, h))
		}
		starts = append(starts, step.StartUnit(v, h, step.EtcdInstalled(h), hasRightData))
		afterwards = append(afterwards, step.EnableUnit(v, h), waitForMember(h, formed))
	}
	steps := step.InParallel(append(procedure.SkipIf(formed, starts...), afterwards...))
	return procedure.Stage("start all members at once", append(steps, procedure.WaitForCluster(formed))...)
}

func waitForMember(h string, formed plan.Condition) plan.Step {
	s := step.WaitUntilAnswers(h, plan.AnyOf(formed, guard.MemberComesUp(h)))
	return s.Reading(fact.OnlyUnit)
}

func updateFounderFiles(v view.View, data procedure.MemberData, formed plan.Condition) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		steps = slices.Concat(steps,
			procedure.LinkWALOfRunningMember(v, h),
			step.Batched(procedure.SetStateExisting(v, h, formed)),
			step.ReloadEditedUnit(v, h),
		)
	}
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.Batched(procedure.UpdateClientEnv(h))...)
	}
	for _, h := range v.Wanted.InfraHosts {
		if !procedure.InInventory(v, h) {
			steps = append(steps, procedure.IfReachable(v, procedure.UpdateClientEnv(h)))
		}
	}
	steps = append(step.InParallel(steps), monitoringTargetSteps(v)...)
	if data.IsSeeded {
		steps = append(steps, plan.ForClient("patroni", data.DeleteWorkFiles(v)...)...)
	}
	return procedure.Stage("update the configuration files", steps...)
}
