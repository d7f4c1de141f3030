package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Advice is checked with the safeguards of the procedure that it names, so that it never
// offers a command that is bound to be refused.

// ProcedureOf returns the procedure that a call would run now. It reports false for calls
// whose refusals a View of status cannot predict.
func ProcedureOf(a advice.Command, v view.View) (plan.Procedure, bool) {
	arg := a.Operand()
	list, stamp := strings.Split(arg, ","), step.Stamp(v.Taken)
	var clean *bool
	if a.Has(advice.FlagClean) {
		clean = new(true)
	}
	switch a.Target {
	case advice.TargetAddMember:
		return procedure.AddMember{Host: arg}, true
	case advice.TargetRemoveMember:
		return procedure.RemovalOf(v, arg, stamp), true
	case advice.TargetMigrate:
		return procedure.Migrate{Hosts: list, Stamp: stamp, Patient: true}, true
	case advice.TargetStartMember:
		return procedure.StartMember{Hosts: list}, true
	case advice.TargetStopMember:
		return procedure.StopMember{Hosts: list}, true
	case advice.TargetRepairMember:
		return procedure.RepairMember{Hosts: list, Since: v.Taken}, true
	case advice.TargetRestart:
		return procedure.Restart{Since: v.Taken}, true
	case advice.TargetReloadConfig:
		only, _ := a.Flag(advice.FlagOnly)
		return procedure.ReloadConfig{Only: strings.FieldsFunc(only, func(r rune) bool { return r == ',' }), Settings: a.Has(advice.FlagSettings), Restart: a.Has(advice.FlagRestart), VIPs: a.Has(advice.FlagVIPs), Since: v.Taken}, true
	case advice.TargetUpgrade:
		return procedure.Upgrade{Version: arg, Down: a.Has(advice.FlagDowngrade)}, true
	case advice.TargetClientEnv:
		return procedure.InstallClientEnv{}, a.Has(advice.FlagInstall)
	case advice.TargetCompact:
		return procedure.Compact{Revision: v.Revision()}, true
	case advice.TargetDefrag:
		return procedure.Defragment{}, true
	case advice.TargetAlarmDisarm:
		return procedure.DisarmAlarm{}, true
	case advice.TargetRotateCerts:
		if phase, given := a.Flag(advice.FlagCA); given {
			return procedure.RotateAuthority{Stride: view.Stride(phase), Stamp: stamp}, true
		}
		return procedure.RotateCerts{Since: v.Taken}, true
	case advice.TargetDestroyCluster:
		return procedure.DestroyCluster{Clean: clean, Stamp: stamp}, true
	case advice.TargetPurgeCluster:
		return procedure.PurgeCluster{}, true
	}
	return nil, false
}

// WouldRefuse returns the refusal that a call would meet now, or nil.
func WouldRefuse(v view.View, a advice.Command) *plan.Refusal {
	if !view.ExtrasOf(&v).Examined { // a procedure's own observation may not have asked for the tools
		view.ExtrasOf(&v).AssumedSafeguards = slices.Concat(view.ExtrasOf(&v).AssumedSafeguards, []string{safeguard.Etcdutl})
	}
	p, ok := ProcedureOf(a, v)
	if !ok {
		p, needs := recoveryOf(a, v)
		if r := FirstRefusal(v, needs, a.WaiversOf); r != nil || p == nil {
			return r
		}
		view.ExtrasOf(&v).WaivedSafeguards = a.WaiversOf
		return RefusalFor(v, p, view.ExtrasOf(&v).WaivedSafeguards)
	}
	if a.Calls(advice.TargetStartMember, advice.TargetRepairMember, advice.TargetAddMember) {
		needs := []plan.Safeguard{hostsConnected(strings.Split(a.Operand(), ",")...)}
		if m, _ := v.At(a.Operand()); m.Learner && a.Calls(advice.TargetAddMember) { // for its promotion
			needs = append(needs, guard.EveryVoterAnswers())
		}
		if r := FirstRefusal(v, needs, a.WaiversOf); r != nil {
			return r
		}
	}
	if _, looksFurther := plan.ProcedureAs[plan.VersionTargeter](p); looksFurther || a.Calls(advice.TargetRotateCerts) && a.HasArguments() && !health.CAExpired(v) {
		return FirstRefusal(v, []plan.Safeguard{guard.CredentialsValid(), guard.QuorumHolds(), guard.EveryVoterAnswers()}, a.WaiversOf)
	}
	return RefusalFor(v, p, a.WaiversOf)
}

// RefusalFor returns the refusal that a procedure would meet before its first change, or nil.
func RefusalFor(v view.View, p plan.Procedure, waived []string) *plan.Refusal {
	pl, err := engine.InitialPlan(p, v)
	if r, refused := errors.AsType[*plan.Refusal](err); refused && !slices.Contains(view.ExtrasOf(&v).AssumedSafeguards, r.Safeguard) {
		return r
	}
	if pl.Empty() {
		return FirstRefusal(v, pl.Reached, waived)
	}
	needs := pl.Needs
	if i := slices.IndexFunc(pl.Steps(), func(s plan.Step) bool { return s.Act != nil && s.Until(v) != nil }); i >= 0 {
		needs = slices.Concat(needs, pl.Steps()[i].Needs)
	}
	return FirstRefusal(v, needs, waived)
}

// FirstRefusal returns the first of some safeguards that is sure to refuse. It skips what
// time may repair, what only root can see, and hosts that were not observed.
func FirstRefusal(v view.View, needs []plan.Safeguard, waived []string) *plan.Refusal {
	for _, s := range needs {
		if slices.Contains(view.ExtrasOf(&v).AssumedSafeguards, s.Name) {
			continue
		}
		why := plan.UnwaivedError(s, s.Holds(v), waived)
		r, refused := errors.AsType[*plan.Refusal](why)
		if why != nil && view.ExtrasOf(&v).Examined && s.Passing == plan.Electing { // Examine has already waited for an election
			if _, led := v.Leader(); refused && r.Host != "" || !led && (v.Linear || s.Name == safeguard.Quorum) {
				r, _ = errors.AsType[*plan.Refusal](plan.AsRefusal(s, why))
				return r
			}
		}
		lasting := view.ExtrasOf(&v).Examined && s.Name == guard.SameMemberList().Name // Examine has checked that twice
		if !refused || s.Passing != plan.Brief && !plan.IsCertainRefusal(why) && !lasting {
			continue
		}
		if _, observed := v.Host(r.Host); r.Host != "" && !observed && slices.Contains([]string{safeguard.Reachable, safeguard.ReferencesReachable}, s.Name) {
			continue
		}
		r, _ = errors.AsType[*plan.Refusal](plan.AsRefusal(s, why))
		return r
	}
	return nil
}

// firstAccepted returns the first remedy whose first command would not be refused, or else
// the last one.
func firstAccepted(v view.View, remedies ...[]advice.Command) []advice.Command {
	for _, r := range remedies[:len(remedies)-1] {
		if WouldRefuse(v, r[0]) == nil {
			return r
		}
	}
	return remedies[len(remedies)-1]
}

// withholdRefused removes each remedy that would be refused now, or that follows one after
// which the cluster has other members. The next status offers it again.
func withholdRefused(v view.View, all []Diagnosed) []Diagnosed {
	var first string                 // ID of the diagnosis that all later ones wait for
	offeredBy := map[string]string{} // the ID of the diagnosis that has a remedy, by that remedy
	var starting string              // ID of a diagnosis whose remedy starts a member; its data is compared only then
	_, mayRun := health.RunningHiddenPeers(v)
	for i := range all {
		d := &all[i]
		at := slices.IndexFunc(d.Remedy, func(a advice.Command) bool { return a.IsCall() && !a.Calls(advice.TargetStatus) })
		if len(d.Choices) > 0 && first != "" && first != d.Rule.ID {
			d.Depends = advice.Dependence{On: first, OwnManual: "You may have to choose between the copies afterwards."}
			d.Choices, d.Manual = nil, "Repair "+first+" first; status then says whether you have to choose between the copies."
		}
		if len(d.Choices) > 0 {
			checkChoices(&d.Finding, v)
			first = d.Rule.ID
		}
		if d.Rule.ID == health.ClusterUnreachable && at < 0 && (mayRun > 0 || len(health.StrayHosts(v)) > 0) { // no member may be started
			first = cmp.Or(first, d.Rule.ID)
		}
		asksForRoot := slices.ContainsFunc(d.Remedy, func(a advice.Command) bool { return a.Has(advice.FlagSudo) })
		if d.Severity == advice.SeverityCritical && at < 0 && asksForRoot { // any other remedy would be a guess
			first = cmp.Or(first, d.Rule.ID)
		}
		if at < 0 {
			continue
		}
		var calls []string
		for _, a := range d.Remedy {
			if a.IsCall() {
				calls = append(calls, a.Title())
			}
		}
		named := strings.Join(calls, ", then ")
		if d.Rule.ID == "member-not-in-inventory" && d.Remedy[at].Calls(advice.TargetAddMember) {
			first = cmp.Or(first, starting)
		}
		// A restore keeps one copy, which would make the choice that a later diagnosis leaves open.
		choice := slices.IndexFunc(all[i+1:], func(later Diagnosed) bool { return len(later.Choices) > 0 })
		if first == "" && choice >= 0 && slices.ContainsFunc(d.Remedy, func(a advice.Command) bool { return a.Calls(advice.TargetRestore) }) {
			first = all[i+1+choice].Rule.ID
		}
		var r *plan.Refusal
		if first == "" {
			r = WouldRefuse(v, d.Remedy[at])
		}
		if first == "" && r == nil {
			r = shorten(&d.Finding, v)
		}
		switch {
		case first != "":
			d.Depends = advice.Dependence{On: first, OwnManual: d.Manual}
			withhold(&d.Finding, "Repair "+first+" first; status then says whether this still needs "+named+".")
		case offeredBy[fmt.Sprint(d.Remedy)] != "":
			d.Depends = advice.Dependence{On: offeredBy[fmt.Sprint(d.Remedy)], OwnManual: d.Manual}
			d.sharesRemedy = true
			withhold(&d.Finding, "The commands above repair this too.")
		case r != nil:
			withhold(&d.Finding, "The remedy is "+named+", but "+obstacleText(r))
		case d.Severity != advice.SeverityInfo && (!v.Linear || slices.ContainsFunc(d.Remedy, func(a advice.Command) bool {
			return a.Calls(advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetRestore, advice.TargetCreateCluster)
		})):
			first = d.Rule.ID
		default:
			offeredBy[fmt.Sprint(d.Remedy)], offeredBy[fmt.Sprint(d.Remedy[:1])] = d.Rule.ID, d.Rule.ID
			if d.Remedy[at].Calls(advice.TargetStartMember, advice.TargetRepairMember) {
				starting = d.Rule.ID
			}
		}
	}
	return all
}

func obstacleText(r *plan.Refusal) string {
	why := plan.ShortenRPCErrors(r.Found) + guard.ColonSuffix(advice.PlainHint(r.Hint))
	return fmt.Sprintf("safeguard %s would refuse it now: %s.", r.Safeguard, strings.TrimSpace(why))
}

// shorten ends a remedy before a later call that would be refused, if a removal has made progress
// by then and has cost no voter. Otherwise it returns the refusal that is in the way.
func shorten(f *advice.Finding, v view.View) *plan.Refusal {
	at, r := LaterRefusal(v, f.Remedy)
	if r == nil || !f.Remedy[at-1].Calls(advice.TargetRemoveMember, advice.TargetAddMember) {
		return r
	}
	for _, s := range removedForGood(v, f.Remedy[:at]) {
		if !mustRebuild(v, s) {
			return r
		}
		// A corrupt member harms the cluster for as long as it is in it.
		if obstacle := obstacleOnHost(v, f.Remedy, s.Host); obstacle != nil && view.DivergenceEvidence(v, s.Host) == nil {
			return obstacle
		}
	}
	f.Remedy = append(f.Remedy[:at:at], advice.Status())
	return nil
}

// removedForGood returns the voters that some calls remove from hosts that are up, and do not add again.
func removedForGood(v view.View, calls []advice.Command) []view.MemberState {
	return view.MemberStatesWhere(v, func(s view.MemberState) bool {
		isCalled := func(target advice.TargetName) bool {
			return slices.ContainsFunc(calls, func(a advice.Command) bool { return a.Calls(target) && a.Operand() == s.Host })
		}
		return s.Listed && !view.IsJoining(s.Member) && s.Reachable && isCalled(advice.TargetRemoveMember) && !isCalled(advice.TargetAddMember)
	})
}

// obstacleOnHost returns a refusal of a remedy that is about one host, and so would remain when the
// rest of the cluster has been repaired.
func obstacleOnHost(v view.View, remedy []advice.Command, name string) *plan.Refusal {
	for {
		_, r := LaterRefusal(v, remedy)
		switch {
		case r == nil || slices.Contains(view.ExtrasOf(&v).AssumedSafeguards, r.Safeguard):
			return nil
		case r.Host == name:
			return r
		}
		view.ExtrasOf(&v).AssumedSafeguards = slices.Concat(view.ExtrasOf(&v).AssumedSafeguards, []string{r.Safeguard})
	}
}

// checkChoices withholds all choices if one would be refused: the rest would make the decision.
func checkChoices(f *advice.Finding, v view.View) {
	for _, c := range f.Choices {
		r := WouldRefuse(v, c.Commands[0])
		if r == nil {
			_, r = LaterRefusal(v, c.Commands)
		}
		if r != nil {
			f.Choices, f.Manual = nil, "Do not start or restart a member. One choice is to keep "+c.Keeps+", but "+obstacleText(r)
			return
		}
	}
}

func withhold(f *advice.Finding, why string) {
	f.Manual, f.Remedy, f.Loses = strings.TrimSpace(f.Manual+" "+why), nil, ""
}
