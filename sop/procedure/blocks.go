package procedure

import (
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SilentRivals returns the names and addresses of each silent host that FullPlan may block; see view.SilenceSurvey.
func SilentRivals(p plan.Procedure, v view.View) map[string][]string {
	isSilent := func(h view.HostView) bool { return !h.Reachable() }
	if !v.ReadsPostgresData || recovery.AcceptsWrites(v) || !slices.ContainsFunc(v.Hosts, isSilent) {
		return nil
	}
	aliases := map[string][]string{}
	for _, r := range returnsOf(p, v) {
		maps.Copy(aliases, r.AliasesOfSilentRivals(v))
	}
	return aliases
}

// A pauser is a procedure whose goal is the pause itself, as that of pausePatroni.
type pauser interface {
	plan.Procedure
	Returns(v view.View) ([]recovery.Return, error)
}

// returnsOf has none for a procedure that is refused.
func returnsOf(p plan.Procedure, v view.View) []recovery.Return {
	if pause, choosesItself := plan.ProcedureAs[pauser](p); choosesItself {
		returns, _ := pause.Returns(v)
		return returns
	}
	pl, err := p.Plan(v)
	if err != nil || replacesKeys(plan.TraitsOf(p)) {
		return nil
	}
	return recovery.Returns(v, RepairBy(p, pl, v))
}

// FenceStages returns what comes before a repair, in an order that leaves no instance exposed: a fence may rely on the
// block of a rival, and a block is lifted only after the fence or the pause that takes its place.
func FenceStages(v view.View, returns []recovery.Return, target string) []plan.Stage {
	var blocks, fences, unblocks []plan.Step
	for _, r := range returns {
		blocks = append(blocks, step.SetBlocks(v, r)...)
		fences = append(fences, step.BeforeRepair(v, r, target)...)
		unblocks = append(unblocks, plan.ForScope(r.Prefix, step.InParallel(step.LiftBlocks(v, r.Unblock))...)...)
	}
	return slices.Concat(
		precautionStage("keep the silent hosts from etcd", blocks),
		precautionStage("keep Patroni from promoting a replica", fences),
		precautionStage("let the blocked hosts reach etcd", unblocks),
	)
}

// handleEarlierBlocks keeps a block from outlasting the members that it was set for. No run would find it on a host that
// has left, and it would cut off a new member at the silent host's address.
func handleEarlierBlocks(p plan.Procedure, pl *plan.Plan, v view.View) {
	blocks := view.Blocks(v)
	if len(blocks) == 0 || pl.Empty() {
		return
	}
	creates := func(s plan.Step) bool { return plan.TraitsOfAction(s.Act).CreatesCluster }
	starts := func(s plan.Step) bool { return plan.TraitsOfAction(s.Act).StartsEtcd }
	changesMembers := func(s plan.Step) bool {
		kind := plan.KindOf(s.Act)
		return kind == plan.ActAddLearner || kind == plan.ActRemoveMember
	}
	lift := Stage("let the blocked hosts reach etcd", step.InParallel(step.LiftBlocks(v, blocks))...)
	firstStart := slices.IndexFunc(pl.Stages, func(stage plan.Stage) bool { return slices.ContainsFunc(stage.Steps, starts) })
	switch traits := plan.TraitsOf(p); {
	case firstStart >= 0 && (traits.Restores || slices.ContainsFunc(pl.Steps(), creates)):
		// The new cluster pauses every Patroni, and may need a blocked member.
		pl.Stages = slices.Insert(slices.Clone(pl.Stages), firstStart, lift)
	case traits.RemovesCluster:
		AddStages(pl, lift)
	case recovery.AcceptsWrites(v) && slices.ContainsFunc(pl.PendingSteps(v), changesMembers):
		pl.Needs = append([]plan.Safeguard{noHostIsBlocked(blocks)}, pl.Needs...)
	}
}

// noHostIsBlocked refuses, because only a repair knows when a block can be lifted.
func noHostIsBlocked(blocks []view.Block) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(view.View) error {
			return &plan.Refusal{
				Found:  blocks[0].By + " still keeps these hosts from etcd: " + plan.JoinFirstFew(recovery.BlockedHosts(blocks)),
				Needed: "members that block no host",
				Hint:   advice.Say("finish that repair first, which lifts the block: %s", advice.Run(advice.TargetStartCluster)),
			}
		},
	}
}
