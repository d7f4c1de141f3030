package explore

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// momentsOf returns the moments that a run without faults has reached.
func momentsOf(r execute.Result) []search.Moment {
	// The steps and events that change the cluster, and what runs on their hosts.
	changes := map[plan.StepID]search.Host{
		plan.StepAddLearner: search.AnyHost, plan.StepStart: search.AnyHost, plan.StepPromote: search.Learner, plan.StepTransferLeader: search.Voter,
		plan.StepRemoveMember: search.AnyHost, plan.StepStop: search.AnyHost, plan.StepRestart: search.Voter, plan.StepDefragment: search.Voter,
		moment.MemberAdded: search.AnyHost, moment.MemberStarted: search.Voter, moment.LearnerStarted: search.Learner, moment.Promoted: search.Voter, moment.MemberRemoved: search.AnyHost,
	}
	procedure, calls, held := scenario.ProcedureOf(r.Scenario.Procedure), moment.CallSteps(), hook.HeldCalls()
	voters, counts := r.VotersAtStart, moment.Counter{}
	all, hosts := []search.Moment{{Voters: voters}}, []string{""}
	for _, m := range r.Points {
		switch done := m.State == journal.Done; {
		case m.StepID == moment.MemberAdded, m.StepID == moment.Promoted, done && m.StepID == plan.StepPromote:
			voters++
		case m.StepID == moment.LearnerAdded, m.StepID == moment.MemberRemoved, done && m.StepID == plan.StepRemoveMember:
			voters--
		}
		at := moment.Before(m.StepID)
		if m.State != journal.Began || !procedure.HasStep(at) || m.Title == moment.CallOfTask {
			continue
		}
		nth, again := counts.Count(at, m)
		host, changing := changes[m.StepID]
		if procedure.IsCustom && !m.StepID.Known() { // it may do anything
			changing = true
		}
		if host = max(host, search.AnyHost); m.Host == "" {
			host = search.NoHost
		}
		next := search.Moment{Step: at.Step, Nth: nth, Voters: voters, Changes: changing || calls[at.Step] || m.StepID == moment.LearnerAdded, Host: host, Reply: held[m.StepID] != ""}
		next.StopsMember = (at.Step == "ssh" || moment.IsTask(at.Step)) && slices.Contains(r.StoppingMoments, m.N)
		switch last := &all[len(all)-1]; {
		case again, repeatsCall(all, next.Step):
		case m.StepID == moment.LearnerAdded && last.Step == moment.MemberAdded, m.StepID == moment.LearnerStarted && last.Step == moment.MemberStarted:
			*last = next // one event with two names
		default:
			all, hosts = append(all, next), append(hosts, m.Host)
		}
	}
	for i := len(all) - 1; slices.Contains(moment.EventNames(), all[i].Step); i-- {
		all[i].AfterLastCall = true
	}
	markRepeats(all, hosts)
	markPlaybook(all)
	return all
}

// markPlaybook prepares the moments of a run that has tasks. A fault at the task that stops a member comes
// too late for any health check, so the task before it is as promising.
func markPlaybook(moments []search.Moment) {
	if !slices.ContainsFunc(moments, func(m search.Moment) bool { return moment.IsTask(m.Step) }) {
		return
	}
	last := -1
	for i, m := range moments {
		moments[i].Slow = true
		if !moment.IsTask(m.Step) {
			continue
		}
		if m.StopsMember && last >= 0 {
			moments[last].Changes = true
		}
		last = i
	}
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
func outcomeOf(t search.Trial, r execute.Result) search.Outcome {
	o := search.Outcome{Trial: t, Status: search.Passed}
	if r.Dir != "" {
		o.Report = result.Dir(r.Dir).Path(result.ReportFile)
	}
	because := func(status search.Status, f result.Finding) search.Outcome {
		line, _, _ := strings.Cut(f.Reason, "\n")
		o.Status, o.Cause, o.Reason = status, cmp.Or(f.Checker, result.FindingKind(f)), strings.TrimPrefix(f.Checker+": "+line, ": ")
		return o
	}
	var main result.Procedure
	if i := slices.IndexFunc(r.Summary.Procedures, func(p result.Procedure) bool { return p.Main }); i >= 0 {
		main = r.Summary.Procedures[i]
	}
	warning := slices.IndexFunc(r.Summary.Warnings, func(f result.Finding) bool { return f.Checker == result.RerunWarning })
	switch f, violated := gravest(r.Summary.Blamed); {
	case violated && f.Checker == judge.RecoversCheck && main.Killed && scenario.IsScript(scenario.CommandWords(r.Scenario.Procedure)):
		// No script can prevent that it is killed between a stop and a start.
		return because(search.Warning, result.Finding{Checker: result.RerunWarning, Reason: "the script was killed, and a second run left a member down"})
	case violated:
		return because(search.Violation, f)
	case r.Verdict != result.Pass:
		o.Status, o.Reason = search.Inconclusive, runner.FirstReason(r)
	case warning >= 0:
		return because(search.Warning, r.Summary.Warnings[warning])
	case main.Killed || main.Status != 0:
		o.Status = search.Stopped
	}
	return o
}

const lostWriteCheck = "no-acked-write-lost"

// gravest returns the violation of a run that the others are most likely to follow from.
func gravest(blamed []result.Finding) (result.Finding, bool) {
	violations := slices.DeleteFunc(slices.Clone(blamed), func(f result.Finding) bool { return f.Verdict != result.Violation })
	if len(violations) == 0 {
		return result.Finding{}, false
	}
	rising := []string{judge.RecoversCheck, result.RestartCheck, result.QuorumCheck, result.OneClusterCheck, result.BackupCheck, lostWriteCheck}
	return slices.MaxFunc(violations, func(a, b result.Finding) int {
		return slices.Index(rising, a.Checker) - slices.Index(rising, b.Checker)
	}), true
}
