package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/fact"
	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/plan/show"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// These are the only steps that stop a Patroni. See recovery.Returns for when that is needed.

// holdPatronis returns the steps that stop the Patronis which must not reach etcd before the pause.
func holdPatronis(v view.View, r recovery.Return, target string) (steps []plan.Step) {
	for _, i := range toHold(v, r) {
		record := view.HoldRecordPath(i.Config.Unit)
		hold := view.Hold{By: target, Units: UnitsStoppedWith(v, i)}
		if i.HeldBy != "" && i.PatroniIsOff() {
			hold.By = i.HeldBy
		}
		files := Batched(writeForHold(i, "record the stop of Patroni", record, hold.Record()))
		files = append(files, blockPatroni(i)...)
		for _, s := range files { // a full or read-only disk must not keep etcd down
			plan.StepExtrasOf(&s).IfItFails = "a reboot or a playbook can start Patroni of " + i.String() + " during the repair"
			s.Until = namingWaiver(i, s.Until)
			steps = append(steps, s)
		}
		cannotPromote := patroniIsOff(i)
		if target != string(advice.TargetPausePatroni) { // all other clusters wait for etcd; see awaitStops
			cannotPromote = plan.AnyOf(patroniShutsDown(i), cannotPromote)
		}
		stop := plan.Reading(plan.Step{
			ID:       plan.StepStopPatroni,
			Title:    "stop Patroni and its replica",
			Host:     i.Host,
			Needs:    []plan.Safeguard{noPrimaryServes(r.Prefix)},
			Act:      clientUnitAction(i.Host, i.Config.Unit, host.Stop),
			Until:    namingWaiver(i, cannotPromote),
			Patience: plan.Starting,
		}, fact.OtherHosts(r.Hosts(v)...))
		plan.StepExtrasOf(&stop).WasStopped = i.PatroniIsOff()
		steps = append(steps, stop)
	}
	return plan.ForClient("patroni", InParallel(steps)...)
}

// awaitStops returns the steps that wait for the end of those stops, once the pause is stored.
func awaitStops(v view.View, r recovery.Return) (steps []plan.Step) {
	for _, i := range toHold(v, r) {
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

// namingWaiver adds the way on to the error of a condition.
func namingWaiver(i recovery.Instance, holds plan.Condition) plan.Condition {
	return func(v view.View) error {
		if err := holds(v); err != nil {
			return fmt.Errorf("%w; to go on without that, stop its Patroni yourself, and add %s", err, waiverOfHold(i))
		}
		return nil
	}
}

func waiverOfHold(i recovery.Instance) string {
	return "-waive=" + safeguard.OnHost(safeguard.PatroniPaused, i.Host)
}

// UnitsStoppedWith returns the units that a hold of a Patroni stops, or has stopped. Its own is the first, if it ran.
func UnitsStoppedWith(v view.View, i recovery.Instance) []string {
	units := view.HoldOf(view.HostOrZero(v, i.Host), i.Config.Unit).Units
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

func writeForHold(i recovery.Instance, title, file string, content []byte) plan.Step {
	write := host.WriteFile{Path: file, Content: content, Owner: "root", Group: "root", Mode: 0o644}
	return OnHost(plan.StepRecordPatroniStop, title, i.Host, write, guard.HasContent(i.Host, file, content))
}

// blockPatroni returns the steps after which systemd refuses to start a Patroni.
func blockPatroni(i recovery.Instance) []plan.Step {
	file := view.StartBlockPath(i.Config.Unit)
	writes := Batched(
		MakeDropInDir(i.Host, path.Dir(file)),
		writeForHold(i, "block any start of Patroni", file, view.StartBlock(i.Config.Unit)),
	)
	return append(writes, loadUnitOfPatroni(i, func(u host.Unit) bool { return slices.Contains(u.DropIns, file) }))
}

// unblockPatroni undoes blockPatroni.
func unblockPatroni(i recovery.Instance) []plan.Step {
	file := view.StartBlockPath(i.Config.Unit)
	remove := RemoveFile(plan.StepRecordPatroniStart, i.Host, file, "allow Patroni to start")
	return []plan.Step{
		WithSafeguards(remove, cannotBePromoted(i)),
		loadUnitOfPatroni(i, func(u host.Unit) bool { return !slices.Contains(u.DropIns, file) }),
	}
}

func toHold(v view.View, r recovery.Return) []recovery.Instance {
	return slices.DeleteFunc(slices.Clone(r.Hold), func(i recovery.Instance) bool { return isLeftAlone(v, i) })
}

// isLeftAlone is true for a Patroni that a run cannot stop and start, or that the user has excluded.
func isLeftAlone(v view.View, i recovery.Instance) bool {
	waived := view.ExtrasOf(&v).WaivedSafeguards
	forHost := safeguard.OnHost(safeguard.PatroniPaused, i.Host)
	return i.Config.Unit == "" || slices.Contains(waived, forHost) || slices.Contains(waived, safeguard.PatroniPaused)
}

// CanHoldPatronis refuses if holdPatronis leaves one of those Patronis running.
func CanHoldPatronis(r recovery.Return) plan.Safeguard {
	return plan.Waivable(plan.SafeguardSpec{
		Name: safeguard.PatroniPaused,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			var refusals plan.RefusalList
			for _, i := range r.Hold {
				if !isLeftAlone(v, i) || i.PatroniIsOff() {
					continue
				}
				refusals = append(refusals, plan.RefusalSpec{
					Host:   i.Host,
					Found:  fmt.Sprintf("%s may be promoted without the last rows, and this run cannot stop its Patroni", i),
					Needed: "a Patroni that is stopped, or that has a systemd unit",
					Hint: advice.Say("stop that Patroni until " + r.Name() + " has a primary, and run the same command again. " +
						"To repair etcd at the risk of those rows, add " + waiverOfHold(i)),
				}.Build())
			}
			return refusals.OrElse(nil)
		},
	}.Build())
}

func clientUnitAction(name, unit string, verb host.Verb) plan.Act {
	command := host.Systemctl{Verb: verb, Unit: unit, NoBlock: true} // PostgreSQL may take long to stop
	return plan.RestartClient{On: plan.On{Host: name, Act: command}}
}

// patroniIsOff also asks the REST API, because a process can outlive its unit.
func patroniIsOff(i recovery.Instance) plan.Condition {
	return func(v view.View) error {
		if _, err := view.HostFacts(v, i.Host); err != nil {
			return err
		}
		if !recovery.ReadInstance(v, view.HostOrZero(v, i.Host), i.Config).PatroniIsOff() {
			return fmt.Errorf("Patroni of %s runs", i)
		}
		return nil
	}
}

// patroniShutsDown holds once systemd has signaled a Patroni, and its REST API is gone. The signal ends its loop at
// once, so it promotes nothing any more. The rest can take long: it stops PostgreSQL, and then tries to tell etcd.
func patroniShutsDown(i recovery.Instance) plan.Condition {
	return func(v view.View) error {
		wasSignaled := unitOfPatroni(v, i).Sub == "stop-sigterm"
		if !wasSignaled || recovery.ReadInstance(v, view.HostOrZero(v, i.Host), i.Config).Answers() {
			return fmt.Errorf("Patroni of %s has not begun to shut down", i)
		}
		return nil
	}
}

func noPrimaryServes(prefix string) plan.Safeguard {
	return plan.SafeguardSpec{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			if why := recovery.PresentScope(v, prefix).WhyPrimaryMayServe(); why != "" {
				return plan.RefusalSpec{
					Found:  why,
					Needed: "no running primary, because the stop of any Patroni could demote it",
					Hint:   advice.Say("run the same command again"),
				}.Build()
			}
			return nil
		},
	}.Build()
}

// release returns the steps that undo holdPatronis.
func release(v view.View, held []recovery.Instance) (steps []plan.Step) {
	for _, i := range held {
		steps = append(steps, unblockPatroni(i)...)
		if !isLeftAlone(v, i) {
			for _, unit := range UnitsStoppedWith(v, i) {
				steps = append(steps, startAgain(i, unit))
			}
		}
		record := view.HoldRecordPath(i.Config.Unit)
		steps = append(steps, RemoveFile(plan.StepRecordPatroniStart, i.Host, record, "remove the record of the stop"))
	}
	for n := range steps { // otherwise they would count as done before the stop
		steps[n].Until = plan.All(etcdAcceptsWrites, steps[n].Until)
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
		Needs: []plan.Safeguard{cannotBePromoted(i)},
		Act:   clientUnitAction(i.Host, unit, host.Start),
		Until: func(v view.View) error {
			if u := view.HostOrZero(v, i.Host).Facts.Units[unit]; !u.Runs() || u.Active == "deactivating" {
				return fmt.Errorf("%s on %s is stopped; to go on without it, add %s", name, i.Host, waiverOfHold(i))
			}
			return nil
		},
		Patience: plan.Starting,
	}
}

// etcdAcceptsWrites holds with a quorum, and without an alarm.
func etcdAcceptsWrites(v view.View) error {
	if !recovery.AcceptsWrites(v) {
		return errors.New("etcd accepts no writes")
	}
	return nil
}

func unitOfPatroni(v view.View, i recovery.Instance) host.Unit {
	return view.HostOrZero(v, i.Host).Facts.Units[i.Config.Unit]
}

// cannotBePromoted requires that a Patroni finds a pause or a leader when it starts.
func cannotBePromoted(i recovery.Instance) plan.Safeguard {
	return plan.SafeguardSpec{
		Name:    safeguard.PostgresLeader,
		Show:    show.Call(advice.StatusAsRoot()),
		Passing: plan.Starting,
		Holds: func(v view.View) error {
			_, isPaused := recovery.PausedScope(v, i.Config.Prefix)
			s, _ := recovery.LiveScope(v, i.Config.Prefix)
			if isPaused || s.IsPaused() || s.HasLeaderKey() {
				return nil
			}
			return plan.RefusalSpec{
				Host:   i.Host,
				Found:  fmt.Sprintf("%s could be promoted if its Patroni started now", i),
				Needed: "a pause, or a primary that holds the leader key",
				Hint:   advice.Say("run the same command again"),
			}.Build()
		},
	}.Build()
}
