package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A running member is stopped only if it starts again in a trial. The trial comes before the stop,
// before its binary is swapped, and at the end of a run that has changed its files without a restart.
// If it fails, what the run has replaced is put back, and the member has never stopped.

// A trialStarter makes the trial starts that the actions of a plan need.
type trialStarter struct {
	waiter
	plan      plan.Plan
	states    *changeStates
	triedData *hostMap[string] // the version of etcd that was tried on a copy of a host's data
	rollback  rollback
}

// startAfter returns the start of etcd that follows an action, or false if there is none to try.
func startAfter(pl plan.Plan, v view.View, a plan.Act) (ask.NextStart, bool) {
	on, _ := a.(plan.On)
	copied, copies := on.Act.(host.CopyProgram)
	swapsBinary := copies && replacesBinary(v, a)
	if !plan.StopsOrRestartsEtcd(v, a) && !swapsBinary {
		return ask.NextStart{}, false
	}
	e := rules.EffectsOf(pl)
	keepsCluster := !e.NoCluster && !e.CreatesCluster
	keepsMember := !slices.Contains(e.Removed, on.Host) && !v.HasUnusedCluster(on.Host)
	if !keepsCluster || !keepsMember {
		return ask.NextStart{}, false
	}
	next := presentStart(v, on.Host)
	if plan.RestartsEtcd(a) {
		next.Files.AsLoaded = !plan.TakesDown(a) // a reboot loads the unit again
		return next, true
	}
	later := slices.DeleteFunc(pl.Steps(), func(s plan.Step) bool {
		return plan.HostOfAct(s.Act) != on.Host || s.Until(v) == nil
	})
	if at := slices.IndexFunc(later, func(s plan.Step) bool { return s.ID == plan.StepStart }); at >= 0 {
		later = later[:at]
	}
	next.Files = guard.ReaderAfterWrites(v, on.Host, later)
	if copies {
		next.Program = copied.From
		return next, true
	}
	bringsFiles := func(s plan.Step) bool { // they cannot be tried yet, so only the rollback covers them
		t := plan.TraitsOfAction(s.Act)
		return t.InstallsPrograms || t.DiscardedPath != "" || plan.TLSFileOf(s.Act, v) != ""
	}
	return next, slices.Contains(e.Started, on.Host) && !slices.ContainsFunc(later, bringsFiles)
}

// presentStart is the start of etcd with what is on a host now.
func presentStart(v view.View, name string) ask.NextStart {
	return ask.NextStart{Files: v.SettingsReaderOn(name), Program: v.LayoutOn(name).Binary}
}

// tryBefore makes the trial start that an action needs.
func (ts trialStarter) tryBefore(ctx context.Context, v view.View, a plan.Act) (tried bool, _ error) {
	next, needed := startAfter(ts.plan, v, a)
	if !needed {
		return false, nil
	}
	return ts.try(ctx, v, next)
}

// tryPendingChanges tries the changes that this run leaves for a later start.
func (ts trialStarter) tryPendingChanges(ctx context.Context, v view.View) (_ view.View, err error) {
	for _, name := range ts.states.pending() {
		if v, err = ts.observer.Observe(ctx, ts.scopeOfHost(name)); err != nil {
			return v, err
		}
		if _, err := ts.try(ctx, v, presentStart(v, name)); err != nil {
			return v, err
		}
	}
	return v, nil
}

// try makes a trial start for a running member, unless that has started with the same files.
func (ts trialStarter) try(ctx context.Context, v view.View, next ask.NextStart) (tried bool, err error) {
	name := next.Files.Host
	unit := v.HostOrZero(name).Facts.Units[v.UnitName(name)]
	if _, err := next.Files.Resolve(); err != nil || unit.Active != "active" { // settings-readable reports the error
		return false, nil
	}
	var result guard.TrialResult
	if result, next.Version, err = ts.observer.TryAccessAndVersion(ctx, v, next.Files, next.Program); err != nil {
		return false, err
	}
	isNew := isOtherVersion(v, name, next.Version)
	hasChanged := isNew || ts.states.of(name) != changeNone || hasNewerFiles(v, name)
	if hasChanged && result.Fault == view.FaultPrerequisite { // a waiver for it does not cover the trial
		if err := ts.refuse(ctx, v, name, startSafeguard(result.Fault, isNew), result); err != nil {
			return false, err
		}
	}
	if hasChanged {
		next.Serve = true
		next.WithData = ts.needsTrialWithData(v, name, next.Version)
		result, err = ts.observer.TryStart(ctx, v, next)
	}
	switch {
	case err != nil:
		return false, err
	case result.Fault != view.NoFault:
		if err := ts.refuse(ctx, v, name, startSafeguard(result.Fault, isNew), result); err != nil {
			return false, err
		}
	case result.Unchecked != "":
		detail := "it is not known whether etcd " + next.Version + " starts on " + name + ": " + result.Unchecked
		err = ts.record(journal.Record{State: journal.Warned, Host: name, Detail: detail})
	}
	if next.WithData {
		ts.triedData.set(name, next.Version)
	}
	return hasChanged, err
}

// isOtherVersion reports whether the member on a host is known to run another version.
func isOtherVersion(v view.View, name, version string) bool {
	running := view.ReportOn(v, name).Version
	return running != "" && version != running
}

// needsTrialWithData reports whether a new minor version has yet to be tried on a copy of a voter's data.
func (ts trialStarter) needsTrialWithData(v view.View, name, version string) bool {
	changesMinor := view.MinorVersion(version) != view.MinorVersion(view.ReportOn(v, name).Version)
	tried, _ := ts.triedData.get(name)
	return rules.IsServingVoter(v, name) && changesMinor && tried != version
}

// hasNewerFiles reports whether a file of a member has changed since its process started.
func hasNewerFiles(v view.View, name string) bool {
	for file := range rules.FilesOfMember(v, name) {
		if v.ChangedSinceStart(name, file) {
			return true
		}
	}
	return false
}

// startSafeguard returns the safeguard in whose name a run stops when a trial start fails.
func startSafeguard(fault view.StartFault, newBinary bool) plan.Safeguard {
	switch {
	case fault == view.FaultData:
		return plan.Waivable(plan.Safeguard{Name: safeguard.TakesData})
	case fault == view.FaultSettings && newBinary:
		return plan.Safeguard{Name: safeguard.TakesConfiguration, Show: show.OnHost("systemctl cat %s", show.Unit())}
	}
	return plan.Waivable(plan.Safeguard{Name: safeguard.SettingsReadable})
}

// refuse puts back what the run has replaced on a member and refuses, unless s is waived.
func (ts trialStarter) refuse(ctx context.Context, v view.View, name string, s plan.Safeguard, failed guard.TrialResult) error {
	s.Holds = func(view.View) error { return failed.Refusal(name) }
	_, err := ts.checkerFor(plan.Plan{}).check(ctx, []plan.Safeguard{s}, v, name)
	refusal, refused := errors.AsType[*plan.Refusal](err)
	if !refused {
		return err
	}
	outcome, undoErr := ts.rollback.undoBeforeRestart(ctx, name, v)
	if undoErr != nil {
		outcome = "The rollback is not finished, and the same command continues it: " + undoErr.Error()
	}
	if outcome != "" {
		refusal.Found += ". " + outcome
	}
	ts.rollback.forget(name)
	if others := ts.states.pending(); len(others) > 0 { // the run may have given them the same fault
		refusal.Found += ts.tryOtherChanges(ctx, v, others)
	}
	refusal.Found += ts.rollback.pendingElsewhere(v, name)
	return err
}

// tryOtherChanges tries the pending changes on some hosts, and names those that it has rolled back.
func (ts trialStarter) tryOtherChanges(ctx context.Context, v view.View, hosts []string) string {
	before, unread := ts.observer.StateDir().Changes()
	_, _ = ts.tryPendingChanges(ctx, v) // pendingElsewhere names what it leaves
	after, err := ts.observer.StateDir().Changes()
	if err := cmp.Or(unread, err); err != nil {
		return fmt.Sprintf(". The files on %s may still be changed: %v", strings.Join(hosts, ", "), err)
	}
	undone := slices.DeleteFunc(hosts, func(h string) bool {
		return !replacesAnything(before[h]) || replacesAnything(after[h])
	})
	if len(undone) == 0 {
		return ""
	}
	return ". The trial start fails on " + strings.Join(undone, ", ") + " too, and the change is rolled back there"
}
