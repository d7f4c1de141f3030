package scenarios

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/hook"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/sop"
)

// momentsOf returns the moments that a run without faults has reached.
func momentsOf(r Result) []search.Moment {
	// The steps and events that change the cluster, and what runs on their hosts.
	changes := map[sop.StepID]search.Host{
		sop.StepAddLearner: search.AnyHost, sop.StepStart: search.AnyHost, sop.StepPromote: search.Learner, sop.StepTransferLeader: search.Voter,
		sop.StepRemoveMember: search.AnyHost, sop.StepStop: search.AnyHost, sop.StepRestart: search.Voter, sop.StepDefragment: search.Voter,
		memberAdded: search.AnyHost, memberStarted: search.Voter, learnerStarted: search.Learner, promoted: search.Voter, memberRemoved: search.AnyHost,
	}
	procedure, calls, held := procedureOf(r.Scenario.Procedure), callSteps(), hook.HeldCalls()
	voters, counts := r.voters, visits{}
	all := []search.Moment{{Voters: voters}}
	for _, m := range r.Points {
		switch done := m.State == sop.Done; {
		case m.StepID == memberAdded, m.StepID == promoted, done && m.StepID == sop.StepPromote:
			voters++
		case m.StepID == learnerAdded, m.StepID == memberRemoved, done && m.StepID == sop.StepRemoveMember:
			voters--
		}
		at := before(m.StepID)
		if m.State != sop.Began || !procedure.hasStep(at) {
			continue
		}
		nth, again := counts.count(at, m)
		host, changing := changes[m.StepID]
		if host = max(host, search.AnyHost); m.Host == "" {
			host = search.NoHost
		}
		next := search.Moment{Step: at.Step, Nth: nth, Voters: voters, Changes: changing || calls[at.Step] || m.StepID == learnerAdded, Host: host, Reply: held[m.StepID] != ""}
		switch last := &all[len(all)-1]; {
		case again, repeatsCall(all, next.Step):
		case m.StepID == learnerAdded && last.Step == memberAdded, m.StepID == learnerStarted && last.Step == memberStarted:
			*last = next // one event with two names
		default:
			all = append(all, next)
		}
	}
	return all
}

// repeatsCall reports whether a call of etcdctl was made before, with only other such calls since.
// That is a retry or a loop that polls, whose length differs from run to run.
func repeatsCall(before []search.Moment, step string) bool {
	for _, m := range slices.Backward(before) {
		if !strings.HasPrefix(m.Step, "etcdctl-") {
			return false
		}
		if m.Step == step {
			return true
		}
	}
	return false
}

// outcomeOf classifies the run of a trial.
func outcomeOf(t search.Trial, r Result) search.Outcome {
	o := search.Outcome{Trial: t, Status: search.Passed}
	if r.Dir != "" {
		o.Report = runDir(r.Dir).path(reportFile)
	}
	because := func(status search.Status, f Finding) search.Outcome {
		line, _, _ := strings.Cut(f.Reason, "\n")
		o.Status, o.Cause, o.Reason = status, cmp.Or(f.Checker, f.kind()), strings.TrimPrefix(f.Checker+": "+line, ": ")
		return o
	}
	var main Procedure
	if i := slices.IndexFunc(r.Summary.Procedures, func(p Procedure) bool { return p.Main }); i >= 0 {
		main = r.Summary.Procedures[i]
	}
	warning := slices.IndexFunc(r.Summary.Warnings, func(f Finding) bool { return f.Checker == rerunWarning })
	switch f, violated := gravest(r.Summary.Blamed); {
	case violated && f.Checker == recoversCheck && main.Killed && isScript(commandWords(r.Scenario.Procedure)):
		// No script can prevent that it is killed between a stop and a start.
		return because(search.Warning, Finding{Checker: rerunWarning, Reason: "the script was killed, and a second run left a member down"})
	case violated:
		return because(search.Violation, f)
	case r.Verdict != Pass:
		o.Status, o.Reason = search.Inconclusive, r.firstReason()
	case warning >= 0:
		return because(search.Warning, r.Summary.Warnings[warning])
	case main.Killed || main.Status != 0:
		o.Status = search.Stopped
	}
	return o
}

// gravest returns the violation of a run that the others are most likely to follow from.
func gravest(blamed []Finding) (Finding, bool) {
	violations := slices.DeleteFunc(slices.Clone(blamed), func(f Finding) bool { return f.Verdict != Violation })
	if len(violations) == 0 {
		return Finding{}, false
	}
	rising := []string{recoversCheck, restartCheck, quorumCheck, "no-acked-write-lost"}
	return slices.MaxFunc(violations, func(a, b Finding) int { return slices.Index(rising, a.Checker) - slices.Index(rising, b.Checker) }), true
}
