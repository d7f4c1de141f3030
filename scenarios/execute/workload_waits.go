package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A run with a workload lasts until its checks have their evidence, or until one of them has failed.

const workloadPoll = 100 * time.Millisecond

// missingEvidence says what each check still waits for.
type missingEvidence map[string]error

// await polls until nothing is missing, or until a check has failed. If the time is up first, it leaves the
// checks that lack their evidence undecided. It reports whether the run should go on.
func (w *userWorkload) await(ctx context.Context, limit time.Duration, missing func(rules.WorkloadRecord) missingEvidence) bool {
	waiting, stop := w.ex.Meter.WithTimeout(ctx, limit)
	defer stop()
	for {
		isLate := waiting.Err() != nil
		now := w.record()
		for _, failure := range now.Failures(w.ex.Scope.Workload) {
			if judge.IsViolation(failure) {
				return false
			}
		}
		lacking := missing(now.WorkloadRecord)
		if len(lacking) == 0 {
			return true
		}
		if isLate {
			for name, why := range lacking {
				w.doubts[name] = fmt.Errorf("after %v, %w", limit, why)
			}
			return false
		}
		_ = rig.Pause(waiting, workloadPoll) // the next round notices the end
	}
}

// observe lets the instances run for a time.
func (w *userWorkload) observe(ctx context.Context, d time.Duration) bool {
	until := time.Now().Add(d)
	return w.await(ctx, d+time.Minute, func(r rules.WorkloadRecord) missingEvidence {
		if r.End.Before(until) {
			return missingEvidence{judge.WorkloadCheck: errInterrupted}
		}
		return nil
	})
}

// awaitReady waits until each instance has printed what the patterns expect. Without that, the checks would
// pass or fail because of a wrong pattern. A service without patterns has to connect to a member.
func (w *userWorkload) awaitReady(ctx context.Context) error {
	o, began := w.options, time.Now()
	hasPatterns := len(w.instances[0].patterns) > 0
	mustConnect := !hasPatterns && o.OnExit != "" && w.ex.Rig.Lab != nil
	isReady := w.await(ctx, o.Lease+o.Within, func(r rules.WorkloadRecord) missingEvidence {
		notReady := func(format string, args ...any) missingEvidence {
			return missingEvidence{judge.WorkloadCheck: fmt.Errorf(format, args...)}
		}
		for i, in := range r.Instances {
			switch {
			case mustConnect && !w.hasConnected(ctx, w.instances[i]):
				return notReady("%s has not connected to a member of ETCDCTL_ENDPOINTS; its last line: %s", in.Name, w.instances[i].lastLine())
			case o.Ready != "" && !in.Has(rules.BecameReady):
				return notReady("%s has printed no line that matches ready; its last line: %s", in.Name, w.instances[i].lastLine())
			case o.Key != "" && !in.Has(rules.SawValue):
				return notReady("%s has printed no line in which sees captures the value of %s; its last line: %s", in.Name, o.Key, w.instances[i].lastLine())
			}
		}
		switch {
		case o.Leader == "":
		case !r.HasLeaderSince(began):
			return notReady("no instance has printed a line that matches leader; the last line of the first: %s", w.instances[0].lastLine())
		case !r.StepsDown && !r.RepeatsLeaderLine():
			return notReady("the leader has not repeated its line; if it prints that only once, set follower too")
		}
		return nil
	})
	if !isReady {
		return errNotReady
	}
	w.ready = time.Now()
	return nil
}

// hasConnected reports whether an instance has been seen with a connection to a member.
func (w *userWorkload) hasConnected(ctx context.Context, in *instance) bool {
	open, _ := w.ex.Rig.Lab.Connections(ctx, in.name) // the caller asks again
	isToMember := func(c embedded.Connection) bool { return slices.Contains(w.ex.Members, c.Remote.Addr().String()) }
	in.hasConnected = in.hasConnected || slices.ContainsFunc(open, isToMember)
	return in.hasConnected
}

// errNotReady ends the test. The check workload says why.
var errNotReady = fmt.Errorf("%w: the test has not begun, because the workload was not ready", check.ErrUnknown)

// outlastFaults is the test of a scenario without a command. It keeps a fault without a duration for longer
// than the lease, and until the instances have either coped with it or failed.
func (w *userWorkload) outlastFaults(ctx context.Context) {
	for w.injector.hasTimers() {
		if rig.Pause(ctx, workloadPoll) != nil {
			return
		}
	}
	injected := time.Now()
	hasOnlyEndedFaults := len(w.injector.strikes) > 0 && !w.injector.hasLastingFault()
	if hasOnlyEndedFaults || !w.observe(ctx, w.options.Lease+rules.LeaseDelay) {
		return
	}
	hasWaitedForLeader := false
	hasCoped := w.await(ctx, 2*w.options.Within, func(r rules.WorkloadRecord) missingEvidence {
		missing := missingEvidence{}
		if behind := r.Behind(injected); len(behind) > 0 && r.IsWrittenSince(injected) {
			missing[judge.SeesLatestCheck] = w.noNewValue(behind)
		}
		if w.options.Leader != "" && needsSuccessor(r) && !r.HasLeaderSince(injected) {
			hasWaitedForLeader = true
			missing[judge.LeaderReturnsCheck] = fmt.Errorf("no other instance has taken over; if the lease is longer than %v, set lease", w.options.Lease)
		}
		return missing
	})
	if hasCoped && hasWaitedForLeader {
		w.observe(ctx, rules.LeaseDelay) // for a former leader that goes on
	}
}

// needsSuccessor reports whether a fault keeps some instances from etcd, but not all.
func needsSuccessor(r rules.WorkloadRecord) bool {
	isImpaired := func(in rules.InstanceRecord) bool { return in.IsImpairedAt(r.End) }
	others := slices.DeleteFunc(slices.Clone(r.Instances), isImpaired)
	return len(others) > 0 && len(others) < len(r.Instances)
}

func (w *userWorkload) noNewValue(behind []string) error {
	return fmt.Errorf("%s has printed no new value, and the lab could not write %s steadily", strings.Join(behind, ", "), w.options.Key)
}

// awaitRecovery waits until the instances work again, once the cluster does.
func (w *userWorkload) awaitRecovery(ctx context.Context) {
	if w == nil || w.ready.IsZero() {
		return
	}
	w.recovered = time.Now()
	observed := rules.LeaseDelay
	if isService := w.options.OnExit != ""; w.options.Leader != "" || (isService && w.key == nil) {
		observed += w.options.Lease // a client that has lost etcd for good may notice only then
	}
	if !w.observe(ctx, observed) {
		return
	}
	w.await(ctx, w.options.Lease+2*w.options.Within, func(r rules.WorkloadRecord) missingEvidence {
		missing := missingEvidence{}
		if behind := r.Behind(r.Recovered); w.key != nil && len(behind) > 0 {
			missing[judge.SeesLatestCheck] = w.noNewValue(behind)
		}
		if w.options.Leader != "" && !r.LeadsAfterRecovery() {
			missing[judge.LeaderReturnsCheck] = errors.New("no instance acts as the leader, but the lab was starved of CPU")
		}
		return missing
	})
}
