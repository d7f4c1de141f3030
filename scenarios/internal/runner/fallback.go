package runner

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

// If the user chose no lab, a scenario whose script meets a limit of the embedded lab runs again
// on the container lab.
//
// Each such run gets new containers. These are the scripts that change more than etcd's files,
// and resetting a host does not undo that.

// play runs a scenario, and falls back to the container lab if it has to.
func (spec SuiteSpec) play(ctx context.Context, sc scenario.Scenario, one execute.PlaySpec) execute.Result {
	r := execute.Play(ctx, sc, one)
	limit := execute.LimitOf(r)
	needsEmbedded := scenario.ExtrasOf(&sc).Lab != "" || sc.Mutant != ""
	mayFallBack := execute.FallbackLock(one) != nil && one.Stand == nil && !needsEmbedded && !execute.MissedTurn(r)
	if limit == "" || !mayFallBack || ctx.Err() != nil {
		return r
	}
	again, err := spec.playOnContainers(ctx, r, one)
	if err != nil {
		return WithoutFallback(r, err.Error())
	}
	if again.Verdict == result.Skipped {
		return WithoutFallback(r, strings.Join(again.Reasons, "; "))
	}
	again.Seconds += r.Seconds
	return again
}

func (spec SuiteSpec) playOnContainers(ctx context.Context, first execute.Result, one execute.PlaySpec) (execute.Result, error) {
	report, limit := cmp.Or[io.Writer](spec.Report, io.Discard), execute.LimitOf(first)
	lock := execute.FallbackLock(one)
	lock.Lock()
	defer lock.Unlock()
	fmt.Fprintf(report, "%s: %s; trying the container lab\n", first.Scenario.Name, limit)
	stand, err := NewStand(ctx, spec.Machines, []scenario.Scenario{first.Scenario}, report)
	if err != nil {
		return execute.Result{}, err
	}
	r := execute.Play(ctx, first.Scenario, execute.AsFallback(one, stand, limit))
	if err := rig.RemoveStand(ctx, stand); err != nil {
		fmt.Fprintf(report, "warning: cannot remove the container lab: %v\n", err)
	}
	return r, nil
}

// WithoutFallback gives a result that is unknown the reason why the container lab did not decide.
func WithoutFallback(r execute.Result, why string) execute.Result {
	r.Reasons = []string{execute.LimitOf(r), "the container lab cannot run the scenario: " + why}
	return r
}
