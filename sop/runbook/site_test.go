package runbook_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestMain(m *testing.M) { fake.Main(m) }

// The members, of which c leads.
var a, b, c = fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]

// A site is a fake cluster whose hosts log their commands, and can reboot.
type site struct {
	*fake.Rig
	mu      sync.Mutex
	log     []string        // "patch 10.10.10.11", or the ID of a function
	failing map[string]bool // by such an entry
}

func onSite(t *testing.T, test func(s *site)) {
	t.Helper()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(c)
		test(newSite(g))
		g.Settle() // for a reboot
	})
}

func newSite(g *fake.Rig) *site {
	s := &site{Rig: g, failing: map[string]bool{}}
	g.World.Hazards = func(where, what string) fake.Fault {
		program, isCommand := strings.CutPrefix(what, "run ")
		if !isCommand || program == "" {
			return fake.Fault{}
		}
		program = strings.TrimPrefix(program, "systemctl ")
		if g.World.Machines[where].Proc != nil {
			program += " beside etcd"
		}
		err := s.did(program + " " + where)
		if err == nil && strings.HasPrefix(program, "reboot") {
			time.AfterFunc(time.Millisecond, g.World.Machines[where].PowerOff)
			time.AfterFunc(bootTime, g.World.Machines[where].PowerOn)
		}
		return fake.Fault{Err: err}
	}
	return s
}

const bootTime = 2 * time.Minute

func (s *site) did(entry string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, entry)
	if s.failing[entry] {
		return errors.New("it has failed")
	}
	return nil
}

// function returns a function for Local that logs its calls.
func (s *site) function(name string) func(context.Context) error {
	return func(context.Context) error { return s.did(name) }
}

// takeLog returns what has run since the last call.
func (s *site) takeLog() []string {
	log := s.log
	s.log = nil
	return log
}

// A call is one command line of a runbook.
type call struct {
	list     func(*runbook.Runbook)
	args     []string
	switches []string // those that are given
	resume   string
	waive    []string
	admin    *fake.Operator // nil for the usual admin host
}

func (s *site) prepare(cl call) (*fake.Operator, plan.Procedure) {
	s.T.Helper()
	target := runbook.New("book", "is a test", cl.list)
	title := strings.Join(append([]string{"book"}, cl.args...), " ")
	options := map[string]string{}
	for _, name := range cl.switches {
		title, options[name] = title+" -"+name, "true"
	}
	built, err := target.Build(sop.TargetCall{Title: title, Args: cl.args, Options: options, Resume: cl.resume, Began: time.Now()})
	require.NoError(s.T, err)
	op := cl.admin
	if op == nil {
		op = s.Operator()
	}
	op.HasOwnSteps, op.Runner.Waive = true, cl.waive
	return op, built
}

// An outcome is how a run has ended.
type outcome struct {
	err    error
	status int
	text   string
	op     *fake.Operator
}

func (s *site) run(cl call) outcome {
	op, p := s.prepare(cl)
	res, err := op.Do(p)
	return outcome{err, output.ExitStatus(err, res.Changed), op.Printed(p, res, err), op}
}

func (s *site) mustRun(cl call) outcome {
	s.T.Helper()
	o := s.run(cl)
	require.NoError(s.T, o.err, o.op.Transcript())
	require.Empty(s.T, o.op.Site.StateDir().RunbookNames(), "a finished run forgets its record")
	require.NotContains(s.T, s.Etcd().Keys, view.RunbookKeys+"book")
	require.NotContains(s.T, s.Etcd().Keys, view.LockKey)
	return o
}

// mustFail requires a run to fail after a change.
func (s *site) mustFail(cl call) outcome {
	s.T.Helper()
	o := s.run(cl)
	require.Equal(s.T, output.ExitFailed, o.status, "%v\n%s", o.err, o.op.Transcript())
	return o
}

// mustRefuse requires a run to be refused before it runs or changes anything.
func (s *site) mustRefuse(cl call, safeguard, says string) {
	s.T.Helper()
	logged, revision := len(s.log), s.Etcd().Revision
	o := s.run(cl)
	refusal, isRefusal := errors.AsType[*plan.Refusal](o.err)
	require.True(s.T, isRefusal, "%v\n%s", o.err, o.op.Transcript())
	require.Equal(s.T, safeguard, refusal.Safeguard, o.text)
	require.Equal(s.T, output.ExitRefused, o.status)
	require.Contains(s.T, strings.Join(strings.Fields(o.text), " "), says)
	require.Len(s.T, s.log, logged)
	require.Equal(s.T, revision, s.Etcd().Revision)
}

// killAt kills a run at the first kill point of a step in a state.
func (s *site) killAt(cl call, id plan.StepID, state string) {
	s.T.Helper()
	op, p := s.prepare(cl)
	op.Runner.Point = func(at engine.Point) {
		if at.StepID == id && string(at.State) == state {
			op.Dead.Store(true)
			fake.Abandon(op)
			panic(fake.KilledAt{Point: at})
		}
	}
	require.Panics(s.T, func() { _, _ = op.Do(p) }, op.Transcript())
}

func (s *site) dryRun(cl call) (plan.Plan, view.View) {
	s.T.Helper()
	op, p := s.prepare(cl)
	pl, v, err := op.Runner.Explain(s.T.Context(), p)
	require.NoError(s.T, err)
	return pl, v
}

// stopped returns the members' hosts on which etcd does not run.
func (s *site) stopped() []string {
	s.World.Mu.Lock()
	defer s.World.Mu.Unlock()
	return slices.DeleteFunc([]string{a, b, c}, func(name string) bool { return s.World.Machines[name].Proc != nil })
}

func (s *site) put(key, value string, lease int64) {
	s.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), Lease: lease}
}

// otherAdmin returns a function that makes the runs of a second admin host, which has no record yet.
func (s *site) otherAdmin() func() *fake.Operator {
	first := s.Other()
	require.NoError(s.T, os.RemoveAll(first.Site.StateDir().RunbookPath("book")))
	dir := strings.TrimSuffix(first.Site.State, "/.etcdrill")
	return func() *fake.Operator { return s.OperatorAt(dir, "admin2") }
}

func patchHosts(r *runbook.Runbook) {
	for _, host := range r.Members() {
		r.Require(runbook.NoPrimaryOn(host))
		r.WhileStopped(host, func() {
			r.Command("patch", host, "patch")
			r.Reboot(host)
		})
	}
}

func patched(hosts ...string) (log []string) {
	for _, name := range hosts {
		log = append(log, "patch "+name, "reboot "+name)
	}
	return log
}
