package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/predict"
	"github.com/etcdrill/etcdrill/sop/internal/remedy"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// An offerer goes through the diagnoses in order, and decides which remedies are offered now. It withholds
// one that would be refused, or that follows one after which the cluster has other members. The next
// status offers it again.
type offerer struct {
	view     view.View
	blocker  string            // the ID of the diagnosis that all later ones wait for
	starter  string            // the ID of a diagnosis whose remedy starts a member
	offerers map[string]string // the ID of the diagnosis that offers a remedy, by remedyKey
}

func withholdRefused(v view.View, all []Diagnosed) []Diagnosed {
	o := offerer{view: v, offerers: map[string]string{}}
	for i := range all {
		d := &all[i]
		if choosesData(*d) {
			o.offerChoices(d)
		}
		if at := slices.IndexFunc(d.Remedy, isRepair); at >= 0 {
			o.waitFor(o.prerequisite(*d, d.Remedy[at], all[i+1:]))
			o.offerRemedy(d, d.Remedy[at])
		} else if o.makesOthersGuess(*d) {
			o.waitFor(d.Rule.ID)
		}
		referToOutage(d, all[:i])
	}
	return all
}

// choosesData reports whether a diagnosis has choices that other repairs depend on. Those of a client do not.
func choosesData(d Diagnosed) bool { return len(d.Choices) > 0 && d.Client.File == "" }

// referToOutage gives advice to a failure whose rule has none while an earlier, critical one lasts.
func referToOutage(d *Diagnosed, earlier []Diagnosed) {
	hasAdvice := d.NeedsPerson() || len(d.Remedy)+len(d.Choices) > 0
	if hasAdvice || d.Severity == advice.SeverityInfo {
		return
	}
	for _, e := range earlier {
		if e.Severity == advice.SeverityCritical && e.Rule.ID != d.Rule.ID {
			d.Manual = "Repair " + e.Rule.ID + " first; status then says what this still needs."
			return
		}
	}
}

// isRepair reports whether a command is a call that does more than diagnose again.
func isRepair(c advice.Command) bool { return c.IsCall() && !c.Calls(advice.TargetStatus) }

// waitFor makes the remaining diagnoses wait for one, unless they wait already.
func (o *offerer) waitFor(id string) { o.blocker = cmp.Or(o.blocker, id) }

// offerChoices withholds all choices if one would be refused: the rest would make the decision.
func (o *offerer) offerChoices(d *Diagnosed) {
	if o.blocker != "" && o.blocker != d.Rule.ID {
		d.Depends = Dependence{On: o.blocker, OwnManual: "You may have to choose between the copies afterwards."}
		d.Manual = "Repair " + o.blocker + " first; status then says whether you have to choose between the copies."
		d.Hint, d.Choices = advice.Text{}, nil
		return
	}
	o.waitFor(d.Rule.ID)
	for _, c := range d.Choices {
		if r := predict.SequenceRefusal(o.view, c.Commands); r != nil {
			d.Manual = "Do not start or restart a member."
			d.Hint = advice.Say("One choice is to keep " + c.Keeps + ", but ").Join(obstacleText(r))
			d.Choices = nil
			return
		}
	}
}

// makesOthersGuess reports whether a diagnosis without a repair leaves so much unknown that any other
// remedy would be a guess.
func (o *offerer) makesOthersGuess(d Diagnosed) bool {
	if d.Rule.ID == health.ClusterUnreachable {
		if _, mayRun := health.RunningHiddenPeers(o.view); mayRun > 0 || len(health.StrayHosts(o.view)) > 0 {
			return true
		}
	}
	asksForRoot := slices.ContainsFunc(d.Remedy, func(c advice.Command) bool { return c.Has(advice.FlagSudo) })
	return d.Severity == advice.SeverityCritical && asksForRoot
}

// prerequisite returns the ID of a diagnosis that has to be resolved before d's first repair, or "".
func (o *offerer) prerequisite(d Diagnosed, repair advice.Command, later []Diagnosed) string {
	if d.Rule.ID == "member-not-in-inventory" && repair.Calls(advice.TargetAddMember) {
		return o.starter // the data of a member is compared only once it runs
	}
	choice := slices.IndexFunc(later, choosesData)
	if choice >= 0 && advice.CallsAny(d.Remedy, advice.TargetRestore) {
		return later[choice].Rule.ID // a restore keeps one copy, which would make that choice
	}
	return ""
}

func (o *offerer) offerRemedy(d *Diagnosed, firstRepair advice.Command) {
	calls := describeCalls(d.Remedy)
	if o.blocker != "" {
		d.Depends = Dependence{On: o.blocker, OwnManual: plan.FormatText(o.view, d.Instructions())}
		d.withhold(advice.Say("Repair " + o.blocker + " first; status then says whether this still needs " + calls + "."))
		return
	}
	obstacle := predict.Refusal(o.view, firstRepair)
	if obstacle == nil {
		obstacle = remedy.Shorten(&d.Finding, o.view)
	}
	switch earlier := o.offerers[remedyKey(d.Remedy)]; {
	case earlier != "":
		d.Depends = Dependence{On: earlier, OwnManual: plan.FormatText(o.view, d.Instructions()), SharesRemedy: true}
		d.withhold(advice.Say("The commands above repair this too."))
	case obstacle != nil:
		d.withhold(advice.Say("The remedy is " + calls + ", but ").Join(obstacleText(obstacle)))
	case d.Severity != advice.SeverityInfo && o.changesMembers(d.Remedy):
		o.waitFor(d.Rule.ID)
	default:
		o.offerers[remedyKey(d.Remedy)] = d.Rule.ID
		o.offerers[remedyKey(d.Remedy[:1])] = d.Rule.ID
		if firstRepair.Calls(advice.TargetStartMember, advice.TargetRepairMember) {
			o.starter = d.Rule.ID
		}
	}
}

// changesMembers reports whether other members serve after a remedy. During an outage, any remedy counts.
func (o *offerer) changesMembers(commands []advice.Command) bool {
	return !o.view.Linear || advice.CallsAny(commands,
		advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetRestore, advice.TargetCreateCluster)
}

// remedyKey is equal for remedies with the same commands.
func remedyKey(commands []advice.Command) string { return fmt.Sprintf("%#v", commands) }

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
	if r.Hint != "" {
		text = text.Add(": ").Join(plan.HintOf(r))
	}
	return text.Add(".")
}

// withhold replaces the remedy with the reason why it is not offered.
func (d *Diagnosed) withhold(why advice.Text) {
	if !d.Hint.IsEmpty() {
		d.Hint = d.Hint.Add(" ")
	}
	d.Hint = d.Hint.Join(why)
	d.Remedy, d.Loses = nil, ""
}
