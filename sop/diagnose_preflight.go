package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Advice is checked with the safeguards of the procedure that it names, so that it never
// offers a command that is bound to be refused.

// procedure returns the procedure that a call would run now. It reports false for calls
// whose refusals a View of status cannot predict.
func (a advice) procedure(v View) (Procedure, bool) {
	arg := a.operand()
	list, stamp := strings.Split(arg, ","), Stamp(v.Taken)
	var clean *bool
	if a.has(flagClean) {
		clean = new(true)
	}
	switch a.target {
	case targetAddMember:
		return AddMember{Host: arg}, true
	case targetRemoveMember:
		return v.removal(arg, stamp), true
	case targetMigrate:
		return Migrate{Hosts: list, Stamp: stamp, Patient: true}, true
	case targetStartMember:
		return StartMember{Hosts: list}, true
	case targetStopMember:
		return StopMember{Hosts: list}, true
	case targetRepairMember:
		return RepairMember{Hosts: list, Since: v.Taken}, true
	case targetRestart:
		return Restart{Since: v.Taken}, true
	case targetReloadConfig:
		only, _ := a.flag(flagOnly)
		return ReloadConfig{Only: strings.FieldsFunc(only, func(r rune) bool { return r == ',' }), Settings: a.has(flagSettings), Restart: a.has(flagRestart), VIPs: a.has(flagVIPs), Since: v.Taken}, true
	case targetUpgrade:
		return Upgrade{Version: arg, Down: a.has(flagDowngrade)}, true
	case targetCompact:
		return Compact{Revision: v.Revision()}, true
	case targetDefrag:
		return Defragment{}, true
	case targetAlarmDisarm:
		return DisarmAlarm{}, true
	case targetRotateCerts:
		if phase, given := a.flag(flagCA); given {
			return RotateAuthority{Stride: Stride(phase), Stamp: stamp}, true
		}
		return RotateCerts{Since: v.Taken}, true
	case targetDestroyCluster:
		return DestroyCluster{Clean: clean, Stamp: stamp}, true
	case targetPurgeCluster:
		return PurgeCluster{}, true
	}
	return nil, false
}

// wouldRefuse returns the refusal that a call would meet now, or nil.
func (v View) wouldRefuse(a advice) *Refusal {
	if !v.examined { // a procedure's own observation may not have asked for the tools
		v.assumed = slices.Concat(v.assumed, []string{"etcdutl"})
	}
	p, ok := a.procedure(v)
	if !ok {
		p, needs := a.recovery(v)
		if r := v.firstRefusal(needs, a.waived); r != nil || p == nil {
			return r
		}
		v.waived = a.waived
		return v.refusalFor(p, v.waived)
	}
	if a.calls(targetStartMember, targetRepairMember, targetAddMember) {
		needs := []Safeguard{linked(strings.Split(a.operand(), ",")...)}
		if m, _ := v.At(a.operand()); m.Learner && a.calls(targetAddMember) { // for its promotion
			needs = append(needs, everyVoterAnswers())
		}
		if r := v.firstRefusal(needs, a.waived); r != nil {
			return r
		}
	}
	if _, looksFurther := ProcedureAs[VersionTargeter](p); looksFurther || a.calls(targetRotateCerts) && a.hasArguments() && !caExpired(v) {
		return v.firstRefusal([]Safeguard{mayAdminister(), quorate(), everyVoterAnswers()}, a.waived)
	}
	return v.refusalFor(p, a.waived)
}

// refusalFor returns the refusal that a procedure would meet before its first change, or nil.
func (v View) refusalFor(p Procedure, waived []string) *Refusal {
	plan, err := planFirst(p, v)
	if r, refused := errors.AsType[*Refusal](err); refused && !slices.Contains(v.assumed, r.Safeguard) {
		return r
	}
	if plan.Empty() {
		return v.firstRefusal(plan.Reached, waived)
	}
	needs := plan.Needs
	if i := slices.IndexFunc(plan.Steps(), func(s Step) bool { return s.Act != nil && s.Until(v) != nil }); i >= 0 {
		needs = slices.Concat(needs, plan.Steps()[i].Needs)
	}
	return v.firstRefusal(needs, waived)
}

// firstRefusal returns the first of some safeguards that is sure to refuse. It skips what
// time may repair, what only root can see, and hosts that were not observed.
func (v View) firstRefusal(needs []Safeguard, waived []string) *Refusal {
	for _, s := range needs {
		if slices.Contains(v.assumed, s.Name) {
			continue
		}
		why := s.unwaived(s.Holds(v), waived)
		r, refused := errors.AsType[*Refusal](why)
		if why != nil && v.examined && s.Passing == Electing { // Examine has already waited for an election
			if _, led := v.Leader(); refused && r.Host != "" || !led && (v.Linear || s.Name == "quorum") {
				r, _ = errors.AsType[*Refusal](refusalOf(s, why))
				return r
			}
		}
		lasting := v.examined && s.Name == sameList().Name // Examine has checked that twice
		if !refused || s.Passing != Brief && !certain(why) && !lasting {
			continue
		}
		if _, observed := v.Host(r.Host); r.Host != "" && !observed && slices.Contains([]string{"reachable", "references-reachable"}, s.Name) {
			continue
		}
		r, _ = errors.AsType[*Refusal](refusalOf(s, why))
		return r
	}
	return nil
}

// firstAccepted returns the first remedy whose first command would not be refused, or else
// the last one.
func (v View) firstAccepted(remedies ...[]advice) []advice {
	for _, r := range remedies[:len(remedies)-1] {
		if v.wouldRefuse(r[0]) == nil {
			return r
		}
	}
	return remedies[len(remedies)-1]
}

// withholdRefused removes each remedy that would be refused now, or that follows one after
// which the cluster has other members. The next status offers it again.
func (v View) withholdRefused(all []diagnosed) []diagnosed {
	var first string // ID of the diagnosis that all later ones wait for
	var offered []string
	var starting string // ID of a diagnosis whose remedy starts a member; its data is compared only then
	_, mayRun := runningUnseen(v)
	for i := range all {
		d := &all[i]
		at := slices.IndexFunc(d.remedy, func(a advice) bool { return a.isCall() && !a.calls(targetStatus) })
		if len(d.choices) > 0 && first != "" && first != d.rule.id {
			d.choices, d.manual = nil, "Repair "+first+" first; status then says whether you have to choose between the copies."
		}
		if len(d.choices) > 0 {
			d.checkChoices(v)
			first = d.rule.id
		}
		if d.rule.id == clusterUnreachable && at < 0 && (mayRun > 0 || len(v.strayHosts()) > 0) { // no member may be started
			first = cmp.Or(first, d.rule.id)
		}
		if at < 0 {
			continue
		}
		var calls []string
		for _, a := range d.remedy {
			if a.isCall() {
				calls = append(calls, a.title())
			}
		}
		named := strings.Join(calls, ", then ")
		if d.rule.id == "member-not-in-inventory" && d.remedy[at].calls(targetAddMember) {
			first = cmp.Or(first, starting)
		}
		// A restore keeps one copy, which would make the choice that a later diagnosis leaves open.
		choice := slices.IndexFunc(all[i+1:], func(later diagnosed) bool { return len(later.choices) > 0 })
		if first == "" && choice >= 0 && slices.ContainsFunc(d.remedy, func(a advice) bool { return a.calls(targetRestore) }) {
			first = all[i+1+choice].rule.id
		}
		var r *Refusal
		if first == "" {
			r = v.wouldRefuse(d.remedy[at])
		}
		if first == "" && r == nil {
			r = d.shorten(v)
		}
		switch {
		case first != "":
			d.withhold("Repair " + first + " first; status then says whether this still needs " + named + ".")
		case slices.Contains(offered, fmt.Sprint(d.remedy)):
			d.withhold("The commands above repair this too.")
		case r != nil:
			d.withhold("The remedy is " + named + ", but " + obstacleText(r))
		case d.severity != SeverityInfo && (!v.Linear || slices.ContainsFunc(d.remedy, func(a advice) bool {
			return a.calls(targetAddMember, targetRemoveMember, targetRestore, targetCreateCluster)
		})):
			first = d.rule.id
		default:
			offered = append(offered, fmt.Sprint(d.remedy), fmt.Sprint(d.remedy[:1]))
			if d.remedy[at].calls(targetStartMember, targetRepairMember) {
				starting = d.rule.id
			}
		}
	}
	return all
}

func obstacleText(r *Refusal) string {
	return fmt.Sprintf("safeguard %s would refuse it now: %s.", r.Safeguard, strings.TrimSpace(r.Found+because(r.Hint)))
}

// shorten ends a remedy before a later call that would be refused, if a removal has made progress
// by then. Otherwise it returns that refusal.
func (f *finding) shorten(v View) *Refusal {
	at, r := laterRefusal(v, f.remedy)
	if r == nil || !f.remedy[at-1].calls(targetRemoveMember, targetAddMember) {
		return r
	}
	f.manual, f.remedy = strings.TrimSpace(f.manual+" Afterwards, status says how to go on."), f.remedy[:at]
	return nil
}

// checkChoices withholds all choices if one would be refused: the rest would make the decision.
func (f *finding) checkChoices(v View) {
	for _, c := range f.choices {
		r := v.wouldRefuse(c.commands[0])
		if r == nil {
			_, r = laterRefusal(v, c.commands)
		}
		if r != nil {
			f.choices, f.manual = nil, "Do not start or restart a member. One choice is to keep "+c.keeps+", but "+obstacleText(r)
			return
		}
	}
}

func (f *finding) withhold(why string) {
	f.manual, f.remedy, f.loses = strings.TrimSpace(f.manual+" "+why), nil, ""
}
