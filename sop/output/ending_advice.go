package output

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The last lines of a run say how to go on. They use the rules of status.

// obstacle returns the refusal that the same command would meet if it were run again now.
func (o Ending) obstacle() *plan.Refusal {
	v := o.Result.View
	if r, refused := errors.AsType[*plan.Refusal](o.Err); refused {
		if r.Safeguard == safeguard.Consent || r.Safeguard == safeguard.NotAfter { // the next command line differs
			return nil
		}
		return r
	}
	if o.Err == nil || errors.Is(o.Err, engine.ErrPlanChanged) || len(v.Hosts) == 0 {
		return nil
	}
	if o.interrupted() && plan.TraitsOf(o.Procedure).Awaits(v) != nil {
		return nil // the next run waits for that
	}
	if !o.Result.Changed && o.interrupted() {
		return nil
	}
	p, err := o.Procedure.Plan(v) // its precheck may forbid the state that this run created
	if r, refused := errors.AsType[*plan.Refusal](err); refused {
		return r
	}
	return predict.FirstRefusal(v, p.Needs, o.Waive)
}

// hintObstacle says which other safeguard would refuse the first command of a hint. It is empty if none would.
func (o Ending) hintObstacle(r plan.Refusal) string {
	commands := r.Hint.Commands()
	first := slices.IndexFunc(commands, advice.Command.IsCall)
	if first < 0 || len(o.Result.View.Hosts) == 0 {
		return ""
	}
	call := commands[first]
	if call.NeedsUsersChoice() || !predict.IsPlannable(call) {
		return ""
	}
	next := predict.Refusal(o.Result.View, call)
	if next == nil || next.Safeguard == r.Safeguard {
		return ""
	}
	return fmt.Sprintf(". Safeguard %s would refuse %s now: %s", next.Safeguard, call.Target, plan.ShortenRPCErrors(next.Found))
}

// causes returns the diagnoses that explain an obstacle, or why it is not safe to walk away
// although the goal is reached.
func (o Ending) causes(obstacle *plan.Refusal) []diagnose.Diagnosed {
	v := o.Result.View
	var relevant func(d diagnose.Diagnosed) bool
	switch n := v.Votes(); {
	case !o.observed():
		return nil
	case obstacle != nil:
		relevant = func(d diagnose.Diagnosed) bool { return d.Explains(obstacle.Safeguard) }
	case o.Err != nil || o.expectsNoCluster():
		return nil
	case whyNotServing(v) != "" || guard.DataRisk(v) != "":
		relevant = func(d diagnose.Diagnosed) bool { return d.Severity == advice.SeverityCritical }
	case n.Dead > 0 && n.Spare() < 1:
		relevant = func(d diagnose.Diagnosed) bool { return d.Explains(safeguard.VotersAnswer) }
	default:
		return nil
	}
	all := slices.DeleteFunc(diagnose.ApplyRules(o.withoutOutdatedDials()), func(d diagnose.Diagnosed) bool { return !relevant(d) })
	if !v.Linear && len(all) > 1 { // the first says what to do about them all
		return all[:1]
	}
	return all
}

// withoutOutdatedDials returns the last View without the tests of the peer ports of the members that the run has
// started. Those tests may be from before the start, when nothing listened there.
func (o Ending) withoutOutdatedDials() view.View {
	v := o.Result.View
	if o.Err != nil { // a closed port may be why it has failed
		return v
	}
	v.Hosts = slices.Clone(v.Hosts)
	for _, s := range o.Result.Plan.Steps() {
		action := plan.TraitsOfAction(s.Act)
		if !action.StartsEtcd || !view.MemberStateOn(v, action.Host).Alive {
			continue
		}
		for i, h := range v.Hosts {
			v.Hosts[i].Facts.Dials = maps.Clone(h.Facts.Dials)
			delete(v.Hosts[i].Facts.Dials, view.WithoutScheme(v.PeerURL(action.Host)))
		}
	}
	return v
}

// hasWaitedInVainForVIP reports whether the run has failed because of a VIP that is still misplaced.
func (o Ending) hasWaitedInVainForVIP() bool {
	if o.Err == nil || o.interrupted() {
		return false
	}
	isInError := func(misplaced error) bool { return errors.Is(o.Err, misplaced) }
	return slices.ContainsFunc(step.MisplacedVIPs(o.Result.View), isInError)
}

// afterLostLockText sends the user to status, because another run may have done the work in another way.
func (o Ending) afterLostLockText() string {
	status := plan.FormatCommands(o.Caller, o.Result.View, []advice.Command{advice.StatusAsRoot()})[0]
	return "NOT safe to walk away: another run may have changed the cluster.\nGo on:   " + status + "\n"
}

// continueText returns the lines that say how to go on.
func (o Ending) continueText(obstacle *plan.Refusal, causes []diagnose.Diagnosed) string {
	v := o.Result.View
	r, refused := errors.AsType[*plan.Refusal](o.Err)
	switch {
	case errors.Is(o.Err, engine.ErrPlanChanged):
		return fmt.Sprintf("Go on:   %s -expect=%s   # after you have reviewed it\n", o.Command, o.Result.Plan.Digest(v))
	case errors.Is(o.Err, engine.ErrEditedSinceReview):
		return "Go on:   " + o.Command + " -plan -sudo   # undo that change first, unless you want it\n"
	case refused && r.Safeguard == safeguard.Consent && r.Hint.IsEmpty() && o.Result.Plan.Consent != nil:
		return "Go on:   " + o.Result.Plan.Consent.ByHand(o.Command) + "\n"
	case refused && r.Safeguard == safeguard.Consent:
		return "Go on:   " + o.Command + " -plan -sudo\n"
	case obstacle == nil && errors.As(o.Err, new(*guard.CrashLoop)):
		return "Later:   " + o.Command + "   # when the cause of that exit is removed\n"
	case obstacle == nil && o.hasWaitedInVainForVIP():
		status := plan.FormatCommands(o.Caller, v, []advice.Command{advice.StatusAsRoot()})[0]
		return "Go on:   " + status + "\nLater:   " + o.Command + "   # when the cause is removed\n"
	case errors.Is(o.Err, plan.ErrUsage) && !refused && !o.Result.Changed:
		return "" // the same command would have the same mistake
	case refused && r.Safeguard == safeguard.RunbookRecord:
		return "" // its hint has the commands that work
	case o.Err != nil && obstacle == nil:
		return "Go on:   " + o.Command + "\n"
	}
	var b strings.Builder
	var remedy, offered []advice.Command
	for _, d := range causes {
		offered = append(offered, d.Commands()...)
		if d.Condition() != "" { // status shows the commands with their condition
			d.Recommend(advice.StatusAsRoot())
		}
		remedy = append(remedy, d.Commands()...)
		if len(d.Choices()) > 0 {
			remedy = append(remedy, advice.StatusAsRoot())
		}
	}
	label := "Go on:  "
	for _, c := range slices.Compact(plan.FormatCommands(o.Caller, v, remedy)) {
		fmt.Fprintf(&b, "%s %s\n", label, c)
		label = "Then:   "
	}
	// A remedy that calls this procedure, or builds a new cluster, takes its place.
	replaced := obstacle != nil && slices.ContainsFunc(offered, func(a advice.Command) bool {
		p, _ := predict.ProcedureOf(a, v)
		return a.Calls(advice.TargetRestore, advice.TargetCreateCluster) || p != nil && p.String() == o.Procedure.String()
	})
	if obstacle != nil && !replaced && !safeguard.Named(obstacle.Safeguard).Lasting {
		when := "when the cause is removed"
		if !refused { // no refusal above names the safeguard
			when = "refused by " + obstacle.Safeguard + " until the cause is removed"
		}
		fmt.Fprintf(&b, "Later:   %s   # %s\n", o.Command, when)
	}
	return b.String()
}
