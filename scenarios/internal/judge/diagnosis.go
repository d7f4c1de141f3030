package judge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Diagnose asks status and the clients why a cluster that failed a check is broken. The faults must be removed.
// The restart check has asked already.
func (ev *Evidence) Diagnose(ctx context.Context) {
	if ev.Summary.Verdict != result.Violation || len(ev.Members) == 0 || result.CheckFailed(ev.Summary, result.RestartCheck) {
		return
	}
	var causes []wording.HostText
	for _, d := range ev.explainHosts(ctx, ev.diagnoses(ctx)) {
		ev.noteWhenBroken(ctx, d)
		isSaid := d.ID == "split-cluster" && ev.isSplit
		if rules.IsCause(d) && !isSaid {
			result.RemoveQuote(ev.Summary, rules.DiagnosisText(d))
			causes = append(causes, wording.HostText{Host: d.Host, Text: rules.DiagnosisText(d)})
		}
	}
	for _, cause := range wording.FoldHosts(causes) {
		ev.blameCause(result.DiagnosisCheck, cause)
	}
	if cause, since := rules.LockoutIn(ev.History); cause != "" && ev.isLockoutUnexplained() {
		ev.blameCause(result.ClientsCheck, cause)
		ev.noteMoment(result.ClientsCheck, since)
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
func (ev *Evidence) diagnoses(ctx context.Context) []sop.Diagnosis {
	due, _ := ev.askStatus(ctx, 0)
	return ev.withoutRestoredData(ctx, due)
}

// askStatus returns the diagnoses that need action, with those about certificates in the next days.
func (ev *Evidence) askStatus(ctx context.Context, daysAhead int) ([]sop.Diagnosis, error) {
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
	return slices.DeleteFunc(due, func(d sop.Diagnosis) bool { return ev.isAboutThePast(ctx, d) }), err
}

// lastingFaults returns the diagnoses that waiting does not change. A member that has never joined
// is among them, if etcd has not been started on the host of some member.
func (ev *Evidence) lastingFaults(ctx context.Context) []sop.Diagnosis {
	return slices.DeleteFunc(ev.diagnoses(ctx), func(d sop.Diagnosis) bool {
		if d.ID != "member-unstarted" {
			return !rules.Lasts(d)
		}
		return len(ev.hostsWhere(ctx, ev.Members, func(u host.Unit) bool { return u.Active == "inactive" })) == 0
	})
}

// NeedingAction reads the output of status -json.
func NeedingAction(o rig.Outcome) ([]sop.Diagnosis, error) {
	var report sop.Report
	if err := json.Unmarshal([]byte(o.Stdout), &report); err != nil {
		return nil, fmt.Errorf("read the output of status: %w: %s", err, rig.ErrorMessage(o.Stderr))
	}
	return slices.DeleteFunc(report.Diagnoses, func(d sop.Diagnosis) bool { return !d.NeedsAction() }), nil
}
