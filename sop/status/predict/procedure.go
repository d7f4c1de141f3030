package predict

import (
	"context"
	"io"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/target/builder"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ProcedureOf returns the procedure that a call would run on a View, if no earlier run is resumed.
// It reports false if the command is no procedure.
func ProcedureOf(call advice.Command, v view.View) (plan.Procedure, bool) {
	if call.Calls(advice.TargetClientEnv) && !call.Has(advice.FlagInstall) {
		return nil, false
	}
	parsed := command.Call{Target: string(call.Target), Args: call.Operands, Flags: call.FlagValues()}
	p, err := builder.Build(context.Background(), parsed, target.Inputs{
		Began:   v.Taken,
		Random:  strings.NewReader("any token will do"),
		Observe: func(context.Context, view.Scope) (view.View, error) { return v, nil },
		Notices: io.Discard,
	})
	return p, err == nil
}

// IsPlannable reports whether the View of any run is enough to plan a call. The other targets read files
// or hosts that such a View lacks, so Refusal checks only some of their safeguards, or none.
func IsPlannable(call advice.Command) bool {
	if call.Calls(advice.TargetClientEnv) {
		return call.Has(advice.FlagInstall)
	}
	return call.Calls(
		advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetMigrate,
		advice.TargetStartMember, advice.TargetStopMember, advice.TargetRepairMember,
		advice.TargetRestart, advice.TargetReloadConfig, advice.TargetUpgrade, advice.TargetRotateCerts,
		advice.TargetCompact, advice.TargetDefrag, advice.TargetAlarmDisarm,
		advice.TargetDestroyCluster, advice.TargetPurgeCluster,
	)
}

// HostsStartedBy returns the hosts on which the plan of a call starts or restarts etcd.
func HostsStartedBy(v view.View, call advice.Command) (hosts []string) {
	p, _ := ProcedureOf(call, v)
	pl, err := rules.InitialPlan(p, v)
	if err != nil {
		return nil
	}
	for _, s := range pl.Steps() {
		if s.Act != nil && plan.TraitsOfAction(s.Act).StartsEtcd {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}
