package report_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestOnlyEqualTroubleIsCounted(t *testing.T) {
	t.Parallel()
	const last = view.ManyClusters
	showsLast := func(edit func(*report.Report, *report.PostgresStatus, *report.Diagnosis)) bool {
		var r report.Report
		for i := range last + 1 {
			name, host := fmt.Sprint("pg", i), fmt.Sprint("db", i)
			r.Postgres = append(r.Postgres, report.PostgresStatus{Name: name, Hosts: []string{host}})
			r.Diagnoses = append(r.Diagnoses, report.Diagnosis{
				ID: "failed", Severity: advice.SeverityError, Host: host,
				Cause: "The disk of " + name + " on " + host + " is full.", Remedy: []string{"repair " + host + "!"},
			})
		}
		edit(&r, &r.Postgres[last], &r.Diagnoses[last])
		command := fmt.Sprint("repair db", last, "!")
		require.Contains(t, r.Format("", true), command)
		require.Contains(t, r.Format("", false), "repair db0!")
		return strings.Contains(r.Format("", false), command)
	}
	type (
		rep  = report.Report
		pg   = report.PostgresStatus
		diag = report.Diagnosis
	)
	require.False(t, showsLast(func(*rep, *pg, *diag) {}))
	for difference, edit := range map[string]func(*rep, *pg, *diag){
		"another rule":         func(_ *rep, _ *pg, d *diag) { d.ID = "stalled" },
		"another severity":     func(_ *rep, _ *pg, d *diag) { d.Severity = advice.SeverityCritical },
		"another cause":        func(_ *rep, _ *pg, d *diag) { d.Cause = "Its memory is full." },
		"it loses data":        func(_ *rep, _ *pg, d *diag) { d.Loses = "rows" },
		"it is paused":         func(_ *rep, p *pg, _ *diag) { p.Paused = true },
		"it has a primary":     func(_ *rep, p *pg, _ *diag) { p.Primary = p.Hosts[0] },
		"it is about a member": func(r *rep, _ *pg, d *diag) { r.Members = []report.MemberStatus{{Host: d.Host}} },
	} {
		require.True(t, showsLast(edit), difference)
	}
}
