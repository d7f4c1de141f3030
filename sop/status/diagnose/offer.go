package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// offer decides on the advice of a diagnosis that no other explains. It withholds what would be refused.
func (d *Diagnosed) offer(v view.View) {
	switch {
	case d.choosesData():
		d.blocksLater = true
		d.offerChoices(v)
	case slices.ContainsFunc(d.Commands(), isRepair):
		d.offerRemedy(v)
	default:
		d.blocksLater = d.makesOthersGuess(v)
	}
}

// choosesData reports whether a diagnosis has choices that other repairs depend on. Those of clients do not.
func (d Diagnosed) choosesData() bool {
	return len(d.Choices()) > 0 && d.Client.File == "" && len(d.PostgresClusters) == 0
}

// offerChoices withholds all choices if one would be refused: the rest would make the decision.
func (d *Diagnosed) offerChoices(v view.View) {
	for _, c := range d.Choices() {
		if r := predict.SequenceRefusal(v, c.Commands); r != nil {
			text := advice.Say("Do not start or restart a member. One choice is to keep " + c.Keeps + ", but ")
			d.Advice = advice.Steps{text.Join(obstacleText(r))}
			return
		}
	}
}

// offerRemedy blocks later repairs if other members serve after this one. During an outage, any repair counts.
func (d *Diagnosed) offerRemedy(v view.View) {
	obstacle := predict.Refusal(v, d.firstRepair())
	if obstacle == nil {
		obstacle = remedy.Shorten(&d.Finding, v)
	}
	if obstacle != nil {
		d.withhold(advice.Say("The remedy is " + describeCalls(d.Commands()) + ", but ").Join(obstacleText(obstacle)))
		return
	}
	changesMembers := advice.CallsAny(d.Commands(),
		advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetRestore, advice.TargetCreateCluster)
	d.blocksLater = d.needsAction() && (changesMembers || !v.Linear)
}

// makesOthersGuess reports whether a diagnosis without a repair leaves so much unknown that any other
// remedy would be a guess.
func (d Diagnosed) makesOthersGuess(v view.View) bool {
	if d.Rule.ID == health.ClusterUnreachable {
		if _, mayRun := health.RunningHiddenPeers(v); mayRun > 0 || len(health.StrayHosts(v)) > 0 {
			return true
		}
	}
	asksForRoot := slices.ContainsFunc(d.Commands(), func(c advice.Command) bool { return c.Has(advice.FlagSudo) })
	return d.Severity == advice.SeverityCritical && asksForRoot
}

// withhold replaces the remedy with the reason why it is not offered.
func (d *Diagnosed) withhold(why advice.Text) {
	d.Advise(advice.Remedy{})
	d.AddText(why)
}

// joinCalls gives one call for all hosts to the findings of a rule that have one call for each host,
// unless that call would be refused.
func joinCalls(v view.View, found []advice.Finding, target advice.TargetName) {
	var hosts []string
	var same []*advice.Finding
	for i, f := range found {
		isUnconditional := !f.NeedsPerson() && f.Condition() == ""
		if isUnconditional && isOnly(f.Commands(), advice.Run(target, f.Host)) {
			hosts, same = append(hosts, f.Host), append(same, &found[i])
		}
	}
	call := advice.Run(target, strings.Join(hosts, ","))
	if len(same) < 2 || !v.Linear || predict.Refusal(v, call) != nil {
		return
	}
	for _, f := range same {
		f.Recommend(call)
	}
}

// warnOfRepeatedFailure puts a condition on a remedy that repeats the last run, if the error that ended that
// run is still there: a member exits with it, or the finding reports it. Safeguards cannot predict such a failure.
func warnOfRepeatedFailure(v view.View, f *advice.Finding) {
	failed := v.Admin.FailedRun
	if failed.Procedure == "" || f.Condition() != "" {
		return
	}
	exiting := v.MemberStatesWhere(func(s view.MemberState) bool {
		return failed.EndedWith(s.Crash.Line)
	})
	isRepeated := func(c advice.Command) bool {
		p, isProcedure := predict.ProcedureOf(c, v)
		return isProcedure && p.String() == failed.Procedure
	}
	if failed.RefusedBy != "" && slices.ContainsFunc(f.Commands(), isRepeated) && settingsNeedRoot(v, f.Host) {
		f.Cause = advice.KnownCause("Safeguard " + failed.RefusedBy + " has refused the last run, " + failed.Procedure +
			". Only root can see whether its reason is still there.")
		f.Recommend(advice.StatusAsRoot())
		return
	}
	isReported := failed.EndedWith(f.Message) ||
		slices.ContainsFunc(f.Errors, func(err error) bool { return failed.EndedWith(err.Error()) })
	mayBeCorrected := slices.ContainsFunc(v.Hosts, func(h view.HostView) bool { return wasEditedByHand(v, h) })
	isUnchanged := len(exiting) > 0 || (isReported && !mayBeCorrected)
	condition := "you have removed the cause of that error"
	if len(exiting) > 0 {
		condition += " on " + view.JoinHosts(exiting)
	}
	if isUnchanged && slices.ContainsFunc(f.Commands(), isRepeated) {
		f.Add("The last run, " + failed.Procedure + ", has failed with the same error.")
		f.Advise(f.Remedy().OnlyIf(condition))
	}
}

func settingsNeedRoot(v view.View, name string) bool {
	return name != "" && plan.IsHiddenError(view.CheckReadableOn(v, name, v.LayoutOn(name).Conf))
}

// isRepair reports whether a command is a call that does more than diagnose again.
func isRepair(c advice.Command) bool { return c.IsCall() && !c.Calls(advice.TargetStatus) }

// firstRepair returns the zero Command if the remedy has no repair.
func (d Diagnosed) firstRepair() advice.Command {
	if at := slices.IndexFunc(d.Commands(), isRepair); at >= 0 {
		return d.Commands()[at]
	}
	return advice.Command{}
}

// isOnly reports whether some commands are one call, with the same arguments.
func isOnly(commands []advice.Command, call advice.Command) bool {
	return len(commands) == 1 && slices.Equal(commands[0].Words(), call.Words())
}

// describeCalls names the calls of a remedy in a sentence.
func describeCalls(commands []advice.Command) string {
	var titles []string
	for _, c := range commands {
		if c.IsCall() {
			titles = append(titles, c.Title())
		}
	}
	return strings.Join(titles, ", then ")
}

func obstacleText(r *plan.Refusal) advice.Text {
	found := strings.TrimSpace(plan.ShortenRPCErrors(r.Found))
	text := advice.Say("safeguard " + r.Safeguard + " would refuse it now: " + found)
	if !r.Hint.IsEmpty() {
		text = text.Add(": ").Join(r.Hint)
	}
	return text.Add(".")
}
