package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These steps set and lift the blocks of silent hosts; see view.Block. recovery/blocks.go decides who gets one.

// SetBlocks returns the steps that come before the fences, which may rely on them. If one fails, the next plan does not.
func SetBlocks(v view.View, r recovery.Return) (steps []plan.Step) {
	for _, b := range r.Blocks {
		if !recovery.CanBlockOn(v, b.Member, b.Prefix) {
			continue
		}
		content := b.UnitFile(v.SilenceSurvey.IPProgram[b.Member])
		write := host.WriteFile{Path: b.Path(), Content: content, Owner: "root", Group: "root", Mode: 0o644}
		steps = append(steps,
			writeFile(plan.StepBlockHost, "record the block of "+b.Rival, b.Member, write),
			blockUnitStep(plan.StepBlockHost, "block it after a reboot too", b, host.Enable, isEnabled),
			blockUnitStep(plan.StepBlockHost, "block etcd's ports for "+b.Rival, b, host.Start, isActive),
		)
	}
	for n := range steps {
		steps[n].HasAlternative = true
	}
	return plan.ForClient("patroni", plan.ForScope(r.Prefix, Batched(InParallel(steps)...)...)...)
}

func isEnabled(u host.Unit) bool { return u.Enabled == "enabled" }
func isActive(u host.Unit) bool  { return u.Active == "active" }

func blockUnitStep(id plan.StepID, title string, b view.Block, verb host.Verb, isDone func(host.Unit) bool) plan.Step {
	return plan.Step{
		ID:    id,
		Title: title,
		Host:  b.Member,
		Act:   plan.RestartClient{Host: b.Member, Act: host.Systemctl{Verb: verb, Unit: b.Unit()}},
		Until: func(v view.View) error {
			facts, err := view.HostFacts(v, b.Member)
			if u := facts.Units[b.Unit()]; err == nil && !isDone(u) {
				return fmt.Errorf("%s on %s is %s and %s", b.Unit(), b.Member, u.Active, u.Enabled)
			}
			return err
		},
	}
}

// LiftBlocks returns the steps that undo some blocks. A unit is disabled first, because each start of etcd would start
// it again, and its file is removed last.
func LiftBlocks(v view.View, blocks []view.Block, needs ...plan.Safeguard) (steps []plan.Step) {
	for _, b := range blocks {
		disable := blockUnitStep(plan.StepUnblockHost, "keep the block from returning", b, host.Disable,
			func(u host.Unit) bool { return !isEnabled(u) })
		stop := blockUnitStep(plan.StepUnblockHost, "open etcd's ports for "+b.Rival, b, host.Stop,
			func(u host.Unit) bool { return !u.Runs() })
		steps = append(steps, WithSafeguards(disable, needs...), WithSafeguards(stop, needs...))
		if v.HostOrZero(b.Member).Facts.Units[b.Unit()].Active == "failed" {
			steps = append(steps, blockUnitStep(plan.StepUnblockHost, "forget that the block has failed", b, host.ResetFailed,
				func(u host.Unit) bool { return u.Active != "failed" }))
		}
		steps = append(steps, OnHost(plan.StepRecordPatroniStart, "remove the record of the block", b.Member,
			host.RemoveFile{Path: b.Path()}, plan.AnyOf(isNotListed(b), guard.FileGone(b.Member, b.Path()))))
	}
	return plan.ForClient("patroni", Batched(steps...)...)
}

// isNotListed holds once the file of a block is gone. No observation asks for that file then.
func isNotListed(b view.Block) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, b.Member)
		if err == nil && slices.Contains(facts.Globs[view.BlockPattern], b.Path()) {
			return fmt.Errorf("%s exists on %s", b.Path(), b.Member)
		}
		return err
	}
}

// LiftBlocksOnceProtected returns the steps that undo the blocks of a repair once its scope has a pause or a leader.
// A member's host that fails then holds nothing up: the run's last lines name what is left.
func LiftBlocksOnceProtected(v view.View, r recovery.Return) []plan.Step {
	steps := LiftBlocks(v, r.Blocks, isProtected(r.Scope))
	for n, s := range steps {
		steps[n].IfItFails = "a silent host stays blocked on " + s.Host
		steps[n].Until = func(v view.View) error {
			if !recovery.AcceptsWrites(v) { // before the repair, there is no block yet
				return errors.New("etcd accepts no writes")
			}
			return s.Until(v)
		}
	}
	return steps
}

// blocksLeft returns a problem for each silent host that is blocked for a scope.
func blocksLeft(v view.View) (all []PostgresProblem) {
	blocks := view.Blocks(v)
	for len(blocks) > 0 {
		first := blocks[0]
		var members []string
		blocks = slices.DeleteFunc(blocks, func(b view.Block) bool {
			isAlike := b.Prefix == first.Prefix && b.Rival == first.Rival
			if isAlike {
				members = append(members, b.Member)
			}
			return isAlike
		})
		scope := recovery.PresentScope(v, first.Prefix)
		all = append(all, PostgresProblem{
			Cluster: scope.Cluster(v),
			Host:    first.Rival,
			Text: fmt.Sprintf("%s has fenced the instance of %s on %s at the members: that host cannot reach etcd on %s",
				first.By, scope.Name(), first.Rival, strings.Join(members, " and ")),
			Remedy: []advice.Command{advice.Run(advice.TargetStartCluster)},
		})
	}
	return all
}
