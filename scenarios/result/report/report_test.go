package report

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/workload"
)

var base = time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)

func at(seconds float64) time.Time { return base.Add(time.Duration(seconds * float64(time.Second))) }

func line(seconds float64, text string) LogLine { return LogLine{At: at(seconds), Text: text} }

// election is a run of ten seconds. The leader is paused at 4 s, and writes stop until 6 s.
func election() Run {
	h := &workload.History{Header: workload.Header{Base: base}}
	for t := time.Duration(0); t <= 10*time.Second; t += 10 * time.Millisecond {
		o := workload.Op{Call: t, Return: t + time.Millisecond, Kind: workload.Put, Key: "k", Outcome: workload.OK}
		if t > 4*time.Second && t < 6*time.Second {
			o.Outcome, o.Error = workload.Unknown, "etcdserver: request timed out"
		}
		h.Ops = append(h.Ops, o)
	}
	return Run{
		Name: "scenario election", Verdict: "pass", Began: base, Acked: h.Acked(), History: h, Rerun: "etcdrill scenario:run election -seed=1",
		Commands: []Command{{Span: Span{at(1), at(9)}, Name: "addMember c", Verdict: "pass", Main: true, UnderLoad: true, Steps: []Step{
			{Span: Span{at(1), at(3)}, ID: "start", Title: "start etcd", State: "done"},
			{Span: Span{at(3), at(7)}, ID: "promote", Title: "promote to voter", State: "done"},
		}}},
		Faults: []Fault{{Span: Span{at(4), at(8)}, Name: "pause leader", Hosts: []string{"a"}}},
		Logs: map[string][]LogLine{
			"a": {line(0, "a1 became leader at term 2"), line(8, "a1 became follower at term 3")},
			"b": {line(0, "b1 became follower at term 2"), line(5.5, "b1 became candidate at term 3"), line(5.9, "b1 became leader at term 3")},
		},
		Checks: []Check{{Name: "linearizable", Verdict: "pass"}},
	}
}

func html(t *testing.T, r Run) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, r.WriteHTML(&b))
	require.NotContains(t, b.String(), "ZgotmplZ", "a value that the template rejected")
	require.NotContains(t, b.String(), "NaN")
	return b.String()
}

func TestReportSaysWhyWritesPaused(t *testing.T) {
	page := html(t, election())
	require.Contains(t, page, "Passed: 802 writes were acknowledged, 0 were lost, and writes paused for at most 2 s.")
	_, pause, _ := strings.Cut(page, "Longest write pause: 2 s, from 4.00 s")
	pause, _, _ = strings.Cut(pause, "</section>")
	require.Contains(t, pause, "Fault pause leader (a) was injected at 4.00 s.")
	require.Contains(t, pause, "The leader was a, and b was elected for term 3 at 5.90 s.")
	require.Contains(t, pause, "promote to voter")
	require.NotContains(t, pause, "start etcd")
	require.Contains(t, page, `etcdserver: request timed out</td><td class="n">199<`)
}

func TestViolationShowsItsSurroundings(t *testing.T) {
	r := election()
	r.Verdict, r.Reasons, r.Incident = "violation", []string{"a write is missing\nmore detail"}, at(5.9)
	r.History.Ops[602].Key, r.History.Ops[100].Key = "near-key", "far-key"
	page := html(t, r)
	require.Contains(t, page, "Failed: a write is missing.")
	require.Contains(t, page, "near-key")
	require.NotContains(t, page, "far-key")
	require.Contains(t, page, "b1 became leader at term 3")
}

// hostile puts markup into every text of a run.
func hostile() Run {
	const x = `"><script>alert(1)</script><img src=x>`
	r := election()
	r.Name, r.Description, r.Rerun, r.Etcd, r.Verdict, r.Incident = x, x, x, x, x, at(5)
	r.Reasons, r.Expect, r.Limits = []string{x}, []string{x}, []string{x}
	r.Commands[0].Name, r.Commands[0].Outcome, r.Commands[0].Verdict = x, x, x
	r.Commands[0].Steps[1] = Step{Span: Span{at(3), at(7)}, ID: x, Title: x, Host: x, State: x}
	r.Faults[0].Name, r.Checks[0] = x, Check{x, x, x}
	r.Logs[x] = []LogLine{{at(5), x, x}, line(5, "c1 became leader at term 9")}
	r.Output = []OutputLine{{at(2), x}}
	r.History.Ops[500].Key, r.History.Ops[500].Error = x, x
	return r
}

func TestTextIsEscaped(t *testing.T) {
	var index strings.Builder
	r := hostile()
	require.NoError(t, Index{Name: r.Name, Sentence: r.Name, Entries: []Entry{{Name: r.Name, Reason: r.Name, Dir: r.Name}}}.WriteHTML(&index))
	for _, page := range []string{html(t, r), index.String()} {
		require.NotContains(t, page, "<script")
		require.NotContains(t, page, "<img")
		require.Contains(t, page, "&lt;script&gt;")
	}
}

func TestMillionOperationsFit(t *testing.T) {
	testenv.Slow(t)
	r := election()
	random := rand.New(rand.NewPCG(1, 2))
	r.History.Ops = make([]workload.Op, 1_000_000)
	for i := range r.History.Ops { // spread over every cell of every outcome
		call := time.Duration(i) * time.Millisecond
		took := time.Duration(float64(100*time.Microsecond) * float64(int(1)<<random.IntN(17)) * (1 + random.Float64()))
		r.History.Ops[i] = workload.Op{Call: call, Return: call + took, Kind: workload.Put, Outcome: workload.Outcome(1 + i%3)}
	}
	require.Less(t, len(html(t, r)), 5_000_000)
}

func TestRunWithoutAnything(t *testing.T) {
	require.Contains(t, html(t, Run{Name: "drill", Verdict: "infra", Reasons: []string{"no lab"}}), "Infrastructure error: no lab.")
}

func TestMemberStatesFromLogs(t *testing.T) {
	lines := ParseLog(`== journal-etcd.service.log
{"level":"info","ts":"2026-01-02T03:04:01.000000Z","msg":"1f switched to configuration voters=()"}
{"level":"info","ts":"2026-01-02T03:04:01.000000Z","msg":"1f became follower at term 0"}
2026-01-02T03:04:02.000000+00:00 node etcd[7]: {"level":"info","ts":"2026-01-02T03:04:02.000000Z","msg":"1f switched to configuration voters=(7) learners=(31)"}
{"level":"info","ts":"2026-01-02T03:04:03.000+0000","msg":"1f switched to configuration voters=(7 1f)"}
{"level":"info","ts":"2026-01-02T03:04:04.000000Z","msg":"1f became pre-candidate at term 2"}
{"level":"info","ts":"2026-01-02T03:04:05.000000Z","msg":"1f became leader at term 3"}
2026-01-02T03:04:06Z node systemd[1]: etcd.service: Main process exited, killed by signal 9.
{"level":"info","ts":"2026-01-02T03:04:07.000000Z","msg":"1f became follower at term 3"}
{"level": truncated
`)
	var got []string
	for _, s := range memberStates(lines) {
		got = append(got, s.at.Sub(base).String()+" "+s.state)
	}
	require.Equal(t, []string{"1s learner", "3s follower", "4s candidate", "5s leader", "6s down", "7s follower"}, got)
}

func TestTimelineIncludesTheRestarts(t *testing.T) {
	r := election()
	require.NotContains(t, html(t, r), "Restarts")
	r.Restarts = []Step{{Span: Span{at(11), at(14)}, Title: "restart etcd", Host: "b", State: "failed"}}
	require.Contains(t, html(t, r), "restart etcd b, without load: failed, from 11.00 s to 14.00 s")
}

func TestNearlyEqualErrorsAreFolded(t *testing.T) {
	r := election()
	r.Verdict, r.Reasons, r.Incident = "violation", []string{"no writes"}, at(5)
	for i := range r.History.Ops {
		if o := &r.History.Ops[i]; o.Error != "" {
			o.Error = fmt.Sprintf("dial tcp 10.0.0.%d:2379: connection refused", i%3)
		}
	}
	page := html(t, r)
	require.Equal(t, 2, strings.Count(page, "connection refused"), "once around the incident, and once among the client errors")
	require.Contains(t, page, "and 29 more like it")
}

func TestReportOfAScript(t *testing.T) {
	r := election()
	r.Commands[0].Name, r.Commands[0].Script, r.Commands[0].Steps = "script ./restart.sh", true, nil
	r.Output = []OutputLine{{at(2), "restarting 10.0.0.1"}, {at(3), "restarting 10.0.0.2"}}
	for try := range 10 {
		now := at(5 + float64(try)/4)
		r.Output = append(r.Output,
			OutputLine{now, fmt.Sprintf("10.0.0.2 is unhealthy: took = %d.5ms", try)},
			OutputLine{now, "Error: unhealthy cluster"})
	}
	page := html(t, r)
	require.Contains(t, page, "restarting 10.0.0.1, from 2.00 s to 3.00 s", "a bar of the timeline")
	require.Contains(t, page, "The script had last printed &#34;restarting 10.0.0.2&#34;, at 3.00 s.")
	require.Equal(t, 2, strings.Count(page, "and 9 more like it, until 7.25 s"))
	_, body, _ := strings.Cut(page, "<body>")
	require.NotRegexp(t, `(?i)\bsteps?\b|procedure`, body)
}
