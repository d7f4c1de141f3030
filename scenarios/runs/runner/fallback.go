package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// If the user chose no lab, a scenario whose script meets a limit of the embedded lab runs again
// on the container lab. One that calls Ansible goes there at once.
//
// Each such run gets new containers. These are the scripts that change more than etcd's files,
// and resetting a host does not undo that.

// play runs a scenario, and falls back to the container lab if it has to.
func (spec SuiteSpec) play(ctx context.Context, sc scenario.Scenario, one execute.PlaySpec) execute.Result {
	needsEmbedded := sc.Lab != "" || sc.Mutant != ""
	mayFallBack := one.FallbackLock != nil && one.Stand == nil && !needsEmbedded
	if mayFallBack && execute.CallsAnsible(sc) {
		r, err := spec.playOnContainers(ctx, sc, execute.AnsibleLimit, one)
		if err != nil {
			return WithoutFallback(execute.LimitedResult(one, sc, execute.AnsibleLimit), err.Error())
		}
		return r
	}
	r := execute.Play(ctx, sc, one)
	limit := r.Limit
	if limit == "" || !mayFallBack || r.MissedTurn || ctx.Err() != nil {
		return r
	}
	again, err := spec.playOnContainers(ctx, r.Scenario, limit, one)
	if err != nil {
		return WithoutFallback(r, err.Error())
	}
	again.Seconds += r.Seconds
	return again
}

// playOnContainers returns an error if the container lab cannot run the scenario.
func (spec SuiteSpec) playOnContainers(ctx context.Context, sc scenario.Scenario, limit string, one execute.PlaySpec) (execute.Result, error) {
	report := cmp.Or[io.Writer](spec.Report, io.Discard)
	lock := one.FallbackLock
	lock.Lock()
	defer lock.Unlock()
	fmt.Fprintf(report, "%s: %s; trying the container lab\n", sc.Name, limit)
	stand, err := NewStand(ctx, spec.Machines, []scenario.Scenario{sc}, report)
	if err != nil {
		return execute.Result{}, err
	}
	r := execute.Play(ctx, sc, execute.AsFallback(one, stand, limit))
	if err := rig.RemoveStand(ctx, stand); err != nil {
		fmt.Fprintf(report, "warning: cannot remove the container lab: %v\n", err)
	}
	if r.Verdict == result.Skipped {
		return r, errors.New(strings.Join(r.Reasons, "; "))
	}
	return r, nil
}

// WithoutFallback gives a result that is unknown the reason why the container lab did not decide.
func WithoutFallback(r execute.Result, why string) execute.Result {
	r.Reasons = []string{r.Limit, "the container lab cannot run the scenario: " + why}
	return r
}
