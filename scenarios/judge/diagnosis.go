package judge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// Diagnose asks status and the clients why a cluster that failed a check is broken. The faults must be removed.
// The restart check has asked already.
func (ev *Evidence) Diagnose(ctx context.Context) {
	if ev.Summary.Verdict != result.Violation || len(ev.Members) == 0 || result.CheckFailed(ev.Summary, result.RestartCheck) {
		return
	}
	facts := ev.runFacts()
	if stranded := ev.strandedServices(); len(stranded) > 0 && !facts.ClientsFailed {
		facts.ClientsFailed = true // what status says about those clients follows from it
		for _, cause := range wording.FoldHosts(stranded) {
			ev.blameCause(result.ClientsCheck, cause)
		}
	}
	found := rules.WithoutIdleRisks(ev.diagnoses(ctx), facts)
	ev.explainWrongMember(found, facts)
	found = ev.explainHosts(ctx, found)
	for _, d := range found {
		ev.noteWhenBroken(ctx, d)
	}
	var causes []wording.HostText
	for _, d := range rules.Causes(found, facts) {
		ev.unquote(d)
		causes = append(causes, wording.HostText{Host: d.Host, Text: rules.CauseText(d)})
	}
	for _, cause := range wording.FoldHosts(causes) {
		ev.blameCause(result.DiagnosisCheck, cause)
	}
	if cause, since := rules.LockoutIn(ev.History); cause != "" && ev.isLockoutUnexplained() {
		ev.blameCause(result.ClientsCheck, cause)
		ev.noteMoment(result.ClientsCheck, since)
	}
}

// explainWrongMember applies rules.WrongMember.
func (ev *Evidence) explainWrongMember(found []report.Diagnosis, facts rules.RunFacts) {
	r := rules.Rebuild{Scripts: ev.Quorum.Scripts, Found: found, Damaged: slices.Concat(facts.FaultedHosts, ev.Damage.broken)}
	if ev.Disaster != nil {
		r.Damaged = append(r.Damaged, ev.Disaster.Destroyed...)
	}
	for _, m := range ev.Quorum.monitors {
		r.Memberships = m.Memberships // between two monitors, a procedure was in control
		if cause, at := rules.WrongMember(r); cause != "" {
			ev.blameCause(result.WrongMemberCheck, cause)
			ev.noteMoment(result.WrongMemberCheck, at)
			return
		}
	}
}

// strandedServices explains why PostgreSQL has failed, if the file of a Patroni or a vip-manager has lost its
// last member. While PostgreSQL works, such a file is only a warning.
func (ev *Evidence) strandedServices() (causes []wording.HostText) {
	before, after := ev.Changes.before, ev.Changes.after
	hasFailed := result.CheckFailed(ev.Summary, rules.PostgresRecoversCheck) || result.CheckFailed(ev.Summary, rules.VIPFollowsCheck)
	if !hasFailed || before == nil || after == nil {
		return nil
	}
	for _, f := range changes.StrandedServices(before.State, after.State) {
		text := fmt.Sprintf("the client of %s on %s cannot find etcd: its file lists no member, only %s",
			f.Path, f.Host, strings.Join(after.Endpoints[f], ", "))
		causes = append(causes, wording.HostText{Host: f.Host, Text: text})
	}
	return causes
}

// runFacts returns what the lab knows about the run, and status does not.
func (ev *Evidence) runFacts() rules.RunFacts {
	facts := rules.RunFacts{
		LostUnsyncedData: ev.LostUnsyncedData,
		FailedToRecover:  ev.FailedToRecover(),
		SplitIsReported:  ev.isSplit,
		ClientsFailed:    result.CheckFailed(ev.Summary, result.ClientsCheck),
		ClientURLsFailed: result.CheckFailed(ev.Summary, ClientURLCheck),
		MembersMoved:     slices.ContainsFunc(ev.Members, ev.Rig.HasMoved),
	}
	if ev.marginsBefore != nil {
		facts.Before = *ev.marginsBefore
	}
	if before, after := ev.Changes.before, ev.Changes.after; before != nil && after != nil {
		facts.EditedHosts = changes.EditedHosts(before.State, after.State)
	}
	for _, f := range ev.Collected.Faults {
		facts.FaultedHosts = append(facts.FaultedHosts, f.Hosts...)
	}
	return facts
}

// unquote takes a diagnosis out of the reason of cluster-recovers, because it gets a reason of its own.
func (ev *Evidence) unquote(d report.Diagnosis) {
	if rules.IsSame(d, ev.recoveryFault) {
		reason := notRecovered(diagnosisError{ev.recoveryFault}).Error()
		result.Reword(ev.Summary, result.Finding{Checker: RecoversCheck, Verdict: result.Violation, Reason: reason}, notRecoveredText)
	}
}

// isLockoutUnexplained reports whether the errors of the lab's clients add something about the site's.
func (ev *Evidence) isLockoutUnexplained() bool {
	return !result.CheckFailed(ev.Summary, result.ClientsCheck) && ev.Rig.Unreached(ev.Members) == nil
}

func (ev *Evidence) blameCause(source, cause string) {
	result.BlameFinding(ev.Summary, result.Finding{Checker: source, Verdict: result.Violation, Reason: cause})
}

// diagnoses runs status. It returns nothing if that fails, and the checks then report what they saw.
func (ev *Evidence) diagnoses(ctx context.Context) []report.Diagnosis {
	due, _ := ev.askStatus(ctx, 0)
	return ev.withoutRestoredData(ctx, due)
}

// askStatus returns the diagnoses that need action, with those about certificates in the next days.
func (ev *Evidence) askStatus(ctx context.Context, daysAhead int) ([]report.Diagnosis, error) {
	ctx, stop := ev.Meter.WithTimeout(ctx, time.Minute)
	defer stop()
	command := ev.statusCommand()
	command.Env["ETCDRILL_DAYS_AHEAD"] = strconv.Itoa(daysAhead)
	o, err := ev.Rig.Command(ctx, command)
	if err != nil {
		return nil, fmt.Errorf("run status: %w", err)
	}
	due, err := NeedingAction(o)
	for i, d := range due { // status has the inventory's names
		due[i].Host = ev.Rig.Address(d.Host)
	}
	return slices.DeleteFunc(due, func(d report.Diagnosis) bool { return ev.isAboutStub(ctx, d) || ev.isAboutThePast(ctx, d) }), err
}

// isAboutStub reports whether a diagnosis rests on the silence of the lab's stub for Patroni, which never opens a
// REST API. What status finds in the stub's files, or by trying their endpoints, still counts.
func (ev *Evidence) isAboutStub(ctx context.Context, d report.Diagnosis) bool {
	switch {
	case !slices.Contains(ev.StubHosts, d.Host):
		return false
	case d.ID == "client-cannot-connect": // status tries only members, and endpoints-current reports a file without any
		clients, _ := ev.Rig.SiteClients(ctx, d.Host) // without the files, the diagnosis counts
		return slices.ContainsFunc(clients, func(c rig.SiteClient) bool { return c.IsService() && !ev.listsMember(c) })
	}
	return d.ID == "patroni-start-fails"
}

// lastingFaults returns the diagnoses that waiting does not change. A member that has never joined
// is among them, if etcd has not been started on the host of some member.
func (ev *Evidence) lastingFaults(ctx context.Context) []report.Diagnosis {
	return slices.DeleteFunc(ev.diagnoses(ctx), func(d report.Diagnosis) bool {
		if d.ID != "member-unstarted" {
			return !rules.Lasts(d)
		}
		return len(ev.hostsWhere(ctx, ev.Members, func(u host.Unit) bool { return u.Active == "inactive" })) == 0
	})
}

// NeedingAction reads the output of status -json.
func NeedingAction(o rig.Outcome) ([]report.Diagnosis, error) {
	var rep report.Report
	if err := json.Unmarshal([]byte(o.Stdout), &rep); err != nil {
		return nil, fmt.Errorf("read the output of status: %w: %s", err, rig.ErrorMessage(o.Stderr))
	}
	return slices.DeleteFunc(rep.Diagnoses, func(d report.Diagnosis) bool { return !d.NeedsAction() }), nil
}
