package incidents

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

var (
	rehearsalSeed  = flag.Uint64("rehearsal.seed", 1, "first seed of TestRehearsalsAgree")
	rehearsalSeeds = flag.Uint64("rehearsal.seeds", 2, "how many seeds TestRehearsalsAgree runs")
)

// TestRehearsalsAgree brings a lab into a random state, treats it as production, and compares the
// rehearsal of a random command with its real run. One in twenty may be unknown; none may be wrong.
// A state in which no host can be reached has no twin to compare, and is not counted.
func TestRehearsalsAgree(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	var counts rehearsalCounts
	t.Cleanup(func() {
		t.Logf("%d rehearsals agree, %d of them in changes, and %d are unknown", counts.agreed.Load(), counts.changed.Load(), counts.unknown.Load())
		require.NoError(t, counts.check())
	})
	t.Run("start", func(t *testing.T) { // most random commands are refused
		t.Parallel()
		in, err := incident.Parse("3 env root records; stop 1")
		require.NoError(t, err)
		s := simulationAfter(t, in)
		s.compareRehearsal([]string{"startMember", s.hosts[1]}, &counts)
	})
	for seed := *rehearsalSeed; seed < *rehearsalSeed+*rehearsalSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			in := incident.Draw(seed)
			t.Logf("%s\nagain: go test ./scenarios/e2e/incidents -run TestRehearsalsAgree -rehearsal.seed=%d -rehearsal.seeds=1", in, seed)
			s := simulationAfter(t, in)
			s.compareRehearsal(s.randomCommand(rand.New(rand.NewPCG(seed, 1))), &counts)
		})
	}
}

// compareRehearsal rehearses a command, runs it, and counts the result.
func (s *simulation) compareRehearsal(args []string, counts *rehearsalCounts) {
	s.t.Log("rehearsing", strings.Join(args, " "))
	before := s.productionState()
	sum, printed := s.rehearsal(args)
	s.requireUnchanged(before)
	if strings.Contains(printed, "unknown: production was not reached") {
		require.False(s.t, slices.ContainsFunc(s.inventoryHosts(), s.inSight), "a host was in reach:\n%s", printed)
		require.Equal(s.t, result.Unknown, sum.Verdict)
		return
	}

	serving := rig.MapHosts(s.serving(), s.Rig.ListedAs)
	predicted, actual := predictionOf(sum, serving), resultOf(s.withConsent(args), serving)
	s.t.Logf("rehearsal: %s, %+v\nreal run: %+v", sum.Verdict, predicted, actual)
	plansDiffer := slices.ContainsFunc(sum.Blamed, func(f result.Finding) bool { return f.Checker == rehearse.PlanCheck })
	switch {
	case !plansDiffer && predicted == actual && (sum.Verdict == result.Pass) == (actual.status == output.ExitOK):
		if counts.agreed.Add(1); actual.steps != "" {
			counts.changed.Add(1)
		}
	case sum.Verdict == result.Unknown && sum.Refused == "":
		counts.unknown.Add(1)
		s.t.Log(printed)
	default:
		s.t.Fatalf("the rehearsal is wrong:\n%s", printed)
	}
}

// rehearsalCounts counts the rehearsals that were compared with a real run.
type rehearsalCounts struct {
	agreed, unknown atomic.Uint64
	changed         atomic.Uint64 // those that agree in the steps of a run that made changes
}

// check returns an error if the rehearsals prove too little.
func (c *rehearsalCounts) check() error {
	agreed, unknown := c.agreed.Load(), c.unknown.Load()
	switch compared := agreed + unknown; {
	case c.changed.Load() == 0:
		return errors.New("no rehearsal agrees with a run that made a change, so no steps were compared")
	case unknown >= agreed || unknown > (compared+19)/20:
		return fmt.Errorf("%d of %d rehearsals are unknown", unknown, compared)
	}
	return nil
}

func TestRehearsalsMustCompareSomething(t *testing.T) {
	for _, tc := range []struct {
		agreed, changed, unknown uint64
		passes                   bool
	}{
		{0, 0, 0, false}, {0, 0, 1, false}, {1, 1, 1, false}, {3, 0, 0, false}, {18, 9, 2, false},
		{1, 1, 0, true}, {2, 1, 1, true}, {57, 20, 3, true},
	} {
		var c rehearsalCounts
		c.agreed.Store(tc.agreed)
		c.changed.Store(tc.changed)
		c.unknown.Store(tc.unknown)
		require.Equal(t, tc.passes, c.check() == nil, "%+v", tc)
	}
}

func TestRehearsalsCompareTheStopOfAServingMember(t *testing.T) {
	stop := journal.Record{Procedure: "repairMember a", State: journal.Recorded, StepID: plan.StepStop, Host: "a"}
	remove := journal.Record{State: journal.Recorded, StepID: plan.StepRemoveMember, ActKind: plan.ActRemoveMember, ActHost: "a"}
	require.NotEmpty(t, changesOf([]journal.Record{stop}, []string{"a"}))
	require.Empty(t, changesOf([]journal.Record{stop}, nil))
	require.Equal(t, changesOf([]journal.Record{remove}, nil), changesOf([]journal.Record{remove, stop}, []string{"a"}))
}

// simulationAfter returns a lab in the state that an incident leaves.
func simulationAfter(t *testing.T, in incident.Incident) *simulation {
	s, _ := newSimulation(t, in.Cluster)
	pid := func(i int) int { return s.pid(s.hosts[i]) }
	unlinked := map[int]int{} // PIDs by host
	for _, e := range in.Events {
		if s.write(); e.Kind.IsProcedure() {
			require.NoError(t, s.procedure(e))
			continue
		}
		for _, i := range e.Hosts {
			if e.Kind == incident.Unlink && pid(i) != 0 {
				unlinked[i] = pid(i)
			}
		}
		s.damage(e)
	}
	// Without its data directory, etcd exits when it next purges old files, which it does every 30 s.
	for i, was := range unlinked {
		require.Eventually(t, func() bool { return pid(i) != was }, time.Minute, 200*time.Millisecond)
		s.until(15*time.Second, func() bool { return pid(i) != 0 })
		s.settle()
	}
	s.write()
	return s
}

// randomCommand draws a procedure and its hosts. Half of the time, it is one that status advises.
func (s *simulation) randomCommand(r *rand.Rand) []string {
	member, host13 := s.hosts[r.IntN(len(s.hosts)-1)], s.hosts[len(s.hosts)-1]
	commands := [][]string{
		{"addMember", host13}, {"removeMember", member}, {"replaceMember", member, host13}, {"restart"}, {"moveLeader", "-to=" + member},
		{"startMember", member}, {"stopMember", member}, {"repairMember", member}, {"forgetHost", member}, {"reloadConfig"},
		{"snapshot", s.Dir.Path("drawn.db")}, {"snapshot", s.Dir.Path("drawn.db"), "-survivors"},
	}
	drawn := commands[r.IntN(len(commands))]
	if r.IntN(2) == 0 {
		return drawn
	}
	due, err := judge.NeedingAction(s.etcdrill(nil, "status", "-json", "-sudo"))
	require.NoError(s.t, err)
	for _, d := range rehearse.Actionable(report.Report{Diagnoses: due}) {
		if len(d.Remedy) > 0 {
			if args := rehearse.RemedyWords(d.Remedy[0]); args != nil && scenario.ProcedureOf(args[0]).Steps != nil {
				return args
			}
		}
	}
	return drawn
}

// rehearsal runs a command with -rehearse as a user does, from outside the lab.
func (s *simulation) rehearsal(args []string, env ...string) (sum result.Summary, printed string) {
	cmd := exec.CommandContext(s.t.Context(), s.Rig.Executable, append(rig.MapHostsInArgs(args, s.Rig.ListedAs), "-rehearse")...)
	cmd.Dir, cmd.Env = s.t.TempDir(), append(os.Environ(), "INVENTORY="+s.Rig.Inventory(), "CLUSTER="+s.Rig.Group, "ETCDRILL_LAB=embedded")
	cmd.Env = append(cmd.Env, env...)
	out, _ := cmd.CombinedOutput()
	require.NoError(s.t, result.Dir(filepath.Join(cmd.Dir, ".etcdrill/runs/latest")).Read(result.SummaryFile, &sum), "%s", out)
	require.Equal(s.t, sum.Verdict == result.Pass, cmd.ProcessState.Success(), "%s", out)
	return sum, string(out)
}

// productionState returns the hosts' files, the admin host's files, and each member's keys and
// member list. It leaves out what changes by itself: the files of a member that keeps crashing or
// campaigning, and the lock of a killed run.
func (s *simulation) productionState() map[string]string {
	state := map[string]string{}
	for _, h := range s.hosts {
		files, _ := s.Rig.Backend.Fingerprint(s.t.Context(), h) // a lost host has none
		for path, sum := range files {
			if !strings.Contains(path, "/member/") {
				state[h+":"+path] = sum
			}
		}
		s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
			r, err := c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithSerializable())
			if err != nil {
				return err
			}
			for _, kv := range r.Kvs {
				if !strings.HasPrefix(string(kv.Key), view.LockKey) {
					state[h+" key "+string(kv.Key)] = fmt.Sprint(kv.ModRevision)
				}
			}
			list, err := c.MemberList(ctx, clientv3.WithSerializable())
			if err == nil {
				state[h+" members"] = fmt.Sprint(list.Members)
			}
			return err
		})
	}
	for _, root := range []string{s.Rig.Inventory(), s.Rig.State(), s.Rig.PKI().Root} {
		_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { // it may be missing
			content, _ := os.ReadFile(path) // a directory has none
			state[path] = plan.Digest(string(content))
			return nil
		})
	}
	return state
}

// requireUnchanged compares production with an earlier state. It ignores a member that did not
// answer then, because systemd may have started it since.
func (s *simulation) requireUnchanged(before map[string]string) {
	now := s.productionState()
	maps.DeleteFunc(now, func(entry, _ string) bool {
		h, _, _ := strings.Cut(entry, " ")
		return slices.Contains(s.hosts, h) && before[h+" members"] == "" && before[entry] == ""
	})
	require.Equal(s.t, before, now, "the rehearsal changed production")
}

// A runResult is what a rehearsal and the real run must agree in.
type runResult struct {
	status    int
	safeguard string
	steps     string // the IDs and hosts of the steps that made a change
}

// changesOf lists the steps that made a change. serving are the hosts that served before the run.
func changesOf(log []journal.Record, serving []string) string {
	var steps, removed []string
	for _, r := range log {
		if r.ActKind == plan.ActRemoveMember {
			removed = append(removed, r.ActHost)
		}
		mayExitFirst := slices.Contains(removed, r.Host) || !slices.Contains(serving, r.Host)
		if r.StepID == plan.StepStop && mayExitFirst && !strings.HasPrefix(r.Procedure, "stopMember ") {
			continue
		}
		if r.State == journal.Recorded && (r.StepID != plan.StepSnapshot || strings.HasPrefix(r.Procedure, "snapshot ")) { // see rehearse.openSteps
			steps = append(steps, strings.TrimSpace(string(r.StepID)+" "+r.Host))
		}
	}
	slices.Sort(steps)
	return strings.Join(slices.Compact(steps), ", ")
}

func resultOf(o rig.Outcome, serving []string) runResult {
	return runResult{status: o.Status, safeguard: refusedBy(o.Journal), steps: changesOf(o.Journal, serving)}
}

func predictionOf(sum result.Summary, serving []string) runResult {
	i := slices.IndexFunc(sum.Procedures, func(p result.Procedure) bool { return p.Main })
	if i < 0 {
		return runResult{status: -1}
	}
	main := sum.Procedures[i]
	if sum.Twin == "" {
		return runResult{status: main.Status, safeguard: sum.Refused}
	}
	log, _ := result.ReadJournal(result.Dir(sum.Dir).Path(result.JournalFile)) // without it, no step agrees
	log = slices.DeleteFunc(log, func(r journal.Record) bool { return r.Time.Before(main.Began) })
	return resultOf(rig.Outcome{Status: main.Status, Journal: log}, serving)
}

// The rehearsal of a remedy measures what it loses, and does not repair production.
func TestRehearseRemedy(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	t.Parallel()
	in, err := incident.Parse("3 pigsty root records; stop 0; lose-host 1 2")
	require.NoError(t, err)
	s := simulationAfter(t, in)
	before := s.productionState()
	sum, printed := s.rehearsal([]string{rehearse.StatusVerb})
	t.Log(printed)
	require.Equal(t, result.Pass, sum.Verdict)
	require.Regexp(t, `measured on the twin: \d+ of the \d+ generated keys`, printed)
	s.requireUnchanged(before)
}

// The twin restores a snapshot with its users, so it plans as production does, and keeps authentication on.
func TestRehearseRestoreWithAuthentication(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	t.Parallel()
	s, _ := newSimulation(t, incident.Cluster{Members: 1, Layout: incident.Pigsty, Records: true})
	const password = "only-in-production"
	login := map[string]string{"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": password}
	file := s.Dir.Path("backup.db")
	for _, args := range [][]string{{"enableAuth"}, {"snapshot", file}} {
		o, err := s.Rig.Command(t.Context(), rig.Command{Args: args, Env: login, Out: s.Dir.Path("command")})
		require.NoError(t, err)
		require.Zero(t, o.Status, o.Stderr)
	}
	restore := []string{"restore", file, "-waive=living-quorum", "-reason=test"}
	sum, printed := s.rehearsal(restore, "ETCDCTL_USER=root", "ETCDCTL_PASSWORD="+password)
	require.Equal(t, result.Pass, sum.Verdict, printed)
	require.Contains(t, sum.Checks, result.Finding{Checker: rehearse.PlanCheck, Verdict: result.Pass})
	require.Empty(t, sum.Warnings, printed)
}
