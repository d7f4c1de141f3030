package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
)

// The last lines of a run say how to go on and how to give up. They use the rules of status.

// obstacle returns the refusal that the same command would meet if it were run again now.
func (o Ending) obstacle() *Refusal {
	v := o.Result.View
	if r, refused := errors.AsType[*Refusal](o.Err); refused {
		if r.Safeguard == consentName || r.Safeguard == "not-after" { // the next command line differs
			return nil
		}
		return r
	}
	if o.Err == nil || errors.Is(o.Err, ErrPlanChanged) || len(v.Hosts) == 0 {
		return nil
	}
	if a, ok := ProcedureAs[Awaiter](o.Procedure); ok && a.Awaits(v) != nil && o.interrupted() {
		return nil // the next run waits for that
	}
	if !o.Result.Changed && o.interrupted() {
		return nil
	}
	plan, err := o.Procedure.Plan(v) // its Prechecker may forbid the state that this run created
	if r, refused := errors.AsType[*Refusal](err); refused {
		return r
	}
	return v.firstRefusal(plan.Needs, o.Waive)
}

// causes returns the diagnoses that explain an obstacle, or why it is not safe to walk away
// although the goal is reached.
func (o Ending) causes(obstacle *Refusal) []diagnosed {
	v := o.Result.View
	var relevant func(d diagnosed) bool
	switch n := v.Votes(); {
	case !o.observed():
		return nil
	case obstacle != nil:
		relevant = func(d diagnosed) bool { return d.explains(obstacle.Safeguard) }
	case o.Err != nil || o.meantToBeGone():
		return nil
	case v.notServing() != "" || dataAtRisk(v) != "":
		relevant = func(d diagnosed) bool { return d.severity == SeverityCritical }
	case n.Dead > 0 && n.Spare() < 1:
		relevant = func(d diagnosed) bool { return d.explains("voters-answer") }
	default:
		return nil
	}
	all := slices.DeleteFunc(v.diagnose(), func(d diagnosed) bool { return !relevant(d) })
	if !v.Linear && len(all) > 1 { // the first says what to do about them all
		return all[:1]
	}
	return all
}

// goOn returns the lines that say how to go on.
func (o Ending) goOn(obstacle *Refusal, causes []diagnosed, open []Step) string {
	v := o.Result.View
	r, refused := errors.AsType[*Refusal](o.Err)
	switch {
	case errors.Is(o.Err, ErrPlanChanged):
		return fmt.Sprintf("Go on:   %s -expect=%s   # after you have reviewed it\n", o.Command, o.Result.Plan.Digest(v))
	case refused && r.Safeguard == consentName && r.Hint == "" && o.Result.Plan.Consent != nil:
		return "Go on:   " + o.Result.Plan.Consent.ByHand(o.Command) + "\n"
	case refused && r.Safeguard == consentName:
		return "Go on:   " + o.Command + " -plan -sudo\n"
	case o.Err != nil && obstacle == nil && o.Result.Changed:
		return "Go on:   " + o.Command + "\n" + byHand(open, v)
	case o.Err != nil && obstacle == nil:
		return "Go on:   " + o.Command + "\n"
	}
	var b strings.Builder
	var remedy []advice
	for _, d := range causes {
		if remedy = append(remedy, d.remedy...); len(d.choices) > 0 {
			remedy = append(remedy, checkAgain().with(flagSudo))
		}
	}
	label := "Go on:  "
	for _, c := range o.Caller.commands(v, remedy) {
		fmt.Fprintf(&b, "%s %s\n", label, c)
		label = "Then:   "
	}
	// A remedy that calls this procedure, or builds a new cluster, takes its place.
	replaced := obstacle != nil && slices.ContainsFunc(remedy, func(a advice) bool {
		p, _ := a.procedure(v)
		return a.calls(targetRestore, targetCreateCluster) || p != nil && p.String() == o.Procedure.String()
	})
	if obstacle != nil && !replaced && !safeguard.Lasting(obstacle.Safeguard) {
		fmt.Fprintf(&b, "Later:   %s   # refused by %s until that is repaired\n", o.Command, obstacle.Safeguard)
	}
	return b.String()
}

// giveUp returns the lines that say how to roll back, if that is possible now.
func (o Ending) giveUp() string {
	v := o.Result.View
	if o.Err == nil || o.Result.Plan.GiveUp == "" || !o.Result.Changed && !o.pending() {
		return ""
	}
	a := parseCall(strings.Fields(o.Result.Plan.GiveUp))
	if !o.observed() {
		return "Give up: " + o.Caller.command(v, a) + "\n"
	}
	var r *Refusal
	if len(v.Hosts) > 0 { // safeguards need the facts of the hosts
		r = v.wouldRefuse(a)
	}
	switch {
	case r == nil:
	case r.Safeguard == "etcd_clean":
		a = a.withValue(flagClean, "true")
	case r.Safeguard == "references-reachable":
		a = v.skippingClients(a, a.operand())
	}
	if r != nil {
		if r = v.wouldRefuse(a); r != nil {
			return wrap("", "  ", fmt.Sprintf("A rollback with %s is not possible now. Safeguard %s would refuse it: %s", a.target, r.Safeguard, r.Found))
		}
	}
	text := "Give up: " + o.Caller.command(v, a) + "\n"
	if p, ok := a.procedure(v); ok && !a.calls(targetReloadConfig, targetMigrate, targetDestroyCluster) {
		if plan, err := p.Plan(v); err == nil {
			text += byHand(openSteps(plan, v), v)
		}
	}
	return text
}
