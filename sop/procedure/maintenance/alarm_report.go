package maintenance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An AlarmReport lists the alarms, whether their cause is gone, and the database sizes.
type AlarmReport struct {
	Alarms    []AlarmStatus `json:"alarms"`
	Databases []Database    `json:"databases"`
}

// An AlarmStatus is one alarm in an AlarmReport.
type AlarmStatus struct {
	Kind   string `json:"kind"`
	Member string `json:"member"`
	Host   string `json:"host,omitempty"`
	// Cause is why the alarm cannot be disarmed, and Remedy is what to do; both are empty
	// if it can be.
	Cause  string `json:"cause,omitempty"`
	On     string `json:"on,omitempty"` // the host on which the cause was found
	Remedy string `json:"remedy,omitempty"`
}

// A Database describes the size of a member's database.
type Database struct {
	Host    string `json:"host"`
	Size    int64  `json:"size"`
	Used    int64  `json:"used"`
	Quota   int64  `json:"quota,omitempty"` // zero if unknown
	Problem string `json:"problem,omitempty"`
}

// AlarmsOf summarizes the alarms in a View.
func AlarmsOf(v view.View) AlarmReport {
	r := AlarmReport{Alarms: []AlarmStatus{}}
	for _, a := range view.ActiveAlarms(v) {
		s := AlarmStatus{Kind: a.Kind, Member: view.ID(a.Member), Host: procedure.HostOfID(v, a.Member)}
		if why, ok := procedure.AlarmCause(v, a).(*plan.Refusal); ok { //nolint:errorlint // cause does not wrap it
			s.Cause, s.On, s.Remedy = why.Found, why.Host, plan.FormatText(v, why.Hint)
		}
		r.Alarms = append(r.Alarms, s)
	}
	for _, m := range v.Members {
		l := v.LookOf(m.ID)
		d := Database{Host: v.HostOf(m), Size: l.DBSize, Used: view.SizeInUse(v, l), Quota: procedure.QuotaOfMember(v, l)}
		if !l.Answers() {
			d = Database{Host: v.HostOf(m), Problem: textfmt.FirstLine(l.Problem)}
		}
		r.Databases = append(r.Databases, d)
	}
	slices.SortFunc(r.Databases, func(a, b Database) int { return strings.Compare(a.Host, b.Host) })
	return r
}

// Text formats the report for the terminal.
func (r AlarmReport) Text() string { return r.TextFor(advice.Caller{}) }

// TextFor is Text with commands that a caller can paste.
func (r AlarmReport) TextFor(c advice.Caller) string {
	var b strings.Builder
	if len(r.Alarms) == 0 {
		b.WriteString("no alarm is raised\n")
	}
	for _, a := range r.Alarms {
		fmt.Fprintf(&b, "! %s, member %s %s\n", a.Kind, a.Member, a.Host)
		if a.Cause == "" {
			disarm := advice.FormatCall(c, advice.Run(advice.TargetAlarmDisarm))
			fmt.Fprintf(&b, "  its cause is gone; to clear it:\n    %s\n", disarm)
			continue
		}
		b.WriteString(textfmt.WrapText("  cause:   ", "           ", strings.TrimSpace(a.On+" "+plan.ShortenRPCErrors(a.Cause))))
		b.WriteString(textfmt.WrapText("  instead: ", "           ", a.Remedy))
	}
	fmt.Fprintf(&b, "\n%-15s %10s %10s %10s\n", "HOST", "DB", "IN USE", "QUOTA")
	for _, d := range r.Databases {
		quota := textfmt.Bytes(d.Quota)
		if d.Quota == 0 {
			quota = "?"
		}
		if d.Problem != "" {
			fmt.Fprintf(&b, "%-15s %s\n", d.Host, "does not answer: "+plan.ShortenRPCErrors(d.Problem))
			continue
		}
		fmt.Fprintf(&b, "%-15s %10s %10s %10s\n", d.Host, textfmt.Bytes(d.Size), textfmt.Bytes(d.Used), quota)
	}
	return b.String()
}
