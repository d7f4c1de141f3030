package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These steps set fences, and are the only ones that stop a Patroni. recovery/fencing.go decides who gets which.

// setFences returns the steps that come before a repair. If a tag fails, the next plan has a stop in its place.
// If a stop fails, CanFence refuses the next plan.
func setFences(v view.View, r recovery.Return, target string) (steps []plan.Step) {
	for _, i := range r.Tag {
		steps = append(steps, tagPatroni(v, r, i, target))
	}
	for _, i := range r.Stop {
		steps = append(steps, stopForRepair(v, r, withStop(v, i, target), target)...)
	}
	return plan.ForClient("patroni", InParallel(steps)...)
}

// fencesAfter returns the instances that have a fence after setFences, each with that fence.
func fencesAfter(v view.View, r recovery.Return, target string) (all []recovery.Instance) {
	for _, i := range r.Instances {
		switch {
		case isAmong(r.Tag, i):
			i.Fence.By = cmp.Or(i.Fence.By, target)
			i.Fence.Tagged = true
			if i.PatroniRuns && !i.Answers() {
				i.Fence.Units = textfmt.AppendNew(slices.Clone(i.Fence.Units), i.Config.Unit)
			}
		case isAmong(r.Stop, i):
			i = withStop(v, i, target)
		}
		if i.Fence.Exists() {
			all = append(all, i)
		}
	}
	return all
}

func isAmong(all []recovery.Instance, i recovery.Instance) bool {
	_, found := recovery.Scope{Instances: all}.Instance(i.Host, i.Config.Path)
	return found
}

func withStop(v view.View, i recovery.Instance, target string) recovery.Instance {
	i.Fence.By = cmp.Or(i.Fence.By, target)
	i.Fence.Units = UnitsStoppedWith(v, i)
	i.Fence.Stopped = true
	return i
}

// UnitsStoppedWith returns the units that the stop of a Patroni stops, or has stopped. Its own is the first, if it ran.
func UnitsStoppedWith(v view.View, i recovery.Instance) []string {
	units := slices.Clone(i.Fence.Units)
	if i.PatroniIsOff() {
		return units
	}
	units = textfmt.AppendNew(units, i.Config.Unit)
	for _, dependent := range unitOfPatroni(v, i).Dependents {
		if dependent.Runs {
			units = textfmt.AppendNew(units, dependent.Name)
		}
	}
	return units
}

// whenRead returns a condition on the present state of an instance, whose host has to answer.
func whenRead(planned recovery.Instance, holds func(recovery.Instance, view.View) error) plan.Condition {
	return func(v view.View) error {
		if _, err := view.HostFacts(v, planned.Host); err != nil {
			return err
		}
		h := v.HostOrZero(planned.Host)
		return holds(recovery.ReadInstance(v, h, planned.Config.Client.Patroni(h.Facts)), v)
	}
}

func withAlternative(s plan.Step) plan.Step {
	s.HasAlternative = true
	return s
}

func tagPatroni(v view.View, r recovery.Return, i recovery.Instance, target string) plan.Step {
	return withAlternative(plan.Step{
		ID:    plan.StepTagPatroni,
		Title: "fence " + i.Name + " with the tag nofailover",
		Host:  i.Host,
		Needs: []plan.Safeguard{survivesSignal(i)},
		Act:   plan.TagPatroni{Host: i.Host, File: i.Config.Path, By: target},
		Until: whenRead(i, func(now recovery.Instance, v view.View) error {
			switch {
			case !now.Fence.Tagged:
				return fmt.Errorf("%s has no fence", now)
			case !i.ShowsItsTags():
				return now.CheckTagIsSignaled(v)
			}
			return now.CheckTagInForce(v)
		}),
		Longer: r.Timing(v).ReadTime(),
	})
}

func survivesSignal(i recovery.Instance) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.PatroniBusy,
		Show:      show.Call(advice.StatusAsRoot()),
		WaitsUpTo: plan.Inspecting,
		Holds:     whenRead(i, recovery.Instance.CheckSurvivesSignal),
	}
}

func stopForRepair(v view.View, r recovery.Return, i recovery.Instance, target string) []plan.Step {
	steps := blockPatroni(i)
	for n := range steps { // a full or read-only disk must not keep etcd down
		steps[n].IfItFails = "a reboot or a playbook can start Patroni of " + i.String() + " during the repair"
	}
	stop := WithSafeguards(stopPatroni(i), noPrimaryServes(r.Prefix)).Reading(fact.OtherHosts(r.Hosts(v)...))
	if target != string(advice.TargetPausePatroni) { // all other clusters wait for etcd; see awaitStops
		stop.Until = plan.AnyOf(patroniShutsDown(i), stop.Until)
	}
	return append(steps, withAlternative(stop))
}

// exclude returns the steps that stop a Patroni until its instance has a new copy of the data. They are skipped
// while isSpared holds, unless an earlier run has begun them.
func exclude(v view.View, i recovery.Instance, target string, isSpared plan.Condition) []plan.Step {
	i = withStop(v, i, target)
	if !i.Fence.Excluded {
		i.Fence.Excluded = true
		i.Fence.EarlierCopies = i.ExcludedCopies
	}
	i.Fence.Units = textfmt.AppendNew([]string{i.Config.Unit}, i.Fence.Units...) // it has to run to make the new copy
	hasNotBegun := whenRead(i, func(now recovery.Instance, _ view.View) error {
		if now.Fence.Excluded {
			return fmt.Errorf("%s is excluded", now)
		}
		return nil
	})
	steps := append(blockPatroni(i), stopPatroni(i))
	for n := range steps {
		steps[n].Until = plan.AnyOf(steps[n].Until, plan.All(isSpared, hasNotBegun))
	}
	return steps
}

// blockPatroni returns the steps that record a stop, and after which systemd refuses to start a Patroni.
func blockPatroni(i recovery.Instance) []plan.Step {
	file := view.StartBlockPath(i.Config.Unit)
	block := host.WriteFile{Path: file, Content: view.StartBlock(i.Config.Unit), Owner: "root", Group: "root", Mode: 0o644}
	writes := Batched(
		writeFile(plan.StepRecordPatroniStop, "record the stop of Patroni", i.Host, plan.FenceRecord(i.Config.Unit, i.Fence)),
		MakeDropInDir(i.Host, path.Dir(file)),
		writeFile(plan.StepRecordPatroniStop, "block any start of Patroni", i.Host, block),
	)
	return append(writes, loadUnitOfPatroni(i, func(u host.Unit) bool { return slices.Contains(u.DropIns, file) }))
}

func writeFile(id plan.StepID, title, name string, w host.WriteFile) plan.Step {
	return OnHost(id, title, name, w, guard.HasContent(name, w.Path, w.Content))
}

func stopPatroni(i recovery.Instance) plan.Step {
	stop := plan.Step{
		ID:       plan.StepStopPatroni,
		Title:    "stop Patroni and its replica",
		Host:     i.Host,
		Act:      clientUnitAction(i.Host, i.Config.Unit, host.Stop),
		Until:    patroniIsOff(i),
		Patience: plan.Starting,
	}
	stop.WasStopped = i.PatroniIsOff()
	return stop
}

// awaitStops returns the steps that wait for the end of the stops, once etcd is repaired.
func awaitStops(r recovery.Return) (steps []plan.Step) {
	for _, i := range r.Stop {
		if !i.PatroniIsOff() {
			steps = append(steps, plan.Step{
				ID:       plan.StepWaitPatroni,
				Title:    "wait until Patroni has stopped",
				Host:     i.Host,
				Until:    patroniIsOff(i),
				Patience: plan.Starting,
			})
		}
	}
	return steps
}

func clientUnitAction(name, unit string, verb host.Verb) plan.Act {
	command := host.Systemctl{Verb: verb, Unit: unit, NoBlock: true} // PostgreSQL may take long to stop
	return plan.RestartClient{Host: name, Act: command}
}

// patroniIsOff also asks the REST API, because a process can outlive its unit.
func patroniIsOff(i recovery.Instance) plan.Condition {
	return whenRead(i, func(now recovery.Instance, _ view.View) error {
		if !now.PatroniIsOff() {
			return fmt.Errorf("Patroni of %s runs", i)
		}
		return nil
	})
}

// patroniShutsDown holds once systemd has signaled a Patroni, and its REST API is gone. The signal ends its loop at
// once, so it promotes nothing any more. The rest can take long: it stops PostgreSQL, and then tries to reach etcd.
func patroniShutsDown(i recovery.Instance) plan.Condition {
	return whenRead(i, func(now recovery.Instance, v view.View) error {
		if wasSignaled := unitOfPatroni(v, i).Sub == "stop-sigterm"; !wasSignaled || now.Answers() {
			return fmt.Errorf("Patroni of %s has not begun to shut down", i)
		}
		return nil
	})
}

func unitOfPatroni(v view.View, i recovery.Instance) host.Unit {
	return v.HostOrZero(i.Host).Facts.Units[i.Config.Unit]
}

func noPrimaryServes(prefix string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			if why := recovery.PresentScope(v, prefix).WhyPrimaryMayServe(); why != "" {
				return &plan.Refusal{
					Found:  why,
					Needed: "no running primary, because the stop of any Patroni could demote it",
					Hint:   advice.Say("run the same command again"),
				}
			}
			return nil
		},
	}
}

// CanFence refuses if a Patroni runs that may promote the wrong instance, and gets no fence.
func CanFence(r recovery.Return) plan.Safeguard {
	return unfencedSafeguard(r.RunningUnfenced(), func(i recovery.Instance) plan.Refusal {
		return plan.Refusal{
			Found:  fmt.Sprintf("%s may be promoted without the last rows, and this run can neither tag nor stop its Patroni", i),
			Needed: "a Patroni that is stopped, or has loaded the tag nofailover",
			Hint: advice.Say("until " + r.Name() + " has a primary, set nofailover: true under tags in " + i.Config.Path +
				" and reload that Patroni, or stop it if no primary serves. Then run the same command again. " +
				"To repair etcd at the risk of those rows, add " + waiverOfFence(i)),
		}
	})
}

// NoSilentRival refuses if a host is silent whose Patroni may reach etcd when it boots, and promote the wrong instance.
func NoSilentRival(v view.View, r recovery.Return) plan.Safeguard {
	return unfencedSafeguard(r.ExposedRivals(v), func(i recovery.Instance) plan.Refusal {
		hint := "keep " + i.Host + " off until etcd has a quorum, and then run the same command again. " +
			"Only the last primary's host may boot before that. If etcd needs the member on " + i.Host + ", " +
			"boot that host without its network, run \"systemctl disable --now patroni\" there, connect it, and run " +
			"the same command again. Enable and start that Patroni once the cluster has a primary"
		if blocked := recovery.BlockedHosts(r.Blocks); slices.Contains(blocked, i.Host) {
			hint = "boot the silent hosts one at a time, and after each run the same command again, which fences that " +
				"instance and lifts its block. Until then, these cannot reach the members that answer: " + strings.Join(blocked, ", ")
		}
		return plan.Refusal{
			Found: fmt.Sprintf("%s is not safe: %s does not answer, etcd cannot store a pause, and %s. If that host boots "+
				"and finds a quorum, its Patroni may promote an instance that lacks rows", r.Name(), i.Host, r.WhyMayReachEtcd(v, i)),
			Needed: "a fence on each instance but the last primary, or a pause",
			Hint:   advice.Say(hint),
		}
	})
}

func unfencedSafeguard(unfenced []recovery.Instance, refusalFor func(recovery.Instance) plan.Refusal) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PatroniPaused,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(view.View) error {
			var refusals plan.RefusalList
			for _, i := range unfenced {
				refusal := refusalFor(i)
				refusal.Host = i.Host
				refusals = append(refusals, &refusal)
			}
			return refusals.OrElse(nil)
		},
	})
}

func waiverOfFence(i recovery.Instance) string {
	return "-waive=" + safeguard.OnHost(safeguard.PatroniPaused, i.Host)
}
