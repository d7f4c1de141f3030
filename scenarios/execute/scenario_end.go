package execute

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/host"
)

// recoverAndCheck removes all faults, waits for the cluster to recover, and checks its state.
func (p *scenarioRunner) recoverAndCheck(ctx context.Context, ex *Executor) error {
	if _, err := ex.waitBefore(ctx, false, quietBeforeScenario); err != nil || ctx.Err() != nil {
		return errInterrupted
	}
	if err := p.injector.end(ctx, true); err != nil {
		result.Blame(ex.Summary, ex.UnlessInterrupted(ctx, result.Infra), "%v", err)
		return nil
	}
	if err := p.startStoppedMembers(ctx, ex); err != nil {
		return err
	}
	p.settleMembers(ctx, ex)
	defer ex.ExcuseBroken(ctx)()
	ex.RunChecks(ctx, judge.FaultsRemoved)
	if ex.FailedToRecover() && !p.scope.IsFile { // only a file can expect that
		return nil
	}
	if err := p.awaitClients(ctx, ex); err != nil {
		return err
	}
	if err := p.compareFinalState(ctx, ex); err != nil {
		return err
	}
	ex.workload.awaitRecovery(ctx)
	ex.RunChecks(ctx, judge.Recovered)
	if hadLoad := ex.Load != nil || ex.History != nil; !hadLoad && len(ex.Members) > 0 {
		ex.RunChecks(ctx, judge.LoadStopped) // the members still have to agree
	}
	return nil
}

// startStoppedMembers starts the members that the command under test was meant to leave stopped, so that the
// checks cover them. If the set-up has stopped a member, the command under test has to start it.
func (p *scenarioRunner) startStoppedMembers(ctx context.Context, ex *Executor) error {
	for _, h := range scenario.HostsLeftStopped(p.mainArgs) {
		if !slices.Contains(ex.Members, h) {
			continue
		}
		start := host.Systemctl{Verb: host.Start, Unit: ex.Rig.UnitOn(h), NoBlock: true}
		if err := ex.Rig.Backend.Host(h).Do(ctx, start); err != nil {
			return fmt.Errorf("start etcd on %s again for the final checks: %w", h, err)
		}
	}
	return nil
}

// settleMembers decides which members the checks expect.
func (p *scenarioRunner) settleMembers(ctx context.Context, ex *Executor) {
	if p.scope.IsScript {
		ex.AwaitStartingMembers(ctx)
		ex.catchUp(ctx)
		if !ex.ChangeUnfinished && p.sc.StatesMembers {
			ex.ChangeUnfinished = ex.HasLearner(ctx)
		}
	}
	if p.scope.IsFile && ex.ChangeUnfinished {
		ex.AcceptVoters(ctx)
	}
	if p.scope.IsScript && p.sc.Ending.MayStop {
		// A removal that timed out may be committed after the script has ended.
		if voters, err := ex.MemberHosts(ctx, judge.OnlyVoters); err == nil {
			removed := ex.MembersWithout(voters...)
			ex.SetMembers(ex.MembersWithout(removed...))
		}
	}
}

// awaitClients lets the load write on the cluster that a script has left.
func (p *scenarioRunner) awaitClients(ctx context.Context, ex *Executor) error {
	if !p.scope.IsScript || len(ex.Members) == 0 {
		return nil
	}
	if ex.pending != nil && !ex.FailedToRecover() {
		if err := ex.awaitLoad(ctx); err != nil {
			return err
		}
	}
	_ = ex.adoptLoad() // cluster-recovers says why the clients did not start
	ex.AwaitClients(ctx)
	return nil
}

// compareFinalState keeps what a run of a kill sweep has left, and compares it with the uninterrupted run.
func (p *scenarioRunner) compareFinalState(ctx context.Context, ex *Executor) (err error) {
	wanted := p.sc.FinalState
	if p.sc.Sweep == nil && wanted == nil {
		return nil
	}
	p.remains, err = ex.Rig.Remains(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	if lines := rig.DiffRemains(wanted, p.remains); wanted != nil && len(lines) > 0 {
		some := strings.Join(lines[:min(len(lines), 8)], "; ")
		result.Blame(ex.Summary, result.Violation, "the final state differs from that of an uninterrupted run: %s", some)
	}
	return nil
}

// finish judges the faults, and makes the checks that disturb the cluster.
func (p *scenarioRunner) finish(ctx context.Context, ex *Executor) {
	if p.injector == nil || p.skipped {
		return
	}
	if err := p.injector.end(ctx, true); err != nil {
		result.Blame(ex.Summary, ex.UnlessInterrupted(ctx, result.Infra), "%v", err)
	}
	if v, why := p.injector.verdictOnFaults(); v != result.Pass {
		result.Blame(ex.Summary, v, "%s", why)
	}
	if !ex.MainBegan.IsZero() {
		ex.RunChecks(ctx, judge.Measured)
	}
	result.RequireViolations(ex.Summary)
	ex.CheckJobs()
	ex.Summary.Invariants = p.injector.invariantUse()
	_ = p.injector.Close()
}
