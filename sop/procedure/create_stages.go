package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// buildStages returns the stages that turn blank hosts into a cluster that is ready for use.
func (p CreateCluster) buildStages(v view.View, data memberData, canPause plan.Safeguard) []plan.Stage {
	id := view.ExpectedClusterID(v, data.record.Token)
	// Fix the hosts at planning time. A host that is unreachable in a later observation must
	// not count as done.
	formed := formedAs(id, guard.ReachableHosts(v))
	stages := slices.Concat(
		[]plan.Stage{
			installOnFounders(v, data),
			issueFounderCerts(v),
			prepareFounders(v, data.record.Token, formed),
		},
		founderLogins(v, data),
		seedStages(v, data, canPause),
		[]plan.Stage{startFounders(v, data, id, formed)},
		[]plan.Stage{updateFounderFiles(v, data, formed)},
	)
	// Last on the members: until the ID is recorded, a rerun resumes this creation.
	last := &stages[len(stages)-1]
	last.Steps = append(last.Steps, recordClusterID(id))
	return stages
}

func installOnFounders(v view.View, data memberData) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.InstallEtcd(v, h)...)
		if data.isSeeded {
			steps = append(steps, plan.ForClient("patroni", data.installEtcdutl(v, h, data.existsOn(v, h))...)...)
		}
	}
	return stage("install etcd", step.InParallel(steps)...)
}

func issueFounderCerts(v view.View) plan.Stage {
	steps := createCA(v)
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.IssueCerts(v, h)...)
	}
	return stage("issue certificates", steps...)
}

func prepareFounders(v view.View, token string, formed plan.Condition) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		write := writeFounderConf(v, h, token, formed)
		founding := plan.FoundingSettings(v, h, token)
		steps = slices.Concat(steps,
			step.PrepareHost(v, h),
			step.ProvideSettingsFiles(v, h, founding.Values, founding.From, formed),
			step.BackUpReplacedConf(v, h, write.Until),
			step.Batched(write),
			step.UnblockStart(v, h),
			reloadForStart(v, h),
		)
	}
	return stage("prepare the hosts", step.InParallel(steps)...)
}

func founderLogins(v view.View, data memberData) []plan.Stage {
	if !data.access.IsOn() || v.RootPassword() == "" {
		return nil
	}
	return []plan.Stage{setUpLogins(v, guard.ReachableHostNames(v))}
}

// seedStages make the members' data before they start, if it needs a seed.
func seedStages(v view.View, data memberData, canPause plan.Safeguard) []plan.Stage {
	if !data.isSeeded {
		return nil
	}
	stages := data.stages(v, canPause)
	for _, s := range stages {
		plan.ForClient("patroni", s.Steps...)
	}
	return stages
}

// startFounders starts all members in parallel: with Type=notify, each start blocks until there is a
// quorum. It enables the units only after the start, so that a run abandoned earlier leaves nothing
// that starts at boot.
func startFounders(v view.View, data memberData, id uint64, formed plan.Condition) plan.Stage {
	var starts, afterwards []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		hasRightData := dataDirEmptyOrOf(h, id)
		if data.isSeeded {
			hasRightData = isRestored(h, data.existsOn(v, h))
		}
		starts = append(starts, step.StartUnit(v, h, step.EtcdInstalled(h), hasRightData))
		afterwards = append(afterwards, step.EnableUnit(v, h), waitForMember(h, formed))
	}
	steps := step.InParallel(append(skipIf(formed, starts...), afterwards...))
	return stage("start all members at once", append(steps, waitForCluster(formed))...)
}

func waitForMember(h string, formed plan.Condition) plan.Step {
	s := step.WaitUntilAnswers(h, plan.AnyOf(formed, guard.MemberComesUp(h)))
	return s.Reading(fact.OnlyUnit)
}

func updateFounderFiles(v view.View, data memberData, formed plan.Condition) plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		steps = slices.Concat(steps,
			linkWALOfRunningMember(v, h),
			step.Batched(setStateExisting(v, h, formed)),
			step.ReloadEditedUnit(v, h),
		)
	}
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, step.Batched(updateClientEnv(h))...)
	}
	for _, h := range v.Wanted.InfraHosts {
		if !inInventory(v, h) {
			steps = append(steps, ifReachable(v, updateClientEnv(h)))
		}
	}
	steps = append(step.InParallel(steps), monitoringTargetSteps(v)...)
	if data.isSeeded {
		steps = append(steps, plan.ForClient("patroni", data.deleteWorkFiles(v)...)...)
	}
	return stage("update the configuration files", steps...)
}
