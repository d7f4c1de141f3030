package judge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// status sees only the end of a run, and does not know that a script may have replaced the cluster on
// purpose. The lab also has the members' logs and the clients' errors.

// exitOf returns why etcd has exited on a host since the first script began, with the time of the first
// such exit. It is the zero Line if etcd has not, or has served since.
func (ev *Evidence) exitOf(ctx context.Context, name string) servicelog.Line {
	var log strings.Builder
	if len(ev.Quorum.Scripts) == 0 || ev.Rig.Backend.Logs(ctx, name, &log) != nil {
		return servicelog.Line{}
	}
	return rules.FirstExit(log.String(), ev.Quorum.Scripts[0].Began)
}

// withoutRestoredData corrects the diagnoses that take a member with restored data for a stranger. The
// cause is then why its etcd exits, or that nothing has started it.
func (ev *Evidence) withoutRestoredData(ctx context.Context, found []report.Diagnosis) (corrected []report.Diagnosis) {
	var strangers []string
	for _, d := range found {
		if d.ID == "member-foreign" && len(ev.Quorum.Scripts) > 0 {
			strangers = append(strangers, d.Host)
		}
	}
	for _, d := range found {
		if d.ID != "member-foreign" || len(strangers) == 0 {
			corrected = append(corrected, d)
			continue
		}
		switch exit := ev.exitOf(ctx, d.Host); {
		case exit.Text != "":
			d.ID, d.Message = "member-crash-loop", fmt.Sprintf("etcd on %s exits: %s", d.Host, exit)
		case len(ev.MembersWithout(strangers...)) > 0: // the others do have another cluster's data
		case slices.Contains(ev.stoppedMembers(ctx), d.Host):
			d.ID, d.Message = "member-stopped", fmt.Sprintf("etcd on %s has new data, and was not started", d.Host)
		default:
			continue
		}
		corrected = append(corrected, d)
	}
	return corrected
}

// noteWhenBroken finds the moment of a diagnosis: the first exit of its member, or else its last stop.
func (ev *Evidence) noteWhenBroken(ctx context.Context, d report.Diagnosis) {
	if !rules.Lasts(d) || !slices.Contains(ev.Members, d.Host) {
		return
	}
	at := ev.exitOf(ctx, d.Host).At
	if at.IsZero() {
		at = ev.Quorum.lastingStopOf(d.Host)
	}
	ev.noteMoment(RecoversCheck, at)
	if rules.IsCause(d) {
		ev.noteMoment(result.DiagnosisCheck, at)
	}
}

// lastingStopOf returns when a member was stopped that stayed down while it was observed, or zero.
func (q *quorumEvidence) lastingStopOf(name string) (at time.Time) {
	const lastProbes = time.Second
	for _, m := range q.monitors {
		for _, stop := range m.Stops {
			if stop.Host == name && !stop.Answered.IsZero() && m.Ended.Sub(stop.To) < lastProbes {
				at = stop.From
			}
		}
	}
	return at
}

// noteStopOfOutage dates an outage by the signal to the member whose stop began it. etcd can serve for
// seconds after that signal, and a playbook has then gone on to another task.
func (ev *Evidence) noteStopOfOutage(ctx context.Context, began time.Time, stops []quorum.Stop) {
	var latest time.Time
	for _, stop := range stops {
		var log strings.Builder
		if stop.From.Sub(began).Abs() < 2*time.Second && ev.Rig.Backend.Logs(ctx, stop.Host, &log) == nil {
			if at := rules.LastSignal(log.String(), began); at.After(latest) {
				latest = at
			}
		}
	}
	ev.noteMoment(result.QuorumCheck, latest)
}
