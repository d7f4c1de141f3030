package rehearse

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	build "github.com/etcdrill/etcdrill/scenarios/rig/twin"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// planOf makes a plan from steps such as "restart a".
func planOf(steps ...string) (pl plan.PlanRecord) {
	for _, s := range steps {
		id, host, _ := strings.Cut(s, " ")
		pl.Steps = append(pl.Steps, plan.StepRecord{ID: plan.StepID(id), ActKind: plan.ActWriteFile, Title: id, Host: host})
	}
	return pl
}

// compared returns the lines about the differences of two plans, and the steps that the lab leaves out.
func compared(c planComparison, production, twin plan.PlanRecord) (string, []plan.StepRecord) {
	d := c.compare(production, twin)
	return strings.ReplaceAll(strings.Join(c.mismatchOf(d, "").details, "\n"), " on ", " "), d.stepsLeftOut
}

func TestPlansAreComparedByTheirChanges(t *testing.T) {
	type values = map[string]string
	setting := func(step string, settings values) plan.PlanRecord {
		plan := planOf(step)
		plan.Steps[0].Settings = settings
		return plan
	}
	listing := func(members ...string) plan.PlanRecord {
		plan := planOf("refresh-config a")
		plan.Steps[0].Members = members
		return plan
	}
	edit := func(settings values) plan.PlanRecord { return setting("edit-settings a", settings) }
	waiting := plan.PlanRecord{Steps: []plan.StepRecord{{ID: plan.StepWaitMember, Host: "a"}}}
	lab := planComparison{inLab: strings.NewReplacer("10.0.0.1", "198.19.0.1").Replace}
	lab.notCaptured = []string{capture.LeftOut("the setting cors")}
	const metrics, listen = "listen-metrics-urls", "listen-client-urls"
	for name, c := range map[string]struct {
		production, twin plan.PlanRecord
		lack             string
	}{
		"the same value":        {edit(values{"metrics": "basic"}), edit(values{"metrics": "basic"}), ""},
		"another value":         {edit(values{"metrics": "basic"}), edit(values{"metrics": ""}), "production's metrics"},
		"one setting fewer":     {edit(values{"cors": "a", "metrics": "basic"}), edit(values{"metrics": "basic"}), "production's cors"},
		"the lab's address":     {edit(values{metrics: "http://10.0.0.1:1"}), edit(values{metrics: "http://198.19.0.1:1"}), ""},
		"the twin's own URLs":   {edit(values{listen: "http://0.0.0.0:1"}), edit(values{listen: "http://a:1,http://127.0.0.1:1"}), ""},
		"another port":          {edit(values{listen: "http://a:1"}), edit(values{listen: "http://a:2"}), "production's " + listen},
		"an inherited setting":  {setting("write-config a", values{"cors": "a"}), planOf("write-config a"), ""},
		"a new member's own":    {setting("write-config a", values{"logger": "zap"}), planOf("write-config a"), "production's logger"},
		"other members":         {listing("a", "b"), listing("a"), "the state in which production makes other changes"},
		"only production waits": {waiting, planOf(), ""},
	} {
		require.Equal(t, c.lack, lab.mismatchOf(lab.compare(c.production, c.twin), "").lack, name)
	}
	inherited := lab.compare(setting("write-config a", values{"cors": "a"}), planOf("write-config a"))
	require.Equal(t, []string{"cors"}, inherited.settingsLeftOut)
}

func TestTwinWithoutPatroniPointsToTheContainerLab(t *testing.T) {
	lab := planComparison{inLab: strings.Clone}
	twin := &rehearsal{mismatch: lab.mismatchOf(lab.compare(planOf("pause-patroni"), planOf()), "there is no such cluster")}
	sum := concluded(t, twin)
	require.Regexp(t, `^[a-z-]+: the twin lacks a running Patroni, which only the container lab has`, sum.Reasons[0])
	require.Equal(t, "etcdrill addMember h -rehearse -tunnel -lab=container", sum.Next[0].Command)
}

func TestPlansAgreeInWhatTheLabCanRun(t *testing.T) {
	patroni := []capture.Client{{Kind: "patroni", Runs: true}}
	embedded := planComparison{inLab: strings.Clone, hosts: []capture.Host{{Name: "p", Clients: patroni}, {Name: "q", Clients: patroni}}}
	containers := embedded
	containers.databases, containers.postgresRuns = []string{"p"}, true
	const edit, reload = "refresh-patroni p", "reload-patroni p"
	for name, c := range map[string]struct {
		lab                       planComparison
		production, twin, leftOut []string
		differs                   string
	}{
		"embedded":             {lab: embedded, production: []string{edit, reload, "wait-vip p"}, twin: []string{edit}, leftOut: []string{reload, "wait-vip p"}},
		"embedded, no edit":    {lab: embedded, production: []string{edit, reload}, leftOut: []string{reload}, differs: "only in production: " + edit},
		"containers":           {lab: containers, production: []string{edit, reload}, twin: []string{edit, reload}},
		"containers, no load":  {lab: containers, production: []string{edit, reload}, twin: []string{edit}, differs: "only in production: " + reload},
		"a second cluster":     {lab: containers, production: []string{reload, "reload-patroni q"}, twin: []string{reload}, leftOut: []string{"reload-patroni q"}},
		"no vip-manager":       {lab: containers, production: []string{reload}, twin: []string{reload, "refresh-vip-manager p", "restart-vip-manager p"}},
		"one more in the twin": {lab: containers, twin: []string{reload}, differs: "only in the twin: " + reload},
	} {
		t.Run(name, func(t *testing.T) {
			details, leftOut := compared(c.lab, planOf(c.production...), planOf(c.twin...))
			require.Equal(t, c.differs, details)
			require.Equal(t, planOf(c.leftOut...).Steps, leftOut)
		})
	}
}

// migrate restarts an old member only if a Patroni is running, and none runs in the embedded lab.
func TestStepForAClientNeedsThatClient(t *testing.T) {
	production := planOf("restart m")
	production.Steps[0].ForClient = "patroni"
	lab := planComparison{inLab: strings.Clone}
	differs, leftOut := compared(lab, production, planOf())
	require.Empty(t, differs)
	require.Equal(t, production.Steps, leftOut)

	lab.postgresRuns = true
	differs, _ = compared(lab, production, planOf())
	require.Contains(t, differs, "only in production: restart m")
}

func TestTwinMayCreateADirectoryThatProductionHas(t *testing.T) {
	lab := planComparison{inLab: strings.Clone}
	production := planOf("make-dir m")
	production.Steps[0].Holds = true
	differs, _ := compared(lab, production, planOf("make-dir m"))
	require.Empty(t, differs)
	differs, _ = compared(lab, production, planOf("make-dir n", "restart m"))
	require.Contains(t, differs, "only in the twin: make-dir n; restart m")

	production.Steps[0].Title = "create another directory"
	differs, _ = compared(lab, production, planOf("make-dir m"))
	require.Contains(t, differs, "only in the twin: make-dir m")
}

// A package leaves a file of comments on a new host. Production keeps a copy of it, and the twin has none.
func TestBackupOfAFileIsAKnownLimit(t *testing.T) {
	const write, config, unit = "write-config a", "back-up-config a", "back-up-unit a"
	const named = "pass (not rehearsed: the backup of a replaced file)"
	lab := planComparison{inLab: strings.Clone}
	for name, c := range map[string]struct {
		production, twin []string
		verdict          string
	}{
		"both make it":            {[]string{config, write}, []string{config, write}, "pass"},
		"only production":         {[]string{config, write}, []string{write}, named},
		"of a unit":               {[]string{unit, config, write}, []string{config, write}, named},
		"only on another host":    {[]string{config, write}, []string{"back-up-config b", write}, named},
		"only the twin":           {[]string{write}, []string{config, write}, "pass"},
		"the twin writes nothing": {[]string{config, write}, nil, "unknown: same-as-production"},
	} {
		t.Run(name, func(t *testing.T) {
			d := lab.compare(planOf(c.production...), planOf(c.twin...))
			sum := concluded(t, &rehearsal{mismatch: lab.mismatchOf(d, ""), backupsLeftOut: d.backupsLeftOut})
			require.Regexp(t, "^"+regexp.QuoteMeta(c.verdict)+"[:\n]", result.Conclusion(&sum))
		})
	}
}

func TestRerunIsNamed(t *testing.T) {
	first := result.Procedure{Main: true, Command: "addMember h", Status: 4, Verdict: result.Pass}
	again := result.Procedure{Command: "addMember h", Verdict: result.Pass}
	require.Empty(t, rerunLines(result.Summary{Procedures: []result.Procedure{first}}))
	require.Equal(t, []string{"the first run stopped with exit status 4, so the command was run again"},
		rerunLines(result.Summary{Procedures: []result.Procedure{first, again}}))
}

// concluded returns the result of a rehearsal of addMember in which the command and the checks passed.
func concluded(t *testing.T, twin *rehearsal) result.Summary {
	sum := result.Summary{Verdict: result.Pass, Twin: result.FromCapture, Dir: t.TempDir(), AckedWrites: 9, Checks: []result.Finding{{Checker: "linearizable", Verdict: result.Pass}},
		Procedures: []result.Procedure{{Name: "addMember h", Main: true, Verdict: result.Pass, UnderLoad: true}}}
	for i := range 30 {
		sum.Changes = append(sum.Changes, result.Change{Kind: "files", Text: fmt.Sprint("changed /etc/", i)})
	}
	twin.production = cmp.Or(twin.production, &Production{})
	twin.compareWithProduction(&sum)
	sum.Next = twin.nextSteps(RehearseSpec{Args: []string{"addMember", "h", "-rehearse", "-tunnel", "-lab=embedded"}}, sum)
	return sum
}

func TestPassingRehearsalEndsWithVerdictAndCommands(t *testing.T) {
	twin := &rehearsal{leftOut: planOf("reload-patroni p", "reload-patroni q", "wait-vip p").Steps, containersRunMore: true}
	sum := concluded(t, twin)
	require.Equal(t, []string{"reload-patroni p", "reload-patroni q", "wait-vip p"}, sum.NotRehearsed)
	for _, verbose := range []bool{false, true} {
		text := twin.resultText(sum, 12, verbose)
		require.True(t, strings.HasSuffix(text, `
pass (not rehearsed: Patroni's reload, vip-manager's restart)
next, rehearse those steps too: etcdrill addMember h -rehearse -tunnel -lab=container
next, run it on production: etcdrill addMember h -tunnel
`), text)
		require.Equal(t, verbose, strings.Count(text, "\n") > 12, text)
	}
}

func TestVerdictNamesAChangeOfPasswordsAsNotRehearsed(t *testing.T) {
	twin := &rehearsal{production: &Production{Preflight: Preflight{ChangesPasswords: true}}}
	require.Contains(t, twin.resultText(concluded(t, twin), 12, false), "pass (not rehearsed: the change of passwords)\n")
}

func TestClustersThatWereLeftOutAreNamed(t *testing.T) {
	twin := &rehearsal{}
	sum := concluded(t, twin)
	const note = "20 of the 30 PostgreSQL clusters, with 60 hosts: the twin has only pg-a"
	twin.Captured = &rig.CapturedTwin{Twin: &build.Twin{SampleNote: note}}
	sum.Unknown = []string{"the disks", note}
	text := twin.resultText(sum, 12, false)
	require.Contains(t, text, "left out: 20 of the 30 PostgreSQL clusters")
	require.NotContains(t, text, "the disks")
}

func TestFailingRehearsalGivesCauseAndNextStep(t *testing.T) {
	twin := &rehearsal{mismatch: diagnosisMismatch([]string{"member-stopped a"}, nil)}
	sum := concluded(t, twin)
	require.NoError(t, result.Dir(sum.Dir).WriteReport(sum, check.Evidence{}))
	page, err := os.ReadFile(result.Dir(sum.Dir).Path(result.ReportFile))
	require.NoError(t, err)
	banner, _, _ := strings.Cut(string(page), "</header>")
	for _, text := range []string{twin.resultText(sum, 12, false), banner} {
		require.Regexp(t, `(?s)twin lacks the cause.*only in production: member-stopped a.*etcdrill addMember h -tunnel -plan`, text)
	}
	require.Regexp(t, `(?s)addMember h +unknown .*same-as-production +unknown.*linearizable +pass`, sum.Text())
}
