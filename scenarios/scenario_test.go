package scenarios

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"go/parser"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func TestRowsMakeSense(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	suites, tiers := map[string]int{}, map[Tier]int{}
	for _, s := range all {
		require.NoError(t, s.Check())
		for _, name := range s.Suites {
			suites[name]++
		}
		tiers[s.Tier]++
	}
	for _, name := range Suites() {
		require.Positive(t, suites[name], "suite %s is empty", name)
	}
	for _, tier := range Tiers() {
		require.Positive(t, tiers[tier], "tier %s has nothing of its own", tier)
	}
	require.Contains(t, ListText([]Scenario{{Name: "x", Pending: "there is no such procedure"}}), "PENDING: there is no such procedure")
}

// A scenario that accepts exit status 0 must not also accept a refusal (status 3). Faults are
// removed before the follow-up commands, so it would pass an implementation that always
// refuses.
func TestNobodySurvivesByRefusing(t *testing.T) {
	all, err := All("walk-7", 3)
	require.NoError(t, err)
	for _, s := range all {
		if slices.Contains(s.Ending.Statuses, 0) {
			require.NotContains(t, s.Ending.Statuses, 3, s.Name)
		}
	}
}

// In scenarios with a second etcdrill process, the lock must be what refuses that process.
func TestTheLockIsWhatRefusesASecondOperator(t *testing.T) {
	for _, s := range Rows() {
		for _, k := range s.Strikes {
			if k.Fault.Kind() == "operator second" {
				require.Contains(t, k.Fault.Source(), `"refused by safeguard lock", 3)`, s.Name)
			}
		}
	}
}

func TestWhatMakesNoSense(t *testing.T) {
	good := Scenario{Name: "x", Suites: []string{"learner"}, Tier: PR, Start: Start{Spares: 1}, Procedure: "addMember " + host13}
	require.NoError(t, good.Check())
	for what, c := range map[string]struct {
		change func(*Scenario)
		says   string
	}{
		"step": {func(s *Scenario) {
			s.Strikes = []Strike{{At: before("promot"), Fault: fault.Kill(fault.Leader)}}
		}, `procedure addMember has no step "promot"; it has snapshot, add-learner`},
		"step of a purge": {func(s *Scenario) {
			s.Procedure, s.Strikes = "purgeHost "+host13, []Strike{{At: before("wipe"), Fault: fault.KillOperator()}}
		}, `procedure purgeHost has no step "wipe"; it has disable-unit, stop`},
		"step that changes nothing in etcd": {func(s *Scenario) {
			s.Strikes = []Strike{{At: applied("start etcd"), Fault: fault.Kill(fault.Leader)}}
		}, `step "start etcd" has no state "applied"; these steps have it: add-learner, compact,`},
		"points to crash at": {func(s *Scenario) {
			s.Strikes = []Strike{{Fault: fault.CrashAt(fault.Leader, fault.BeforeSave)}}
		}, "failpoints need Start.Points"},
		"step to heal at": {func(s *Scenario) {
			s.Strikes = []Strike{{Fault: fault.Kill(fault.Leader), Until: after("hand over the leadership")}}
		}, `has no step "hand over the leadership"`},
		"role":           {func(s *Scenario) { s.Strikes = []Strike{{Fault: fault.Kill("boss")}} }, `"boss" is neither an address nor one of leader`},
		"fault":          {func(s *Scenario) { s.Strikes = []Strike{{At: before("start etcd")}} }, "a Strike has no fault"},
		"tier":           {func(s *Scenario) { s.Tier = "weekly" }, `there is no tier "weekly"`},
		"name":           {func(s *Scenario) { s.Name = "Add a member" }, "a name may contain only"},
		"procedure":      {func(s *Scenario) { s.Procedure = "addMembr 10.10.10.13" }, "addMember"},
		"argument":       {func(s *Scenario) { s.Procedure = "addMember" }, "HOST"},
		"spelling":       {func(s *Scenario) { s.Procedure = "add-member --json h" }, "canonical form: addMember h -json"},
		"later command":  {func(s *Scenario) { s.Ending.Then = []string{"removeMember"} }, "HOST"},
		"waiver":         {func(s *Scenario) { s.Procedure = "restart -waive=all -reason=x" }, "cannot waive all"},
		"empty":          {func(s *Scenario) { s.Procedure = "" }, "the command is empty"},
		"command before": {func(s *Scenario) { s.Start.Before = []string{"lab:dwn"} }, "lab:dwn"},
	} {
		s := good
		c.change(&s)
		require.ErrorContains(t, s.Check(), c.says, what)
		// An invalid scenario is an error, never a pass.
		r := Play(t.Context(), s, PlaySpec{})
		require.Equal(t, Infra, r.Verdict, what)
	}
}

func TestPick(t *testing.T) {
	all, err := All("walk-7", 3)
	require.NoError(t, err)
	names := func(pattern string) []string {
		picked, err := Pick(all, pattern)
		require.NoError(t, err)
		var names []string
		for _, s := range picked {
			names = append(names, s.Name)
		}
		return names
	}
	smoke, pr, nightly := names("smoke"), names("pr"), names("nightly")
	require.Subset(t, pr, smoke)
	require.Subset(t, nightly, pr)
	require.Greater(t, len(nightly), len(pr))
	require.Equal(t, []string{"add"}, names("add"))
	require.Equal(t, []string{"add", "restart"}, names("add,restart,add"))
	require.Equal(t, []string{"walk"}, names("soak"), "it does not end by itself, so no tier holds it")
	require.Equal(t, []string{"walk-7"}, names("walk-7"))
	require.Equal(t, []string{"sweep-add"}, names("sweep-add.promote.*"))
	require.Greater(t, len(names("learner")), 10)
	for _, pattern := range []string{"no-such", "", "smoke,no-such", "["} {
		_, err := Pick(all, pattern)
		require.ErrorIs(t, err, ErrScenario, "%q", pattern)
	}
	_, err = RunSuite(t.Context(), SuiteSpec{Pattern: "no-such"})
	require.ErrorIs(t, err, ErrScenario)
	_, err = RunSuite(t.Context(), SuiteSpec{Pattern: "smoke", Lab: "cloud"})
	require.ErrorIs(t, err, ErrLab)
}

// The pr tier runs every procedure at least once with each fault that it must tolerate. A
// scenario may move to the nightly tier only if another one covers its faults.
func TestPullRequestsMeetEveryFault(t *testing.T) {
	want := map[string][]string{
		"addMember":      {"alarm", "bridge", "compaction", "crash", "cut", "delay", "disk full", "edited inventory", "expired certificate", "firewall", "foreign cluster", "former data", "isolation", "kill", "loss", "no journal", "operator interrupt", "operator kill", "operator second", "other cluster remembered", "pause", "power cycle", "power loss", "quota alarm", "reply lost", "slow sync", "small quota", "stale data", "torn journal", "wrong CA"},
		"alarm:disarm":   {"quota alarm"},
		"compact":        {"operator kill"},
		"createCluster":  {"crash", "lost CA", "operator kill", "power", "visit"},
		"defrag":         {"crash", "kill", "operator kill"},
		"destroyCluster": {"operator kill", "power"},
		"migrate":        {"crash", "kill", "operator kill", "power"},
		"moveLeader":     {"crash", "operator kill"},
		"reloadConfig":   {"edited file", "operator kill"},
		"removeMember":   {"corruption", "crash", "flip backend", "image", "isolation", "leadership", "old image", "operator kill", "reply lost"},
		"replaceMember":  {"crash", "kill", "leadership", "operator kill"},
		"restart":        {"clock", "crash", "cut", "kill", "operator kill", "pause"},
		"restore":        {"crash", "operator kill", "power", "visit"},
		"rotateCerts":    {"kill", "operator kill"},
		"upgrade":        {"crash", "edited file", "kill", "operator kill"},
	}
	all, err := All("", 0)
	require.NoError(t, err)
	picked, err := Pick(all, string(PR))
	require.NoError(t, err)
	met := map[string]map[string]bool{}
	for _, s := range picked {
		verb, _, _ := strings.Cut(s.Procedure, " ")
		if met[verb] == nil {
			met[verb] = map[string]bool{}
		}
		if s.Sweep != nil {
			met[verb]["operator kill"] = true
		}
		for _, k := range s.Strikes {
			met[verb][k.Fault.Kind()] = true
		}
	}
	for verb, kinds := range want {
		for _, kind := range kinds {
			require.True(t, met[verb][kind], "no row of tier pr has %s meet %q", verb, kind)
		}
	}
}

// A scenario that a kill sweep runs as its baseline is not run twice.
func TestTwinsArePlayedOnce(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	picked, err := Pick(all, "restart,sample-restart,remove,sample-remove-leader")
	require.NoError(t, err)
	left, twins := SuiteSpec{}.withoutTwins(picked)
	require.Len(t, twins, 1)
	require.Equal(t, "skipped    restart: the sweep sample-restart runs it first", twins[0].line(), "it is in the report")
	require.Len(t, left, 3, "a sweep that begins with a strike is no twin of a row without")
	picked, err = Pick(all, "restart,remove")
	require.NoError(t, err)
	left, twins = SuiteSpec{}.withoutTwins(picked)
	require.Empty(t, twins)
	require.Equal(t, picked, left)
}

// The container lab runs a few scenarios on each push. Each night it runs all except kill
// sweeps and random walks.
func TestRowsForMachines(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	rows := forMachines(all)
	count := map[Tier]int{}
	for _, s := range rows {
		require.NoError(t, s.Check())
		require.Nil(t, s.Sweep)
		count[s.Tier]++
	}
	require.Equal(t, 2, count[Smoke], "each that is named is a row")
	require.Equal(t, 14, count[PR], "each that is named is a row")
	require.Greater(t, count[Nightly], 80)
	_, err = Pick(rows, "soak")
	require.ErrorIs(t, err, ErrScenario)
	for _, s := range all {
		require.NotEmpty(t, s.Tier, "they are copies")
	}
}

func TestMutantsAreToBeCaught(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	seen := map[string]bool{}
	for _, m := range Mutants() {
		require.NotEmpty(t, m.Does, m.Name)
		require.NotEmpty(t, m.Caught, "%s is found out by nothing", m.Name)
		require.False(t, seen[m.Name], m.Name)
		seen[m.Name] = true
		for _, name := range m.Caught {
			i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })
			require.GreaterOrEqual(t, i, 0, "%s: there is no scenario %s", m.Name, name)
			require.Empty(t, all[i].Pending, "%s: %s cannot be played", m.Name, name)
		}
		found, err := MutantNamed(m.Name)
		require.NoError(t, err)
		require.Equal(t, m.Name, found.Name)
	}
	require.GreaterOrEqual(t, len(seen), 25)
	_, err = RunMutants(t.Context(), SuiteSpec{}, []string{"kind"})
	require.ErrorIs(t, err, ErrScenario)
}

// Every safeguard that a mutant disables by name still exists.
func TestMutantsForgetWhatThereIs(t *testing.T) {
	var source strings.Builder
	files, err := filepath.Glob("../sop/*.go")
	require.NoError(t, err)
	for _, name := range files {
		if !strings.HasSuffix(name, "_test.go") {
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			source.Write(b)
		}
	}
	b, err := os.ReadFile("internal/hook/mutant.go")
	require.NoError(t, err)
	named := regexp.MustCompile(`forget\(((?:"[^"]*"(?:, )?)+)\)`).FindAllStringSubmatch(string(b), -1)
	require.Greater(t, len(named), 20)
	for _, call := range named {
		for _, name := range strings.Split(call[1], ", ") {
			require.True(t, strings.Contains(source.String(), name), "nothing is called %s any more", name)
		}
	}
}

func TestShrink(t *testing.T) {
	noise := fault.Pause(fault.Follower)
	s := Scenario{Name: "x", Procedure: "addMember " + host13, Ending: survives(sameAgain, "restart"), Start: Start{Spares: 1, Before: []string{"restart", "reloadConfig"}},
		Strikes: []Strike{{Fault: noise}, {At: before("start etcd"), Fault: fault.Kill(fault.Leader)}, {Fault: noise}, {At: before("promote to voter"), Fault: fault.KillOperator()}, {Fault: noise}}}
	played := 0
	needs := func(s Scenario, f fault.Fault) bool {
		return slices.ContainsFunc(s.Strikes, func(k Strike) bool { return k.Fault.String() == f.String() })
	}
	small := shrink(s, func(s Scenario) bool {
		played++
		return needs(s, fault.Kill(fault.Leader)) && needs(s, fault.KillOperator()) && slices.Contains(s.Start.Before, "reloadConfig")
	})
	require.Len(t, small.Strikes, 2)
	require.Equal(t, []string{"reloadConfig"}, small.Start.Before)
	require.Equal(t, []string{sameAgain}, small.Ending.Then, "what a dead operator leaves is no failure")
	require.True(t, small.Quiet)
	require.Equal(t, s.Name, small.Name, "its seed comes from that")
	require.Len(t, s.Strikes, 5, "the row that failed is as it was")
	require.Less(t, played, 40)

	require.Equal(t, s.Name, shrink(s, func(Scenario) bool { return false }).Name)

	all := func(Scenario) bool { return true }
	for _, e := range []Ending{{Killed: true, Then: []string{sameAgain}}, {Statuses: []int{1, 4, 130}, Then: []string{"removeMember " + host13}}, {MayDie: true, Then: []string{sameAgain}}} {
		require.Len(t, shrink(Scenario{Ending: e}, all).Ending.Then, 1, e.String())
	}
	for _, e := range []Ending{{Then: []string{"restart"}}, refuses("votes").then(sameAgain)} {
		require.Empty(t, shrink(Scenario{Ending: e}, all).Ending.Then, e.String())
	}
}

// A shrunk scenario must fail for the same reason as the original.
func TestFailsAs(t *testing.T) {
	of := func(all ...Finding) Result {
		r := Result{}
		for _, f := range all {
			r.Summary.blamed(f)
		}
		return r
	}
	lost := Finding{Checker: "no-acked-write-lost", Verdict: Violation, Reason: "3 acknowledged writes are missing"}
	votes := Finding{Checker: "votes-kept", Verdict: Violation, Reason: "there is no quorum"}
	ended := func(why string) Finding {
		return Finding{Verdict: Violation, Reason: "addMember 10.10.10.13: exit status 1, 0 was wanted: Error: " + why + "\nSafe to walk away"}
	}
	unsure := Finding{Verdict: Unknown, Reason: "kill leader never bit"}
	require.True(t, of(votes, lost).failsAs(of(unsure, lost, votes)))
	require.False(t, of(votes).failsAs(of(lost, votes)), "the first is what it is about")
	require.False(t, of(Finding{Checker: lost.Checker, Verdict: Unknown}).failsAs(of(lost)), "nobody can tell")
	require.True(t, of(ended("promote 10.10.10.13: no answer within 4.1s")).failsAs(of(ended("promote 10.10.10.14: no answer within 4s"))))
	require.False(t, of(ended("refused by safeguard lock")).failsAs(of(ended("refused by safeguard votes"))))
	require.False(t, of().failsAs(of(lost)))
	members := func(why string) Finding {
		return Finding{Checker: "membership-agrees", Verdict: Violation, Reason: "violation: " + why}
	}
	two := of(members("peer URLs are [https://10.10.10.10:2380] at https://10.10.10.10:2379, [] were intended\nviolation: cluster ID is 1a at x and 2b at y"))
	require.True(t, of(members("peer URLs are [https://10.10.10.11:2380 https://10.10.10.12:2380] at https://10.10.10.11:2379, [] were intended")).failsAs(two))
	require.False(t, of(members("member 5a3fb1c2d4e5f607 is a learner in the list of https://10.10.10.10:2379")).failsAs(two), "one checker finds many things")
}

// A scenario is printed as equivalent Go source.
func TestSource(t *testing.T) {
	all, err := All("walk-1", 5)
	require.NoError(t, err)
	for _, s := range all {
		if s.Pending != "" {
			continue
		}
		_, err := parser.ParseExpr("[]Scenario{\n" + s.Source() + "}")
		require.NoError(t, err, "%s:\n%s", s.Name, s.Source())
	}
	i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == "leader-paused-at-promote" })
	require.Equal(t, `	{Name: "leader-paused-at-promote", Suites: []string{"learner", "reload"}, Tier: "pr", Start: Start{Spares: 1},
		Strikes: []Strike{
			{At: recorded("promote"), Fault: fault.Pause(fault.Leader), For: 3 * time.Second}, // once recorded: "promote": pause leader
		},
		Procedure: "addMember 10.10.10.13", Ending: Ending{Statuses: []int{0, 1, 4, 130}, Then: []string{"AGAIN"}},
	},
`, all[i].Source())
}

// Source prints every field of a scenario, including fields that are added later.
func TestSourceLeavesNothingOut(t *testing.T) {
	row := Scenario{Strikes: []Strike{{At: before("start etcd"), Fault: fault.Bridge(), Until: after("start etcd")}}, Inspections: make([]Inspection, 1), Sweep: &Sweep{}, Ending: Ending{diagnosis: &diagnosisTest{}},
		Start: Start{Inventory: &inventory.Inventory{}, Postgres: &postgres.Settings{}}}
	row.extras.like = map[string]string{}
	parts := []reflect.Value{reflect.ValueOf(&row).Elem(), reflect.ValueOf(&row.Start).Elem(), reflect.ValueOf(&row.Ending).Elem(), reflect.ValueOf(&row.Strikes[0]).Elem(), reflect.ValueOf(row.Sweep).Elem()}
	for _, part := range parts {
		for i := range part.NumField() {
			f := part.Field(i)
			if !f.CanSet() {
				continue
			}
			switch f.Kind() {
			case reflect.Bool:
				f.SetBool(true)
			case reflect.Int, reflect.Int64:
				f.SetInt(1)
			case reflect.String:
				f.SetString("x")
			case reflect.Slice:
				if f.IsNil() {
					f.Set(reflect.MakeSlice(f.Type(), 1, 1))
				}
			}
		}
	}
	source := row.Source()
	_, err := parser.ParseExpr("[]Scenario{\n" + source + "}")
	require.NoError(t, err, source)
	for _, part := range parts {
		for i := range part.NumField() {
			if !part.Field(i).IsZero() || part.Field(i).CanSet() { // the other fields are set only from files
				require.Regexp(t, `\b`+part.Type().Field(i).Name+":", source, part.Type().String())
			}
		}
	}
}

// A kill point that is never reached is never a pass. It is skipped if a sweep took it from a
// step of the baseline run that this run did not need.
func TestPointThatDoesNotCome(t *testing.T) {
	for _, c := range []struct {
		swept bool
		came  Moment
		want  Verdict
	}{
		{true, Moment{Title: "stop etcd", State: sop.Skipped}, Skipped},
		{true, Moment{Title: "stop etcd", State: sop.Done}, Unknown},
		{true, Moment{Title: "start etcd", State: sop.Skipped}, Unknown},
		{false, Moment{Title: "stop etcd", State: sop.Skipped}, Unknown},
	} {
		k := injector{verdict: Pass, swept: c.swept, visited: []Moment{c.came}, strikes: []*pending{{Strike: Strike{At: before("stop etcd"), Fault: fault.KillOperator()}}}}
		v, why := k.account()
		require.Equal(t, c.want, v, "%+v: %s", c, why)
	}
}

// A restore names its set-aside directory with a timestamp, which appears in step titles. A
// kill point must still match in a later run.
func TestPointComesInALaterRun(t *testing.T) {
	makes := func(stamp string) Moment {
		return Moment{Step: 1, Title: "make /data/etcd/.removed-" + stamp + "/restore", State: sop.Began}
	}
	row := Scenario{Name: "sweep-restore", Sweep: &Sweep{}}
	points := row.points(Result{Points: []Moment{makes("20260102T150405Z")}}, 1)
	require.Len(t, points, 1)
	require.Equal(t, "sweep-restore.make-dir.began.1", points[0].Name)
	require.True(t, points[0].Strikes[0].At.is(makes("20260102T150511Z")))
}

func TestPointsOfASweep(t *testing.T) {
	row := Scenario{Name: "sweep-add", Procedure: "addMember " + host13, Sweep: &Sweep{}}
	var base Result
	come := func(step int, title string, states ...sop.State) {
		for _, state := range states {
			base.Points = append(base.Points, Moment{N: len(base.Points) + 1, Step: step, Title: title, State: state})
		}
	}
	for i, title := range []string{"write ca.crt", "remove member 5a3fb1c2d4e5f607", "write ca.crt"} {
		come(i+1, title, sop.Began, sop.Recorded, Applied, sop.Sent, sop.Answered)
		if i == 1 { // etcd postpones the change, which does not happen in every run
			come(i+1, title, sop.Waiting, sop.Recorded, Applied, sop.Sent, sop.Answered)
		}
		come(i+1, title, sop.Waiting, sop.Done)
	}
	points := row.points(base, 1)
	require.Len(t, points, 3*len(killed()))
	require.Equal(t, "sweep-add.write-ca-cert.began.1", points[0].Name)
	require.Equal(t, "sweep-add.remove-member.recorded.1", points[6].Name, "without the ID, which differs each time")
	require.Equal(t, "sweep-add.write-ca-cert.answered.2", points[14].Name)
	for _, p := range points {
		require.Nil(t, p.Sweep)
		require.Equal(t, []string{sameAgain}, p.Ending.Then)
	}
	row.Sweep = &Sweep{Points: 4, Elsewhere: true}
	some := row.points(base, 1)
	require.Len(t, some, 4)
	require.Equal(t, []string{elsewhere + sameAgain}, some[0].Ending.Then)
	for i, p := range row.points(base, 1) {
		require.Equal(t, some[i].Name, p.Name, "the same seed, the same sample")
	}

	row.Suites = []string{"operator"}
	for pattern, want := range map[string]int{"operator,upgrade-to-3.6": 4, "sweep-*": 4, "sweep-add": 4, "sweep-*.began.*": 3} {
		all, missing := SuiteSpec{Pattern: pattern}.pointsOf(row, base)
		require.Len(t, all, want, pattern)
		require.Empty(t, missing, pattern)
	}
	for seed := range int64(9) { // regardless of which points the seed samples
		one := "sweep-add.write-ca-cert.sent.2"
		all, missing := SuiteSpec{PlaySpec: PlaySpec{Seed: seed}, Pattern: one}.pointsOf(row, base)
		require.Len(t, all, 1)
		require.Equal(t, one, all[0].Name)
		require.Empty(t, missing)
	}
	old, _ := SuiteSpec{Pattern: "sweep-add.write-ca-crt.sent.2"}.pointsOf(row, base)
	require.Len(t, old, 1, "a name that the first release printed")
	require.Equal(t, "sweep-add.write-ca-cert.sent.2", old[0].Name)
	_, missing := SuiteSpec{Pattern: "sweep-add.write-ca-cert.sent.3"}.pointsOf(row, base)
	require.Equal(t, []string{"sweep-add.write-ca-cert.sent.3"}, missing)
	_, missing = SuiteSpec{Pattern: "sweep-add.write-ca.*"}.pointsOf(row, base)
	require.Equal(t, []string{"sweep-add.write-ca.*"}, missing)
	_, missing = SuiteSpec{Pattern: "sweep-add"}.pointsOf(row, Result{})
	require.NotEmpty(t, missing, "where nobody could be killed nothing was tried")
}

func TestDiffer(t *testing.T) {
	want := map[string]string{"a": "1", "b": "2", "c": "3"}
	require.Empty(t, differ(want, want))
	require.Empty(t, differ(map[string]string{"admin:/files/pki/ca/retired-20261222T140000Z/ca.crt": "-rw-r--r--"}, map[string]string{"admin:/files/pki/ca/retired-20261222T140207Z/ca.crt": "-rw-r--r--"}))
	require.Equal(t, []string{`a is "9"; an uninterrupted run leaves "1"`, `b is missing; an uninterrupted run leaves "2"`, `d was left over: "4"`}, differ(want, map[string]string{"a": "9", "c": "3", "d": "4"}))
}

// The same seed gives the same random walk.
func TestDraw(t *testing.T) {
	for n := range 50 {
		s := draw(7, n)
		require.NoError(t, s.Check(), "%s", s.Source())
		require.Equal(t, s.Source(), draw(7, n).Source())
		require.NotEmpty(t, s.Strikes)
	}
	require.NotEqual(t, draw(7, 1).Source(), draw(8, 1).Source())
	met := map[string]bool{}
	for n := range 200 {
		s := draw(7, n)
		members, blank := []string{host10, host11, host12}, []string{}
		for i := range s.Start.Spares {
			blank = append(blank, hostOfScenario(3+i))
		}
		commands := slices.Concat(s.Start.Before, []string{s.Procedure}, s.Ending.Then[1:])
		require.Equal(t, sameAgain, s.Ending.Then[0])
		require.GreaterOrEqual(t, len(commands), 2)
		for _, c := range commands {
			words := strings.Fields(c)
			met[words[0]] = true
			var joins, leaves []string
			switch words[0] {
			case "addMember":
				joins = words[1:]
			case "removeMember":
				leaves = words[1:2]
			case "replaceMember":
				leaves, joins = words[1:2], words[2:]
			case "migrate":
				leaves, joins = slices.Clone(members), strings.Split(words[1], ",")
			case "upgrade":
				require.Equal(t, "3.6.16", s.Start.Etcd)
				blank = nil // the spare hosts' etcd is now too old
			}
			require.Subset(t, members, leaves, commands)
			require.Subset(t, blank, joins, commands)
			gone := func(from []string) func(string) bool { return func(h string) bool { return slices.Contains(from, h) } }
			members, blank = append(slices.DeleteFunc(members, gone(leaves)), joins...), slices.DeleteFunc(blank, gone(joins))
		}
	}
	require.Subset(t, slices.Collect(maps.Keys(met)), []string{"addMember", "removeMember", "replaceMember", "migrate", "upgrade", "restart", "defrag", "moveLeader", "rotateCerts"})
	swarms := 0
	for _, row := range Rows() {
		if len(row.Swarm) == 0 {
			continue
		}
		swarms++
		s := row.drawn(7, anyFault)
		require.NoError(t, s.Check(), "%s", s.Source())
		require.NotEmpty(t, s.Strikes)
		require.Equal(t, s.Source(), row.drawn(7, anyFault).Source())
		require.NotEqual(t, s.Source(), row.drawn(8, anyFault).Source())
		// Faults that were already drawn are not drawn again, so shrinking uses the same ones.
		require.Equal(t, s.Source(), s.drawn(8, anyFault).Source())
	}
	require.Positive(t, swarms)
	require.Equal(t, draw(7, 1).Source(), draw(7, 1).drawn(8, anyFault).Source(), "a walk's own are drawn by number")
}

// A swarm draws only faults that the container lab supports. One unsupported fault would skip
// the whole scenario.
func TestSwarmsOnMachines(t *testing.T) {
	row := Scenario{Name: "swarm", Procedure: "migrate 10.10.10.13,10.10.10.14,10.10.10.15", Swarm: stepsOfMove()}
	kinds := map[string]bool{}
	for seed := range int64(100) {
		for _, k := range row.drawn(seed, machinesSuffer).Strikes {
			kinds[k.Fault.Kind()] = true
		}
	}
	require.ElementsMatch(t, []string{"kill", "pause", "isolation", "cut", "crash", "reply lost", "operator kill"}, slices.Collect(maps.Keys(kinds)))
}

// A random walk uses the requested mutant. Otherwise it would run the correct code and pass.
func TestWalkOfAMutant(t *testing.T) {
	t.Setenv("PATH", "") // the drawn scenario is skipped because its etcd cannot be built
	spec := SuiteSpec{PlaySpec: PlaySpec{Cache: t.TempDir()}, Pattern: "soak", Count: 1, Mutant: "no-lock"}
	for draw(spec.Seed, 0).Start.Etcd == "" {
		spec.Seed++
	}
	res, err := RunSuite(t.Context(), spec)
	require.NoError(t, err)
	require.Len(t, res.Results, 1)
	require.Contains(t, res.Results[0].rerun(""), "-mutant=no-lock")
}

// The scenario name and the seed in a rerun command are enough to reproduce a run, including
// the later runs of a repeated scenario.
func TestPlayedAgainItIsTheSame(t *testing.T) {
	drawn := func(seed int64) []Scenario {
		all, err := All("walk-7", seed)
		require.NoError(t, err)
		picked, err := Pick(all, "walk-7,add")
		require.NoError(t, err)
		for i := range picked {
			picked[i].Mutant = "no-lock"
		}
		return picked
	}
	acts := SuiteSpec{PlaySpec: PlaySpec{Seed: 3}, Count: 5}.acts(drawn(3))
	require.Len(t, acts, 10)
	for i, a := range acts {
		require.Equal(t, int64(3+i%5), a.seed)
		require.Equal(t, drawn(a.seed)[i/5].Source(), a.sc.Source())
	}
	require.NotEqual(t, acts[0].sc.Source(), acts[1].sc.Source())

	// If a seed was given, every repetition uses it.
	for _, a := range (SuiteSpec{PlaySpec: PlaySpec{Seed: 3}, Count: 5, Same: true}).acts(drawn(3)[:1]) {
		require.Equal(t, int64(3), a.seed)
		require.Equal(t, acts[0].sc.Source(), a.sc.Source())
	}
}

func results() SuiteResult {
	struck := Struck{Procedure: "addMember", Step: "promote", Band: fault.Process, Fault: "kill", Role: "leader", Detail: "kill leader (10.10.10.10)"}
	of := func(name string, v Verdict, why string) Result {
		s := struck
		s.Verdict = v
		if v == Unknown {
			s.Verdict = Skipped
		}
		r := Result{Scenario: Scenario{Name: name, Suites: []string{"learner"}, Procedure: "addMember " + host13}, Seed: 7, Verdict: v, Seconds: 1.5, Strikes: []Struck{s},
			Points: []Moment{{Title: "promote to voter"}, {Title: "write ca.crt"}}}
		if why != "" {
			r.Reasons = []string{why}
		}
		if v == Skipped {
			r.Strikes = nil
		}
		return r
	}
	res := SuiteResult{Seed: 7, Results: []Result{of("a", Pass, ""), of("b", Violation, "a write is \x00missing"), of("c", Unknown, "kill leader never bit"), of("d", Infra, "no lab"), of("e", Skipped, "the lab cannot")}}
	res.finish(time.Now())
	return res
}

func TestVerdicts(t *testing.T) {
	res := results()
	require.Equal(t, Violation, res.Verdict)
	text := res.Text(SuiteSpec{Prefix: "etcdrill "})
	for _, want := range []string{
		"again: etcdrill scenario:run b -seed=7", "SKIPPED e: the lab cannot", "1 passed, 1 failed, 1 inconclusive, 1 infrastructure errors, 1 skipped",
		"addMember  promote        process   kill   leader  1       1       1        1", "addMember  write-ca-cert  -         -      -                                by any fault",
	} {
		require.Contains(t, text, want)
	}
	require.Greater(t, strings.Index(text, "violation  b"), strings.LastIndex(text, "by any fault"), "what failed is told after the table")
	for _, c := range []struct {
		of   []Verdict
		want Verdict
	}{
		{[]Verdict{Pass, Pass}, Pass},
		{[]Verdict{Pass, Skipped}, Pass},
		{[]Verdict{Skipped}, Unknown}, // nothing was tested
		{nil, Unknown},
		{[]Verdict{Pass, Unknown}, Unknown},
		{[]Verdict{Unknown, Infra}, Infra},
		{[]Verdict{Infra, Violation, Pass}, Violation},
	} {
		var res SuiteResult
		for _, v := range c.of {
			res.Results = append(res.Results, Result{Verdict: v})
		}
		res.finish(time.Now())
		require.Equal(t, c.want, res.Verdict, "%v", c.of)
	}
}

// A fault in a run with an infrastructure error counts as neither hit nor missed.
func TestCoverage(t *testing.T) {
	var c Coverage
	struck := Struck{Procedure: "addMember", Step: "write-ca-cert", Band: fault.Operator, Fault: "operator kill", Role: "operator", Verdict: Pass}
	c.add(Result{Verdict: Pass, Strikes: []Struck{struck}, Scenario: Scenario{Procedure: "addMember " + host13}, Points: []Moment{{Title: "write ca.crt"}}})
	struck.Verdict = Skipped
	c.add(Result{Verdict: Infra, Strikes: []Struck{struck}, Scenario: Scenario{Procedure: "addMember " + host13}})
	require.Equal(t, `procedure  step           category  fault          role      passed  failed  unknown  not hit
addMember  write-ca-cert  operator  operator kill  operator  1               1
`, c.Text())
}

// A randomly drawn fault that never took effect does not count as passed.
func TestNeverBit(t *testing.T) {
	lost := &pending{Strike: Strike{At: recorded("set aside"), Fault: fault.LoseReply()}, struck: true, wound: &fault.Wound{Fault: fault.LoseReply()}}
	p := scenarioRunner{sc: Scenario{Procedure: "removeMember " + host12 + " -waive=spare -reason=scenario"}, injector: &injector{strikes: []*pending{lost}}}
	require.Equal(t, Pass, p.struck(Pass)[0].Verdict)
	lost.bit = errors.New("nothing was changed any more")
	require.Equal(t, Skipped, p.struck(Pass)[0].Verdict)
}

func TestJUnit(t *testing.T) {
	res := results()
	b, err := res.JUnit(SuiteSpec{Pattern: "learner", Prefix: "etcdrill "})
	require.NoError(t, err)
	var read junitSuites
	require.NoError(t, xml.Unmarshal(b, &read))
	s := read.Suites[0]
	require.Equal(t, []int{5, 1, 2, 1}, []int{s.Tests, s.Failures, s.Errors, s.Skipped})
	require.Contains(t, s.Properties, junitProperty{"seed", "7"})
	require.Contains(t, s.Cases[1].Properties, junitProperty{"rerun", "etcdrill scenario:run b -seed=7"})
	require.Equal(t, "a write is missing", s.Cases[1].Failure.Message)
	require.Equal(t, "unknown", s.Cases[2].Error.Type)
	require.Equal(t, "infra", s.Cases[3].Error.Type)
	require.NotNil(t, s.Cases[4].Skipped)
	require.Nil(t, s.Cases[0].Failure)
	require.Equal(t, "kill leader (10.10.10.10)\n", s.Cases[0].Out)
}

func TestFailureLeadsToTheOperators(t *testing.T) {
	r := Result{Scenario: Scenario{Name: "a"}, Verdict: Violation, Dir: "runs/1",
		Reasons: []string{"exit status 3, 0 was wanted: " + lastWords("looking\nError: refused\n  found    a learner\n")},
		Summary: Summary{Procedures: []Procedure{
			{Command: "restart", Output: "operators/01", Killed: true, Steps: []Step{{Title: "restart etcd", Host: host12, State: "began"}}},
			{Command: "restart", Output: "operators/02", Status: 3},
			{Name: "come to rest"},
		}}}
	require.Equal(t, "violation  a: exit status 3, 0 was wanted: Error: refused", r.line())
	require.Contains(t, r.failure("mage "), `
  why: exit status 3, 0 was wanted: Error: refused
       | found    a learner
  report: runs/1/report.html
  files: runs/1
        operators/01.err: restart: killed, steps taken: 1, the last "restart etcd 10.10.10.12" (began)
        operators/02.err: restart: status 3, no step taken
  again: mage scenario:run a -seed=0
`)
}

// Steps on hosts that run in parallel finish in any order. That order must not change the kind
// of a failure, or shrinking would stop.
func TestMissingRefusalFailsAlikeEachTime(t *testing.T) {
	one := Finding{Reason: lastWords("refresh etcd.conf\nrefresh etcdctl.sh\ndone")}
	other := Finding{Reason: lastWords("refresh etcdctl.sh\nrefresh etcd.conf\ndone")}
	require.Equal(t, one.kind(), other.kind())
}

func TestReproduced(t *testing.T) {
	var res SuiteResult
	for _, v := range []Verdict{Violation, Pass, Unknown, Violation, Pass} {
		res.Results = append(res.Results, Result{Scenario: Scenario{Name: "a"}, Verdict: v})
	}
	res.Results = append(res.Results, Result{Scenario: Scenario{Name: "b"}, Verdict: Skipped})
	require.Equal(t, "a: violation in 2 of 5, unknown in 1 of 5\nb: violation in 0 of 1, skipped in 1 of 1\n", res.reproduced(5))
	require.Empty(t, res.reproduced(1))
}

// If Go is not installed, a scenario that needs an etcd built from source is skipped, not
// failed.
func TestWithoutGo(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	spec := SuiteSpec{PlaySpec: PlaySpec{Cache: t.TempDir()}}
	for _, start := range []Start{{Etcd: "3.6.16"}, {Points: true}} {
		r := spec.play(t.Context(), Scenario{Name: "x", Start: start, Procedure: "restart"}, 7)
		require.Equal(t, Skipped, r.Verdict)
		require.Contains(t, r.line(), "install Go")
	}
	require.NoError(t, spec.lacks(t.Context(), Scenario{Procedure: "restart"}))
	spec.Stand = &Stand{}
	require.Equal(t, "scenario:run x -seed=7 -lab=container", spec.skipped(Scenario{Name: "x"}, 7, "interrupted").rerun(""))
}

// The lost writes must be exactly those that were reported as lost.
func TestLossIsHeldAgainstWhatWasTold(t *testing.T) {
	all := []ackedWrite{{"a", 7}, {"b", 8}, {"c", 9}}
	require.NoError(t, loss{From: 8, To: 9, Kept: 1, Lost: all[1:]}.judge(all))
	require.ErrorContains(t, loss{From: 8, To: 8, Kept: 1, Lost: all[1:]}.judge(all), "c at revision 9, lost is true")
	require.ErrorContains(t, loss{From: 8, To: 9, Kept: 2, Lost: all[2:]}.judge(all), "b at revision 8, lost is false")
	require.ErrorIs(t, loss{From: 8, To: 9, Kept: 3}.judge(all), errLab, "nothing was tried")
}

func TestMoments(t *testing.T) {
	for _, c := range []struct {
		at    At
		title string
		state sop.State
		want  bool
	}{
		{before("set aside"), "set aside /data/etcd", sop.Began, true},
		{before("remove member"), "remove member 5a3fb1c2d4e5f607", sop.Began, true},
		{before("remove member"), "remove member 5a3fb1c2d4e5f607", sop.Answered, false},
		{before("start etcd"), "start etcd", sop.Began, true},
		{before("start"), "starts", sop.Began, false},
	} {
		require.Equal(t, c.want, c.at.is(Moment{Title: c.title, State: c.state}), "%v %s", c.at, c.title)
	}
	require.Equal(t, `before "restart etcd" (2)`, before("restart etcd").nth(2).String())
	require.Equal(t, "after the procedure", afterwards().String())
}

// The verdict of a fault that failed distinguishes an infrastructure error from a violation.
func TestVerdictsOfStrikes(t *testing.T) {
	require.Equal(t, Violation, strikeVerdict(fmt.Errorf("x: %w", fault.ErrBroken)))
	require.Equal(t, Skipped, strikeVerdict(fmt.Errorf("x: %w", errors.ErrUnsupported)))
	require.Equal(t, Infra, strikeVerdict(errors.New("x")))
	k := &injector{verdict: Pass, strikes: []*pending{{Strike: Strike{At: before("start etcd"), Fault: fault.Kill(fault.Leader)}}}}
	v, why := k.account()
	require.Equal(t, Unknown, v, "a strike that never struck has proved nothing")
	require.Contains(t, why, "never triggered")
	k.byLot = true
	v, _ = k.account()
	require.Equal(t, Pass, v)
	k.byLot = false
	k.strikes[0].struck, k.strikes[0].bit = true, errors.New("never bit")
	v, _ = k.account()
	require.Equal(t, Unknown, v)
}

// told is a fake fault that has no effect.
type told struct{ fault.Fault }

func (told) Probe(*fault.Ground) error { return nil }

func (told) Plan(context.Context, *fault.Ground) (fault.Harm, error) {
	return fault.Harm{Hosts: []string{host12}, Do: func(context.Context) error { return nil }}, nil
}

// A fault injected at the start of a step comes after etcdrill's observation. It is not
// visible to etcdrill until the change has been recorded.
func TestStrikeAfterTheLook(t *testing.T) {
	k := &injector{env: &fault.Ground{}, counted: visits{}, strikes: []*pending{
		{Strike: Strike{At: before("promote to voter"), Fault: told{fault.Kill(fault.Follower)}}},
		{Strike: Strike{At: after("start etcd"), Fault: told{fault.Kill(fault.Follower)}}},
	}}
	k.moment(t.Context(), nil, Moment{N: 1, Step: 1, Title: "start etcd", State: sop.Done})
	k.moment(t.Context(), nil, Moment{N: 2, Step: 2, Title: "promote to voter", State: sop.Began})
	takenDown := time.Now()
	k.moment(t.Context(), nil, Moment{N: 3, Step: 2, Title: "promote to voter", State: sop.Recorded})
	k.moment(t.Context(), nil, Moment{N: 4, Step: 2, Title: "promote to voter", State: sop.Sent})
	all := k.faults()
	require.False(t, all[0].Visible.Before(takenDown))
	require.True(t, all[0].Injected.Before(takenDown))
	require.Zero(t, all[1].Visible, "he looks again before the next step")
}

// The queue returns sweeps first, because other runs depend on them, and short scenarios last.
// An idle worker waits for the kill points of a sweep that another worker is running.
func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := &act{sc: Scenario{Name: "refusal", Ending: refuses("votes")}}
		plain := &act{sc: Scenario{Name: "plain", Ending: refuses("votes").then(sameAgain)}}
		swept := &act{sc: Scenario{Name: "swept", Sweep: &Sweep{}}, sweeps: true}
		q := &queue{waiting: inTurn([]*act{refusal, plain, swept}), total: 3}
		q.changed.L = &q.mu
		require.Equal(t, swept, q.next())
		require.Equal(t, plain, q.next())
		require.Equal(t, refusal, q.next())
		told := ""
		tell := func(ended, total int) { told += fmt.Sprintf("%d of %d ", ended, total) }
		q.done(refusal, tell)

		var late *act
		go func() { late = q.next() }()
		synctest.Wait()
		require.Nil(t, late, "there is nothing to play yet")
		swept.points = []*act{{sc: Scenario{Name: "point"}}}
		q.done(swept, tell)
		synctest.Wait()
		require.Equal(t, swept.points[0], late)

		over := false
		go func() { over = q.next() == nil }()
		synctest.Wait()
		require.False(t, over, "others play still")
		q.done(plain, tell)
		q.done(late, tell)
		synctest.Wait()
		require.True(t, over)
		require.Equal(t, "1 of 3 2 of 4 3 of 4 4 of 4 ", told)
	})
}
