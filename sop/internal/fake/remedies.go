package fake

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Examine returns the View that status diagnoses, and checks its report.
func (g *Rig) Examine() view.View {
	g.T.Helper()
	v := g.examine()
	RequireSoundReport(g.T, report.ReportOf(v))
	return v
}

func (g *Rig) examine() view.View {
	g.T.Helper()
	v, err := diagnose.Examine(context.Background(), g.Operator().Site)
	require.NoError(g.T, err)
	return v
}

// Due are the diagnoses that need action.
func Due(v view.View) []diagnose.Diagnosed {
	return slices.DeleteFunc(diagnose.ApplyRules(v), func(d diagnose.Diagnosed) bool { return d.Severity == advice.SeverityInfo })
}

// FollowAdvice runs the remedies until nothing needs action, and returns the commands.
func (g *Rig) FollowAdvice() (typed []string) {
	g.T.Helper()
	for range 3 {
		v := g.Examine()
		for _, d := range Due(v) {
			for _, a := range d.Commands() {
				if a.Calls(advice.TargetStatus) {
					continue
				}
				p, known := predict.ProcedureOf(a, g.examine())
				require.True(g.T, known, "%v", a)
				op := g.Operator()
				op.Runner.Waive = a.WaiversOf
				if edit, given := a.Flag("inventory"); given {
					op.Site.Edit = edit
				} else {
					op.Site.Edit = "edit"
				}
				_, err := op.Do(p)
				require.NoError(g.T, err, "%v\n%s", a.Words(), op.Transcript())
				typed = append(typed, p.String())
			}
		}
	}
	left := report.ReportOf(g.Examine())
	require.False(g.T, left.NeedsAction(), left.Text())
	return typed
}

func (g *Rig) OnHost(name string, acts ...host.Act) {
	g.T.Helper()
	_, err := host.DoAll(context.Background(), &Host{m: g.World.Machines[name], Op: g.Operator()}, acts)
	require.NoError(g.T, err)
}

func (g *Rig) StopEtcd(names ...string) {
	for _, name := range names {
		g.OnHost(name, host.Systemctl{Verb: host.Stop, Unit: config.UnitName})
	}
	time.Sleep(3 * time.Second)
}

func (g *Rig) WipeData(names ...string) {
	g.StopEtcd(names...)
	for _, name := range names {
		g.OnHost(name, host.Delete{Path: config.DefaultDataDir})
	}
}

func (g *Rig) EditConf(name, old, replacement string) {
	m := g.World.Machines[name]
	require.Contains(g.T, m.Text(config.ConfPath), old)
	m.Lay(config.ConfPath, "etcd", "etcd", 0o644, strings.ReplaceAll(m.Text(config.ConfPath), old, replacement))
}

// Ending runs a procedure and returns its last lines.
func (g *Rig) Ending(p plan.Procedure) string {
	res, err := g.Operator().Do(p)
	return output.Ending{Procedure: p, Err: err, Result: res, Command: "x " + p.String(), Prefix: "x "}.Text()
}

// Status returns the report of status, and its text on one line.
func (g *Rig) Status(op *Operator) (report.Report, string) {
	v, err := diagnose.Examine(g.T.Context(), op.Site)
	require.NoError(g.T, err)
	r := report.ReportOf(v)
	RequireSoundReport(g.T, r)
	return r, strings.Join(strings.Fields(r.Text()), " ")
}
