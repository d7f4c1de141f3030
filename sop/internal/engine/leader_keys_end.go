package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A run keeps a leader key only while it lives. This file has what it does about the keys that are still open at
// its end, and what a later run does about those that it had to abandon.

// RowsAtRiskOf returns sentences about the rows that a promotion may lose after a run, or has lost before it.
func RowsAtRiskOf(r Result) []string { return r.rowsAtRisk }

func isInterrupted(ctx context.Context, ofSteps error) bool {
	return ctx.Err() != nil || errors.Is(ofSteps, plan.ErrInterrupted)
}

// finish follows the steps. After a failure it goes on, if the members that were started before it elect a leader.
// After an interrupt it pauses the scopes.
func (k *keyKeeper) finish(ctx context.Context, ofSteps error) {
	brief := k.run.observer.Deadlines[plan.Brief]
	if !isInterrupted(ctx, ofSteps) {
		k.awaitKeys(ctx, brief, recovery.CrashRecoveryTime)
	}
	open := k.open()
	if len(open) == 0 || !isInterrupted(ctx, ofSteps) {
		return
	}
	k.isEnding.Store(true)
	k.note("pausing Patroni before the run ends; a second Ctrl-C ends it at once. " +
		strings.Join(describeEach(open, (*keptKey).DescribeRowsAtRisk), " "))
	k.awaitKeys(context.WithoutCancel(ctx), brief/2, brief)
}

// awaitKeys returns when no key is open, or after one of two timeouts.
func (k *keyKeeper) awaitKeys(ctx context.Context, withoutQuorum, withQuorum time.Duration) {
	began := k.run.observer.Now()
	for len(k.open()) > 0 {
		timeout := withoutQuorum
		if k.hasQuorum.Load() {
			timeout = withQuorum
		}
		if k.run.observer.Now().Sub(began) >= timeout || wait.Sleep(ctx, maxPollDelay) != nil {
			return
		}
	}
}

// observePauses lets the last lines of an interrupted run name the pauses that the keeper has stored.
func (r *run) observePauses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.observer.Deadlines[plan.Calling])
	defer cancel()
	if r.look(ctx, r.scope()) == nil {
		r.result.View = r.view
	}
}

// isAbandoned reports whether the key was neither left to its Patroni, nor replaced with a pause.
func (k *keptKey) isAbandoned() bool { return !k.isDone() || k.cannotPause }

// risks says which rows the abandoned keys put at risk, and how much time remains. The keeper has stopped.
func (k *keyKeeper) risks() []string {
	var abandoned []*keptKey
	for _, key := range k.keys {
		if key.isAbandoned() {
			abandoned = append(abandoned, key)
		}
	}
	return describeEach(abandoned, func(key *keptKey) string {
		return key.DescribeRowsAtRisk() + " " + key.DescribeTimeLeft(key.expiresAt, k.run.observer.Now())
	})
}

// describeEach describes the first few keys, and counts the others.
func describeEach(keys []*keptKey, describe func(*keptKey) string) (texts []string) {
	const shown = 3
	slices.SortFunc(keys, func(a, b *keptKey) int { return cmp.Compare(a.Prefix, b.Prefix) })
	for _, key := range keys[:min(shown, len(keys))] {
		texts = append(texts, describe(key))
	}
	if len(keys) > shown {
		texts = append(texts, fmt.Sprintf("More PostgreSQL clusters have this risk: %d.", len(keys)-shown))
	}
	return texts
}

// outcome adds the keeper's result to that of the steps.
func (k *keyKeeper) outcome(ctx context.Context, ofSteps error) error {
	var paused pausedError
	var failed error
	failures := map[string]error{}
	maps.Copy(failures, k.run.keyFailures)
	for _, key := range k.keys {
		switch {
		case key.failure != nil:
			failed = PostgresError{key.failure}
			failures[key.pause.Prefix] = key.failure
		case key.pausedFor != "" && key.isDone():
			paused = append(paused, key.Name()+" is paused, because "+key.pausedFor)
		}
	}
	switch {
	case isInterrupted(ctx, ofSteps):
		return cmp.Or(failed, ofSteps, ctx.Err())
	case len(paused) == 0:
		return cmp.Or(failed, ofSteps)
	}
	k.run.keyFailures = failures // they must not leave the other scopes paused
	slices.Sort(paused)
	return paused
}

// recordAbandonedKeys notes on the admin host which rows would be at risk if the run ended now. It is also called
// before the steps, because the run may be killed.
func (k *keyKeeper) recordAbandonedKeys() {
	kept := slices.Clone(k.earlier)
	for _, key := range k.keys {
		if key.isAbandoned() {
			kept = append(kept, key.Record(k.run.target()))
		}
	}
	k.run.writeKeptKeys(kept)
}

// writeKeptKeys only warns of a failure, because the repair matters more than its record.
func (r *run) writeKeptKeys(kept []view.KeptKey) {
	if err := r.observer.StateDir().WriteKeptKeys(kept); err != nil {
		_ = r.warn(err.Error()) // the next record fails too
	}
}

func (r *run) target() string {
	target := plan.TargetOf(r.procedure)
	return target
}

// checkAbandonedKeys fails a repair if a replica that lacks rows was promoted after an earlier one had ended.
func (r *run) checkAbandonedKeys(ctx context.Context) error {
	var remaining []view.KeptKey
	var failures []error
	all := r.observer.StateDir().ReadKeptKeys()
	isForThisRun := func(kept view.KeptKey) bool { return kept.By == r.target() || recovery.StartsMembers(r.target()) }
	if !slices.ContainsFunc(all, isForThisRun) {
		return nil
	}
	var prefixes []string
	for _, kept := range all {
		prefixes = append(prefixes, kept.Prefix)
	}
	v := observe.AddLiveScopes(ctx, r.observer, r.view, prefixes)
	for _, kept := range all {
		fate := recovery.FateOf(v, kept)
		if fate.IsOpen {
			remaining = append(remaining, kept)
		}
		if fate.Loss != "" && !slices.Contains(r.result.rowsAtRisk, fate.Advice) {
			failures = append(failures, PostgresError{errors.New(fate.Loss)})
			r.result.rowsAtRisk = append(r.result.rowsAtRisk, fate.Advice)
		}
	}
	r.writeKeptKeys(remaining)
	return errors.Join(failures...)
}
