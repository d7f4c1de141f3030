package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fact"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/show"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// These are the only steps that stop or restart a Patroni. See recovery.Returns for when that is needed.

// patroniLoopTime is how long a Patroni gets to read etcd by itself: its loop_wait and two of its retry_timeout.
const patroniLoopTime = 30 * time.Second

// holdPatronis returns the steps that stop the Patronis which must not reach etcd before the pause.
func holdPatronis(v view.View, r recovery.Return, target string) (steps []plan.Step) {
	for _, i := range toHold(v, r) {
		record := host.WriteFile{
			Path:    view.HoldRecordPath(i.Config.Unit),
			Content: view.HoldRecord(target),
			Owner:   "root",
			Group:   "root",
			Mode:    0o644,
		}
		isRecorded := guard.HasContent(i.Host, record.Path, record.Content)
		steps = append(steps,
			OnHost(plan.StepRecordPatroniStop, "record the stop of Patroni", i.Host, record, isRecorded),
			plan.Reading(plan.Step{
				ID:       plan.StepStopPatroni,
				Title:    "stop Patroni and its replica",
				Host:     i.Host,
				Needs:    []plan.Safeguard{noPrimaryServes(r.Prefix)},
				Act:      patroniUnitAction(i, host.Stop),
				Until:    patroniIsOff(i),
				Patience: plan.Starting,
			}, fact.OtherHosts(r.Hosts(v)...)),
		)
	}
	return plan.ForClient("patroni", InParallel(steps)...)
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
				if !isLeftAlone(v, i) {
					continue
				}
				refusals = append(refusals, plan.RefusalSpec{
					Host:   i.Host,
					Found:  fmt.Sprintf("%s may be promoted without the last rows, and this run cannot stop its Patroni", i),
					Needed: "a Patroni that is stopped, or that has a systemd unit",
					Hint:   advice.Say("stop that Patroni until " + r.Name() + " has a primary, and run the same command again"),
				}.Build())
			}
			return refusals.OrElse(nil)
		},
	}.Build())
}

func patroniUnitAction(i recovery.Instance, verb host.Verb) plan.Act {
	command := host.Systemctl{Verb: verb, Unit: i.Config.Unit, NoBlock: true} // PostgreSQL may take long to stop
	return plan.RestartClient{On: plan.On{Host: i.Host, Act: command}}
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

func noPrimaryServes(prefix string) plan.Safeguard {
	return plan.SafeguardSpec{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			for _, s := range recovery.ScopesInUse(v) {
				if why := s.WhyPrimaryMayServe(); s.Prefix == prefix && why != "" {
					return plan.RefusalSpec{
						Found:  why,
						Needed: "no running primary, because the stop of any Patroni could demote it",
						Hint:   advice.Say("run the same command again"),
					}.Build()
				}
			}
			return nil
		},
	}.Build()
}

// release returns the steps that undo holdPatronis.
func (s pausedScope) release(v view.View) (steps []plan.Step) {
	for _, i := range s.held {
		record := view.HoldRecordPath(i.Config.Unit)
		start := plan.Step{
			ID:       plan.StepStartPatroni,
			Title:    "start Patroni again",
			Host:     i.Host,
			Needs:    []plan.Safeguard{cannotBePromoted(i)},
			Act:      patroniUnitAction(i, host.Start),
			Until:    plan.All(etcdAcceptsWrites, patroniIsStarted(i)),
			Patience: plan.Starting,
		}
		forget := RemoveFile(plan.StepRecordPatroniStart, i.Host, record, "remove the record of the stop")
		forget.Until = plan.All(etcdAcceptsWrites, forget.Until)
		if !isLeftAlone(v, i) {
			steps = append(steps, start)
		}
		steps = append(steps, forget)
	}
	return steps
}

// etcdAcceptsWrites holds with a quorum, and without an alarm.
func etcdAcceptsWrites(v view.View) error {
	if !recovery.AcceptsWrites(v) {
		return errors.New("etcd accepts no writes")
	}
	return nil
}

func patroniIsStarted(i recovery.Instance) plan.Condition {
	return func(v view.View) error {
		if unit := unitOfPatroni(v, i); !unit.Runs() || unit.Active == "deactivating" {
			return fmt.Errorf("Patroni of %s is stopped; to go on without it, add -waive=%s",
				i, safeguard.OnHost(safeguard.PatroniPaused, i.Host))
		}
		return nil
	}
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

// restartLockedOut returns the steps that restart each Patroni which does not find the pause by itself. Patroni
// reads most settings only at its start, and ignores a reload while it waits for etcd.
func (s pausedScope) restartLockedOut(v view.View) (steps []plan.Step) {
	var arePaused []plan.Condition
	for _, i := range s.LeaderFirst() {
		if !i.NeedsRestart() || s.holds(i) || isLeftAlone(v, i) {
			continue
		}
		if i.MayRunAsPrimary() && !isStranded(v, i) {
			continue
		}
		isDone := s.needsNoRestart(v, i)
		needs := []plan.Safeguard{cannotBePromoted(i)}
		if isStranded(v, i) {
			needs = append(needs, listsNewMember(i))
		} else {
			arePaused = append(arePaused, isDone)
		}
		if hasConsentForRestart(v, i) { // it must not go down unless it can come back
			file := plan.EndpointChange{}.RefreshFor(i.Host, i.Config.Client)
			needs = slices.Concat(needs, recovery.Safeguards(s.Prefix), []plan.Safeguard{ClientCanConnect(file, true)})
		}
		if unitOfPatroni(v, i).Stale {
			steps = append(steps, loadUnitOfPatroni(i))
		}
		steps = append(steps, plan.Step{
			ID:       plan.StepRestartPatroni,
			Title:    "restart Patroni unless it reports the pause",
			Host:     i.Host,
			Needs:    needs,
			Act:      patroniUnitAction(i, host.Restart),
			Until:    isDone,
			Patience: plan.Starting,
		})
	}
	if len(arePaused) == 0 {
		return steps
	}
	return slices.Insert(steps, 0, plan.Step{
		ID:       plan.StepWaitPatroni,
		Title:    "give the Patronis of " + s.Name() + " time to reach etcd",
		Until:    plan.All(arePaused...),
		Rest:     patroniLoopTime,
		Patience: plan.Starting,
	})
}

// needsNoRestart holds once a Patroni reports the pause or has another process, and while a primary may serve.
func (s pausedScope) needsNoRestart(before view.View, planned recovery.Instance) plan.Condition {
	pid := unitOfPatroni(before, planned).PID
	hasConsent := hasConsentForRestart(before, planned)
	return s.when(func(p recovery.Paused, v view.View) error {
		i, _ := p.Instance(planned.Host, planned.Config.Path)
		now := unitOfPatroni(v, planned).PID
		wasRestarted := now != 0 && now != pid
		mayStopWrites := i.MayRunAsPrimary() || p.WhyPrimaryMayServe() != ""
		if wasRestarted || !i.NeedsRestart() || (mayStopWrites && !hasConsent) {
			return nil
		}
		return fmt.Errorf("Patroni of %s does not report the pause", i)
	})
}

// isStranded reports whether a restore has replaced all members that a Patroni knows.
func isStranded(v view.View, i recovery.Instance) bool {
	isManaged := i.Config.Client == view.PatroniClient(view.HostOrZero(v, i.Host))
	return isManaged && slices.Contains(view.RestoreInProgress(v).Stranded, i.Host)
}

// hasConsentForRestart is true for a primary whose restart the consent of a restore names.
func hasConsentForRestart(v view.View, i recovery.Instance) bool {
	return isStranded(v, i) && i.MayLead() && i.IsWithoutEtcd()
}

// listsNewMember refuses a restart that cannot help, as when a variable overrides the edited file.
func listsNewMember(i recovery.Instance) plan.Safeguard {
	s := enoughLiveEndpoints(plan.Refresh{Host: i.Host})
	s.Holds = func(v view.View) error {
		endpoints := plan.ClientEndpoints(view.HostOrZero(v, i.Host), i.Config.Client)
		if hasLiveVoter(v, i.Host, endpoints) {
			return nil
		}
		return plan.RefusalSpec{
			Host:   i.Host,
			Found:  "none of the endpoints of Patroni answers: " + textfmt.OrNone(strings.Join(endpoints, ", ")),
			Needed: "an available voter in its endpoint list",
			Hint:   advice.Say("correct " + i.Config.Path + " or the variable that overrides it, and run the same command again"),
		}.Build()
	}
	return s
}

func loadUnitOfPatroni(i recovery.Instance) plan.Step {
	reload := DaemonReload(i.Host)
	reload.Act = plan.RestartClient{On: plan.On{Host: i.Host, Act: host.Systemctl{Verb: host.DaemonReload}}}
	reload.Until = func(v view.View) error {
		if unitOfPatroni(v, i).Stale {
			return fmt.Errorf("systemd on %s has not loaded %s", i.Host, i.Config.Unit)
		}
		return nil
	}
	return reload
}
