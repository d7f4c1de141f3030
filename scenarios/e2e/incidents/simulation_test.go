package incidents

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

var (
	simFirst    = flag.Uint64("sim.seed", 1, "first seed of TestSimulation")
	simSeeds    = flag.Uint64("sim.seeds", 2, "how many seeds TestSimulation runs")
	simIncident = flag.String("sim.incident", "", "run this incident in place of seeds")
	simShrink   = flag.Bool("sim.shrink", false, "shrink an incident that fails, which takes a new lab for each attempt")
)

// TestSimulation runs the incidents of package sop's simulation on real etcd, and follows status.
func TestSimulation(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if !labtest.HasNamespaces(t) {
		t.Skip("NOT TESTED: the simulation needs namespaces")
	}
	run := func(t *testing.T, in incident.Incident) {
		t.Parallel()
		t.Log(in)
		if err := simulate(t, in); err != nil {
			if *simShrink {
				in = incident.Shrink(in, func(in incident.Incident) bool { return simulate(t, in) != nil })
			}
			t.Fatalf("%v\nagain: go test ./scenarios/e2e/incidents -run TestSimulation -sim.incident='%s'", err, in)
		}
	}
	if *simIncident != "" {
		in, err := incident.Parse(*simIncident)
		require.NoError(t, err)
		t.Run("incident", func(t *testing.T) { run(t, in) })
		return
	}
	for name, text := range map[string]string{ // each has failed once
		"removal-by-id":          "3 env; unlist 1; stop 1",
		"removed-survivor":       "3 yaml root records; member-remove 0; lose-host 1 2",
		"start-limit":            "3 yaml root; damage-db 2",
		"start-behind-partition": "5 pigsty new records; stop 0; partition 1 2 3; reinstall 2 3 4",
	} {
		t.Run(name, func(t *testing.T) {
			in, err := incident.Parse(text)
			require.NoError(t, err)
			run(t, in)
		})
	}
	for seed := *simFirst; seed < *simFirst+*simSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { run(t, incident.Draw(seed)) })
	}
}

// A simulation is one incident in an embedded lab. A failure of the lab ends the test at
// once. Errors are etcdrill's.
type simulation struct {
	*execute.Executor
	t     *testing.T
	hosts []string // by number; the last is the spare
	sudo  bool

	gone      map[string]bool   // hosts that are powered off
	cut       bool              // there is a network fault
	undo      map[string]func() // repairs by hand, by host for the inventory and by file for a configuration
	written   int
	confirmed keySet // acknowledged writes
	givenUp   keySet // the writes whose loss was announced

	incident   incident.Incident
	expectedUp []string        // the hosts that served when status last ran, or that a remedy has started since
	crashed    map[string]bool // the hosts on which an advised start has revealed a fault
	installed  bool            // the administrator has installed etcd on the spare
}

// newSimulation builds a healthy cluster. Its lab lasts until down is called or the test ends.
func newSimulation(t *testing.T, in incident.Cluster) (s *simulation, down func()) {
	layouts := map[incident.Layout]string{incident.YAML: "percona", incident.Env: "debian", incident.Flags: "hard-way"}
	s, down = startSimulation(t, scenario.Start{Hosts: in.Members, Spares: 1, Layout: layouts[in.Layout]}, in)
	s.sudo = in.Root
	return s, down
}

// startSimulation builds a lab and creates its cluster.
func startSimulation(t *testing.T, start scenario.Start, in incident.Cluster) (s *simulation, down func()) {
	ctx := t.Context()
	twin, err := scenario.TwinOf(ctx, start)
	require.NoError(t, err)
	spec := rig.Spec{Root: t.TempDir(), Executable: labtest.Program(t), Group: scenario.GroupOf(start), Crowded: true}
	rig, err := rig.Build(ctx, twin.RigSpec(spec))
	require.NoError(t, err)
	down = sync.OnceFunc(func() { require.NoError(t, rig.Lab.Down(context.WithoutCancel(ctx))) })
	t.Cleanup(down)
	s = &simulation{
		Executor: &execute.Executor{Evidence: judge.Evidence{Rig: rig, Dir: result.Dir(t.TempDir())}},
		t:        t, hosts: rig.Backend.Hosts(),
		gone: map[string]bool{}, undo: map[string]func(){}, confirmed: keySet{}, givenUp: keySet{}, crashed: map[string]bool{},
	}
	s.create(start, in)
	return s, down
}

func simulate(t *testing.T, in incident.Incident) (err error) {
	s, down := newSimulation(t, in.Cluster)
	defer down()
	s.incident = in
	for _, e := range in.Events {
		s.write()
		if !e.Kind.IsProcedure() {
			s.damage(e)
		} else if err := s.procedure(e); err != nil {
			return err
		}
	}
	s.write()
	if err = s.followStatus(); err != nil {
		if lab, failed := interactive.OpenRunningLab(t.Context(), interactive.RunningLabSpec{Inventory: s.Rig.Inventory(), Group: s.Rig.Group}); failed == nil {
			require.NoError(t, lab.Logs(t.Context(), "", 4, t.Output()))
		}
	}
	return err
}

var clusterState = regexp.MustCompile(`(?i)(initial.cluster.state\W+)(new|existing)`)

func (s *simulation) create(start scenario.Start, c incident.Cluster) {
	first := "createCluster"
	if start.Layout != "" {
		require.NoError(s.t, s.Rig.UseLayout(scenario.LayoutRecordOf(start)))
		require.NoError(s.t, s.Rig.InstallLayout(s.t.Context()))
		first = "reloadConfig" // it leaves records
	}
	require.Zero(s.t, s.etcdrill(nil, first).Status)
	if !c.Records {
		require.NoError(s.t, os.RemoveAll(s.Rig.State()))
	}
	state := map[bool]string{true: "new", false: "existing"}[c.New]
	for _, h := range scenario.MembersOf(start) {
		s.editConfig(h, func(text string) string { return clusterState.ReplaceAllString(text, "${1}"+state) })
	}
}

func (s *simulation) etcdrill(kill *rig.Kill, args ...string) rig.Outcome {
	o, err := s.Rig.Command(s.t.Context(), rig.Command{Args: args, Kill: kill, Out: s.Dir.Path("command")})
	require.NoError(s.t, err)
	s.t.Logf("%s: status %d", strings.Join(args, " "), o.Status)
	return o
}

// procedure runs an event without consent, so no write may disappear.
func (s *simulation) procedure(e incident.Event) error {
	args := []string{string(e.Kind)}
	if len(e.Hosts) > 0 {
		args = append(args, s.hosts[e.Hosts[0]])
	}
	switch e.Kind {
	case incident.AddMember, incident.ReplaceMember:
		args = append(args, s.hosts[len(s.hosts)-1])
	case incident.MoveLeader:
		args[1] = "-to=" + args[1]
	case incident.Snapshot:
		args = append(args, s.Dir.Path(fmt.Sprint(s.written, ".db")))
	}
	var kill *rig.Kill
	if e.Kill > 0 {
		kill = &rig.Kill{Point: e.Kill}
	}
	before := s.existing(s.hosts)
	s.etcdrill(kill, args...)
	s.settle()
	if lost := before.without(s.existing(s.hosts)).without(s.backedUp()); len(lost) > 0 {
		return fmt.Errorf("%s destroyed the last copy of %d acknowledged writes", e, len(lost))
	}
	return nil
}

// followStatus runs the remedies that status prints until it finds nothing more.
func (s *simulation) followStatus() error {
	const rounds = 6
	owed := s.existing(s.inventoryHosts())
	for range rounds {
		s.settle()
		before := s.unsound()
		s.expectedUp = s.serving()
		o := s.etcdrill(nil, "status", "-json", "-check", fmt.Sprint("-sudo=", s.sudo))
		due, err := judge.NeedingAction(o)
		if err != nil {
			return err
		}
		for _, d := range due {
			s.t.Logf("  %s: %s | %s", d.ID, d.Message, d.Manual)
		}
		critical := slices.IndexFunc(due, func(d report.Diagnosis) bool { return d.Severity == advice.SeverityCritical })
		after, kept := s.unsound(), s.existing(s.inventoryHosts())
		switch lost := owed.without(kept).without(s.givenUp); {
		case o.Status == output.ExitOK && before != nil && after != nil:
			return fmt.Errorf("status -check passes, but %w", after)
		case o.Status == output.ExitOK && len(lost) > 0:
			return fmt.Errorf("the advice lost %d acknowledged writes unannounced", len(lost))
		case o.Status == output.ExitOK:
			return nil
		case before == nil && after == nil && !s.cut && len(s.confirmed.without(kept)) == 0 && critical >= 0:
			return fmt.Errorf("the cluster is healthy, but status reports %s", due[critical].ID)
		}
		hadSudo := s.sudo
		acted, err := s.apply(due)
		switch {
		case err != nil:
			return err
		case acted, s.sudo != hadSudo:
		case s.cut:
			s.healNetwork()
		case due[0].Manual != "" && s.cannotRecover():
			s.t.Log("the administrator has to find a backup or new hosts")
			return nil
		}
	}
	return fmt.Errorf("status still needs action after %d rounds", rounds)
}

// apply runs the remedies of a report, and of alternatives the first. It reports whether any
// command was more than status.
func (s *simulation) apply(due []report.Diagnosis) (acted bool, err error) {
	before := len(s.clusters())
	for _, d := range due {
		if s.cut && d.Manual != "" { // the administrator looks at the hosts, and finds the network fault
			break
		}
		s.doByHand(d.Manual)
		if s.announce(d); len(d.Choices) > 0 {
			d.Remedy = d.Choices[0].Commands
		}
		for _, line := range d.Remedy {
			words := scenario.CommandWords(line)
			i := slices.Index(words, "etcdrill")
			if i >= 0 && words[i+1] == "status" {
				s.sudo = s.sudo || strings.Contains(line, "-sudo")
				continue
			}
			acted = true
			var o rig.Outcome
			if i >= 0 {
				o = s.withConsent(words[i+1:])
			} else {
				o, err = s.AttendShell(s.t.Context(), s.Dir.Path("shell"), rig.ShellSpec{Line: line}, nil)
				require.NoError(s.t, err)
			}
			for _, r := range o.Journal {
				if r.ActKind == plan.ActStartEtcd {
					s.expectedUp = append(s.expectedUp, s.Rig.Address(r.ActHost))
				}
			}
			if o.Status != output.ExitOK {
				return true, s.recoverFrom(d, words[i+1:], o)
			}
		}
	}
	if now := s.clusters(); acted && len(now) > max(before, 1) {
		return true, fmt.Errorf("after the remedy of %s, separate clusters serve on %v", due[0].ID, now)
	}
	return acted, nil
}

// recoverFrom does what an administrator does after an advised command has failed, if the incident
// explains the failure. Otherwise it returns an error.
func (s *simulation) recoverFrom(d report.Diagnosis, args []string, o rig.Outcome) error {
	if h, found := s.lacksPackage(o); found {
		require.NoError(s.t, s.Rig.Lab.Install(s.t.Context(), h, version.Version))
		s.installed = true
		return nil
	}
	if !s.observeFailure(args, o).excusedBy(s.incident) {
		return fmt.Errorf("the remedy of %s fails: %s: %s", d.ID, strings.Join(args, " "), rig.ErrorMessage(o.Stderr))
	}
	s.sudo = true // a run that fails prints what root sees
	return nil
}

var listAdvice = regexp.MustCompile(`add [\w., ]+ to the inventory`)

// doByHand puts back the inventory entries and the files that status asks for.
func (s *simulation) doByHand(advice string) {
	for _, h := range s.hosts {
		for what, asked := range map[string]bool{
			h:               strings.Contains(listAdvice.FindString(advice), s.Rig.ListedAs(h)),
			s.configFile(h): strings.Contains(advice, s.Rig.ConfPath()+" from a backup"),
		} {
			if undo := s.undo[what]; asked && undo != nil {
				undo()
				delete(s.undo, what)
			}
		}
	}
}

var confirmation = regexp.MustCompile(`-confirm=\w+`)

func (s *simulation) withConsent(args []string) rig.Outcome {
	o := s.etcdrill(nil, args...)
	if code := confirmation.FindString(o.Stderr); refusedBy(o.Journal) == "consent" && code != "" {
		return s.etcdrill(nil, append(args, code)...)
	}
	return o
}
