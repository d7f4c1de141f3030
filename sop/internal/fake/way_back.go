package fake

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InterruptAt presses Ctrl-C at the nth kill point of a run, and returns its last lines. As the program
// does, it observes the cluster once more for them. They are empty if the run has reached its goal.
func (op *Operator) InterruptAt(n int, p plan.Procedure) string {
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	op.Runner.Point = func(pt engine.Point) {
		if pt.N == n {
			interrupt()
		}
	}
	op.Runner.Journal = op.Journal(p)
	res, failed := op.Runner.Do(ctx, p)
	defer func() { require.NoError(op.Rig.T, op.Site.Close()) }()
	if failed == nil {
		return ""
	}
	require.Error(op.Rig.T, ctx.Err(), "%v\n%s", failed, op.Transcript())
	if res.Changed {
		var err error
		scope := plan.ScopeOf(p, view.Scope{AllHosts: true, Subjects: plan.TraitsOf(p).Subjects})
		res.View, err = op.Site.AsLastRun().Observe(context.Background(), scope)
		require.NoError(op.Rig.T, err)
	}
	ending := output.Ending{Procedure: p, Err: failed, Result: res, Command: "x " + p.String(), Prefix: "x "}
	ending.Waive = op.Runner.Waive
	text := ending.Text()
	op.requirePendingIsOpen(text, res.Plan)
	return text
}

var pendingLine = regexp.MustCompile(`(?m)^Pending: (.*?)(?:, and \d+ more)?$`)

// requirePendingIsOpen requires that the run has not done the step under "Pending" as often as it had planned to.
func (op *Operator) requirePendingIsOpen(ending string, began plan.Plan) {
	pending := pendingLine.FindStringSubmatch(ending)
	if pending == nil {
		return
	}
	isNamed := func(title, host string) bool { return pending[1] == title || pending[1] == title+" on "+host }
	planned, done := 0, 0
	for _, s := range began.Steps() {
		if isNamed(s.Title, s.Host) {
			planned++
		}
	}
	for _, r := range op.Records {
		if r.State == journal.Done && isNamed(r.Title, r.Host) {
			done++
		}
	}
	require.True(op.Rig.T, done == 0 || done < planned, "that step is done:\n%s", ending)
}

// A Baseline is what a way back has to lead to: the members, the inventory and the endpoint lists.
type Baseline struct {
	facts    map[string]bool
	lists    map[string][]string // the files with endpoints, by host
	pending  []string            // the hosts of learners
	isBroken bool                // a member was down or had wrong data
}

var endpointPattern = regexp.MustCompile(`10\.10\.10\.\d+:2\d\d\d\b`)

// Baseline describes the present state.
func (g *Rig) Baseline() Baseline {
	b := Baseline{lists: map[string][]string{}}
	v := g.examine()
	b.isBroken = v.Votes().Dead > 0 || len(v.Alarms()) > 0
	for _, m := range v.Learners() {
		b.pending = append(b.pending, v.HostOf(m))
	}
	listed := slices.DeleteFunc(slices.Clone(Hosts), func(h string) bool { return !strings.Contains(g.Read(), h) })
	g.World.Mu.Lock()
	for _, h := range listed {
		for path, n := range g.World.Machines[h].Files {
			isInUse := !strings.Contains(path, "removed") && !strings.HasPrefix(path, config.DefaultDataDir)
			if isInUse && endpointPattern.Match(n.Content) {
				b.lists[h] = append(b.lists[h], path)
			}
		}
	}
	g.World.Mu.Unlock()
	b.facts = g.factsOf(b.lists)
	return b
}

// factsOf returns one sentence for each member, each line of the inventory, and each endpoint in these files.
func (g *Rig) factsOf(lists map[string][]string) map[string]bool {
	facts := map[string]bool{}
	for line := range strings.Lines(g.Read()) {
		facts["the inventory has "+strings.TrimSpace(line)] = true
	}
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	for _, c := range g.World.Clusters {
		if len(c.Procs) == 0 {
			continue
		}
		for id, e := range c.Members {
			facts[fmt.Sprintf("member %x, %s at %s, learner %t", id, e.Name, e.PeerURL, e.Learner)] = true
			if m := g.World.Machines[view.HostOfURL(e.PeerURL)]; m != nil && !e.Learner {
				facts[m.Name+" has etcd "+m.Version] = true
			}
		}
	}
	for h, paths := range lists {
		for _, path := range paths {
			if n := g.World.Machines[h].Files[path]; n != nil {
				for _, endpoint := range endpointPattern.FindAllString(string(n.Content), -1) {
					facts[fmt.Sprintf("%s on %s lists %s", path, h, endpoint)] = true
				}
			}
		}
	}
	return facts
}

var (
	giveUpLine = regexp.MustCompile(`(?m)^Give up: x (.*)$`)
	lostLines  = regexp.MustCompile(`(?m)^(?:Giving up does not bring back|No way back to) .*(?:\n  .*)*`)
	// wholeLosses match the losses that are about no single host, with the facts that they cover.
	wholeLosses = map[string]*regexp.Regexp{
		"the former cluster":                 regexp.MustCompile(`^member | has etcd | lists `),
		"the files that are already deleted": regexp.MustCompile(`^member | has etcd | lists `),
		"the former settings":                regexp.MustCompile(`^member | lists `),
		"the outdated endpoint lists":        regexp.MustCompile(` lists `),
	}
)

// GiveUpCommand returns the command under "Give up" in the last lines of a run; no call if there is none.
func GiveUpCommand(ending string) advice.Command {
	line := giveUpLine.FindStringSubmatch(ending)
	if line == nil {
		return advice.Command{}
	}
	return advice.ParseStored(line[1])
}

// GiveUp runs the command under "Give up" in the last lines of a run, if there is one. It requires that
// every difference from the baseline is then one that those lines have announced.
func (g *Rig) GiveUp(ending string, start Baseline) {
	g.T.Helper()
	require.NotContains(g.T, ending, " $ ", "the last lines have only commands of etcdrill")
	if strings.Contains(ending, "A rollback with") {
		require.True(g.T, start.isBroken, "a healthy cluster has a way back:\n%s", ending)
		return
	}
	call := GiveUpCommand(ending)
	if call.IsCall() {
		require.NoError(g.T, command.Check(call.Words(), target.All()), ending)
		p, known := predict.ProcedureOf(call, g.examine())
		require.True(g.T, known, ending)
		op := g.Operator()
		op.Runner.Waive = call.WaiversOf
		op.Site.Edit, _ = call.Flag(advice.FlagInventory)
		_, err := op.Do(p)
		require.NoError(g.T, err, "%s\n%s", ending, op.Transcript())
	}
	for range 2 { // a restart that was in progress takes two ticks
		g.Settle()
		g.factsOf(nil)
	}
	lost := strings.Join(strings.Fields(lostLines.FindString(ending)), " ")
	now := g.factsOf(start.lists)
	var unannounced []string
	for _, fact := range slices.Concat(slices.Sorted(maps.Keys(start.facts)), slices.Sorted(maps.Keys(now))) {
		if start.facts[fact] != now[fact] && !start.covers(lost, fact) {
			unannounced = append(unannounced, fmt.Sprintf("%s (before: %t)", fact, start.facts[fact]))
		}
	}
	require.Empty(g.T, unannounced, ending)
}

// covers reports whether the text on what is lost announces that a fact changes.
func (b Baseline) covers(lost, fact string) bool {
	for loss, covered := range wholeLosses {
		if strings.Contains(lost, loss) && covered.MatchString(fact) {
			return true
		}
	}
	for loss := range strings.SplitSeq(lost, "; nor ") {
		isNamed := func(h string) bool { return strings.Contains(loss, h) && strings.Contains(fact, h) }
		switch {
		case !slices.ContainsFunc(Hosts, isNamed):
		case slices.ContainsFunc(b.pending, isNamed): // it becomes a voter, or is removed
			return true
		case strings.Contains(loss, "the host variables"):
			if strings.HasPrefix(fact, "the inventory") {
				return true
			}
		case !strings.Contains(loss, "the member ID") || strings.HasPrefix(fact, "member "):
			return true
		}
	}
	return false
}
