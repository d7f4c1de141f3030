package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (p Program) status(ctx context.Context, c command.Call) error {
	if c.Has("metrics") && (c.Text("metrics") == "" || c.Bool("rehearse")) {
		return exitf(output.ExitUsage, "status: -metrics needs a file name, and cannot be combined with -rehearse")
	}
	// A program that hangs can keep this function from returning before systemd kills the process.
	endWatch := context.AfterFunc(ctx, func() { _ = p.failCheck(c, ctx.Err()) })
	defer endWatch()
	s, err := p.open(ctx, c, access{readOnly: true, root: c.Bool("sudo") || c.Bool("rehearse")})
	if err != nil {
		return p.failCheck(c, err)
	}
	defer s.close()
	if c.Bool("rehearse") {
		return s.rehearse(ctx, nil, nil)
	}
	v, err := diagnose.Examine(ctx, s.site.Observer())
	if err != nil {
		return p.failCheck(c, err)
	}
	report := report.ReportFor(v, s.caller())
	endWatch()
	var unwritten error
	if c.Has("metrics") {
		unwritten = s.writeMetrics(c.Text("metrics"), report, v)
	}
	if c.Bool("json") {
		report.Diagnoses = append(report.Diagnoses, s.laterDiagnoses(v)...)
		s.printHeader(v)
		err = s.printJSON(report)
	} else {
		_, err = fmt.Fprint(s.Stdout, report.Format(s.place(), c.Bool("verbose")))
	}
	if err = errors.Join(err, unwritten); err != nil || !c.Bool("check") || !report.NeedsAction() {
		return failed(err)
	}
	var ids []string
	for _, d := range report.Diagnoses {
		if d.NeedsAction() {
			ids = append(ids, strings.TrimSpace(d.ID+" "+d.Host))
		}
	}
	return exitf(output.ExitFailed, "the cluster needs action: %s", strings.Join(slices.Compact(ids), ", "))
}

// failCheck ends a status that has no report.
func (p Program) failCheck(c command.Call, why error) error {
	if c.Has("metrics") {
		if err := writeFailedCheck(c.Text("metrics")); err != nil {
			fmt.Fprintln(p.Stderr, "Error:", err)
		}
	}
	return failed(why)
}

// caller describes how this call reached the cluster, so that advice does the same.
func (s *session) caller() advice.Caller {
	c := advice.Caller{Prefix: s.prefix(), Tunnel: s.call.Bool("tunnel"), Sudo: s.call.Bool("sudo"), AskBecomePass: s.call.Bool("askBecomePass"), Embedded: s.lab != nil}
	if c.Embedded {
		c.LabHosts = s.lab.Root("")
	}
	return c
}

// laterDiagnoses returns the diagnoses about certificates that status would make within some days. A lab asks for
// them with ETCDRILL_DAYS_AHEAD.
func (s *session) laterDiagnoses(v view.View) (later []report.Diagnosis) {
	const daysBetweenChecks = 10
	now := v.Taken
	for day := daysBetweenChecks; day <= s.hooks.daysAhead; day += daysBetweenChecks {
		v.Taken = now.AddDate(0, 0, day)
		for _, d := range report.Diagnose(v, s.caller()) {
			if d.ID == "tls-expiring" {
				later = append(later, d)
			}
		}
	}
	return later
}
