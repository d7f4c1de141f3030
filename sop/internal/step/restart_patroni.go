package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// restartLockedOut returns the steps that restart each Patroni which does not find the pause by itself. Patroni
// reads most settings only at its start, and ignores a reload while it waits for etcd.
func (s pausedScope) restartLockedOut(v view.View, instances []recovery.Instance) (steps []plan.Step) {
	if !s.restarts {
		return nil
	}
	var arePaused []plan.Condition
	for _, i := range instances {
		if !s.NeedsRestart(v, i) || s.withFence(i).Fence.Stopped || recovery.IsLeftAlone(v, i) {
			continue
		}
		if restartDoesHarm(i) && !isStranded(v, i) {
			continue
		}
		isDone := s.needsNoRestart(v, i)
		needs := []plan.Safeguard{isProtected(s.Scope), rewindsNoRows(i)}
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
			steps = append(steps, loadUnitOfPatroni(i, func(u host.Unit) bool { return !u.Stale }))
		}
		steps = append(steps, plan.Step{
			ID:       plan.StepRestartPatroni,
			Title:    "restart Patroni unless it reaches etcd",
			Host:     i.Host,
			Needs:    needs,
			Act:      clientUnitAction(i.Host, i.Config.Unit, host.Restart),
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
		Soak:     s.Timing(v).ReadTime(),
		Patience: plan.Starting,
		Longer:   s.Timing(v).ReadTime(),
	})
}

func restartStopsPrimary(i recovery.Instance) bool {
	return i.MayRunAsPrimary() && !i.RestartSparesPostgres()
}

// restartDoesHarm includes a copy that is under way. The safeguard against that would refuse the whole repair.
func restartDoesHarm(i recovery.Instance) bool {
	return restartStopsPrimary(i) || i.State().LostByStop() != ""
}

// needsNoRestart holds once a Patroni reads the pause or has another process, and while a restart may do harm.
func (s pausedScope) needsNoRestart(before view.View, planned recovery.Instance) plan.Condition {
	pid := unitOfPatroni(before, planned).PID
	hasConsent := hasConsentForRestart(before, planned)
	return s.when(func(p recovery.Paused, v view.View) error {
		i, _ := p.Instance(planned.Host, planned.Config.Path)
		now := unitOfPatroni(v, planned).PID
		wasRestarted := now != 0 && now != pid
		mayStopWrites := restartStopsPrimary(i) || p.WhyPrimaryMayServe() != ""
		hasBegunCopy := i.State().LostByStop() != "" && !isStranded(v, planned)
		if wasRestarted || !p.NeedsRestart(v, i) || (mayStopWrites && !hasConsent) || hasBegunCopy {
			return nil
		}
		return fmt.Errorf("Patroni of %s has not read the pause from etcd", i)
	})
}

// isStranded reports whether a restore has replaced all members that a Patroni knows.
func isStranded(v view.View, i recovery.Instance) bool {
	isManaged := i.Config.Client == v.HostOrZero(i.Host).PatroniClient()
	return isManaged && slices.Contains(v.RestoreInProgress().Stranded, i.Host)
}

// hasConsentForRestart is true for a primary whose restart the consent of a restore names.
func hasConsentForRestart(v view.View, i recovery.Instance) bool {
	return isStranded(v, i) && i.MayLead() && i.IsWithoutEtcd() && !i.RestartSparesPostgres()
}

// listsNewMember refuses a restart that cannot help, as when a variable overrides the edited file.
func listsNewMember(i recovery.Instance) plan.Safeguard {
	s := enoughLiveEndpoints(plan.Refresh{Host: i.Host})
	s.Holds = func(v view.View) error {
		h := v.HostOrZero(i.Host)
		endpoints := plan.ClientEndpoints(h, i.Config.Client)
		if hasLiveVoter(v, i.Host, endpoints) || h.IsBehindProxy(i.Config.Path) {
			return nil
		}
		return &plan.Refusal{
			Host:   i.Host,
			Found:  "none of the endpoints of Patroni answers: " + textfmt.OrNone(strings.Join(endpoints, ", ")),
			Needed: "an available voter in its endpoint list",
			Hint:   advice.Say("correct " + i.Config.Path + " or the variable that overrides it, and run the same command again"),
		}
	}
	return s
}

func loadUnitOfPatroni(i recovery.Instance, isLoaded func(host.Unit) bool) plan.Step {
	reload := DaemonReload(i.Host)
	reload.Act = plan.RestartClient{Host: i.Host, Act: host.Systemctl{Verb: host.DaemonReload}}
	reload.Until = func(v view.View) error {
		if !isLoaded(unitOfPatroni(v, i)) {
			return fmt.Errorf("systemd on %s has not loaded %s", i.Host, i.Config.Unit)
		}
		return nil
	}
	return reload
}
