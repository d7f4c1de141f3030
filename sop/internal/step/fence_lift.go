package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// lift returns the steps that undo the fences of some instances, unless those are excluded by then. All tags are
// removed first, so that their Patronis reload at the same time. A record is removed last, so a failure leaves it.
func (s pausedScope) lift(v view.View, fenced []recovery.Instance, needs ...plan.Safeguard) []plan.Step {
	var untags, afterTags, afterStops []plan.Step
	for _, i := range fenced {
		if i.IsExcluded() {
			continue
		}
		switch {
		case i.Fence.Tagged:
			untags = append(untags, unlessExcluded(i, untagPatroni(i, needs))...)
		case i.CheckTagIsGone() != nil: // Patroni has missed the signal of an earlier run
			again, loaded := untagPatroni(i, needs), s.awaitUntagged(v, i)
			again.Until, again.Longer = loaded.Until, loaded.Longer
			untags = append(untags, unlessExcluded(i, again)...)
		}
		finish := removeRecords(v, i)
		if i.Fence.Stopped {
			afterStops = append(afterStops, unlessExcluded(i, slices.Concat(undoStop(v, i, needs), finish)...)...)
		} else {
			steps := slices.Concat(startAfterSignal(v, i, needs), []plan.Step{s.awaitUntagged(v, i)}, finish)
			afterTags = append(afterTags, unlessExcluded(i, steps...)...)
		}
	}
	return slices.Concat(untags, afterTags, afterStops)
}

// unlessExcluded also keeps the steps from counting as done before the repair, when there is no fence yet.
func unlessExcluded(i recovery.Instance, steps ...plan.Step) []plan.Step {
	isExcluded := whenRead(i, func(now recovery.Instance, _ view.View) error {
		if !now.IsExcluded() {
			return errors.New("it is not excluded")
		}
		return nil
	})
	for n, s := range steps {
		steps[n].Until = func(v view.View) error {
			switch {
			case !recovery.AcceptsWrites(v):
				return errors.New("etcd accepts no writes")
			case isExcluded(v) == nil:
				return nil
			}
			return s.Until(v)
		}
	}
	return steps
}

func untagPatroni(i recovery.Instance, needs []plan.Safeguard) plan.Step {
	return plan.Step{
		ID:    plan.StepUntagPatroni,
		Title: "lift the fence of " + i.Name,
		Host:  i.Host,
		Needs: append(slices.Clip(needs), survivesSignal(i)),
		Act:   plan.TagPatroni{Host: i.Host, File: i.Config.Path, By: i.Fence.By, Remove: true},
		Until: whenRead(i, func(now recovery.Instance, _ view.View) error {
			if now.Fence.Tagged {
				return fmt.Errorf("%s is fenced with the tag nofailover", now)
			}
			return nil
		}),
	}
}

func (s pausedScope) awaitUntagged(v view.View, i recovery.Instance) plan.Step {
	return plan.Step{
		ID:     plan.StepWaitPatroni,
		Title:  "wait until Patroni has loaded its tags",
		Host:   i.Host,
		Until:  whenRead(i, func(now recovery.Instance, _ view.View) error { return now.CheckTagIsGone() }),
		Longer: s.Timing(v).ReadTime(),
	}
}

// startAfterSignal starts a tagged Patroni that the signal may have ended. systemd counts that as a clean exit.
func startAfterSignal(v view.View, i recovery.Instance, needs []plan.Safeguard) []plan.Step {
	if len(i.Fence.Units) == 0 || recovery.IsLeftAlone(v, i) || i.IsRetired() {
		return nil
	}
	start := startAgain(i, i.Config.Unit)
	start.Title = "start Patroni if the reload has ended it"
	return []plan.Step{WithSafeguards(start, append(slices.Clip(needs), rewindsNoRows(i))...)}
}

func undoStop(v view.View, i recovery.Instance, needs []plan.Safeguard) []plan.Step {
	needs = append(slices.Clip(needs), rewindsNoRows(i))
	file := view.StartBlockPath(i.Config.Unit)
	var steps []plan.Step
	if fence := i.Fence; fence.Excluded { // first, because the new copy cannot be distinguished from the old one later
		fence.Excluded = false
		fence.EarlierCopies = nil
		fence.Tagged = false
		steps = append(steps, writeFile(plan.StepRecordPatroniStart, "end the exclusion", i.Host, plan.FenceRecord(i.Config.Unit, fence)))
	}
	steps = append(steps,
		WithSafeguards(RemoveFile(plan.StepRecordPatroniStart, i.Host, file, "allow Patroni to start"), needs...),
		loadUnitOfPatroni(i, func(u host.Unit) bool { return !slices.Contains(u.DropIns, file) }),
	)
	if recovery.IsLeftAlone(v, i) {
		return steps
	}
	for _, unit := range i.Fence.Units {
		steps = append(steps, WithSafeguards(startAgain(i, unit), needs...))
	}
	return steps
}

// startAgain starts the unit of a Patroni, or one that depends on it.
func startAgain(i recovery.Instance, unit string) plan.Step {
	name := unit
	if unit == i.Config.Unit {
		name = "Patroni"
	}
	return plan.Step{
		ID:    plan.StepStartPatroni,
		Title: "start " + name + " again",
		Host:  i.Host,
		Act:   clientUnitAction(i.Host, unit, host.Start),
		Until: func(v view.View) error {
			if u := v.HostOrZero(i.Host).Facts.Units[unit]; !u.Runs() || u.Active == "deactivating" {
				return fmt.Errorf("%s on %s is stopped; to go on without it, add %s", name, i.Host, waiverOfFence(i))
			}
			return nil
		},
		Patience: plan.Starting,
	}
}

func removeRecords(v view.View, i recovery.Instance) (steps []plan.Step) {
	const title = "remove the record of the fence"
	if ofStop := view.PatroniStopRecordPath(i.Config.Unit); v.HostOrZero(i.Host).Facts.Files[ofStop].Exists {
		steps = append(steps, RemoveFile(plan.StepRecordPatroniStart, i.Host, ofStop, title))
	}
	remove := RemoveFile(plan.StepRecordPatroniStart, i.Host, view.FenceRecordPath(i.Config.Unit), title)
	remove.Until = plan.AnyOf(remove.Until, whenRead(i, func(now recovery.Instance, _ view.View) error {
		if !now.HasUnmarkedTag() { // only the record keeps such a tag from being forgotten
			return fmt.Errorf("%s has the record of a fence", now)
		}
		return nil
	}))
	return append(steps, remove)
}

// isProtected requires that the Patronis of a scope find a pause or a leader.
func isProtected(s recovery.Scope) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.PostgresLeader,
		Show:      show.Call(advice.StatusAsRoot()),
		WaitsUpTo: plan.Starting,
		Holds: func(v view.View) error {
			if err := recovery.CheckIsProtected(v, s.Prefix); err != nil {
				return &plan.Refusal{
					Found:  fmt.Sprintf("an instance of %s could be promoted without the last rows: %v", s.Name(), err),
					Needed: "a pause, or a primary that holds the leader key",
					Hint:   advice.Say("run the same command again"),
				}
			}
			return nil
		},
	}
}

// rewindsNoRows refuses to start a Patroni beside a primary that lacks rows of its instance. Even a paused Patroni may
// rewind that instance.
func rewindsNoRows(planned recovery.Instance) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: whenRead(planned, func(i recovery.Instance, v view.View) error {
			warning := recovery.RewindWarning(v, i)
			if warning == "" {
				return nil
			}
			return plan.RefusalList{&plan.Refusal{
				Host:   i.Host,
				Found:  warning,
				Needed: "a primary that has all rows of that instance",
				Hint: advice.Say("save its rows: %s", recovery.SaveData(i)).
					Add(". To give them up, add -waive=" + safeguard.OnHost(safeguard.PostgresLeader, i.Host)),
			}}
		}),
	})
}
