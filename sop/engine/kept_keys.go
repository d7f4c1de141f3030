package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A release without fences leaves a record on the admin host if its repair ends too early; see view.KeptKey.

// checkAbandonedKeys fails a repair if a replica that lacks rows was promoted after an earlier one had ended.
func (pv *postgresVerdict) checkAbandonedKeys(ctx context.Context, v view.View) error {
	var remaining []view.KeptKey
	var failures []error
	all := pv.observer.StateDir().ReadKeptKeys()
	target := plan.TargetOf(pv.procedure)
	isForThisRun := func(kept view.KeptKey) bool { return kept.By == target || recovery.StartsMembers(target) }
	if !slices.ContainsFunc(all, isForThisRun) {
		return nil
	}
	var prefixes []string
	for _, kept := range all {
		prefixes = append(prefixes, kept.Prefix)
	}
	v = observe.AddLiveScopes(ctx, pv.observer, v, prefixes)
	for _, kept := range all {
		fate := recovery.FateOf(v, kept)
		if fate.IsOpen {
			remaining = append(remaining, kept)
		}
		if fate.Loss != "" && !slices.Contains(pv.lostRows, fate.Advice) {
			failures = append(failures, PostgresError{errors.New(fate.Loss)})
			pv.lostRows = append(pv.lostRows, fate.Advice)
		}
	}
	if err := pv.observer.StateDir().WriteKeptKeys(remaining); err != nil { // the repair matters more than its record
		failures = append(failures, pv.warn(err.Error()))
	}
	return errors.Join(failures...)
}
