package screen_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/cmd/internal/screen"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A run is a Screen on a window, with a clock that the test moves.
type run struct {
	*screen.Screen
	t       *testing.T
	console *screen.Console
	seconds atomic.Int64
}

func start(w *window) *run {
	r := &run{t: w.t, console: screen.Open(w.tty).(*screen.Console)}
	r.Screen = screen.Start(r.console, r.now)
	return r
}

func (r *run) now() time.Time {
	return time.Date(2026, 11, 23, 18, 49, int(r.seconds.Load()), 0, time.UTC)
}

func (r *run) record(step int, state journal.State, detail string) {
	r.t.Helper()
	require.NoError(r.t, r.Append(journal.Record{Time: r.now(), Procedure: "addMember h4", Step: step, State: state, Detail: detail}))
}

func addMember() plan.Plan {
	return plan.Plan{Stages: []plan.Stage{
		{Title: "install", Steps: []plan.Step{{Title: "install etcd", Host: "h4"}}},
		{Title: "add the learner", Steps: []plan.Step{{Title: "add as learner"}}},
		{Title: "start", Steps: []plan.Step{{Title: "write ca.crt", Host: "h4"}, {Title: "write etcd.conf", Host: "h4"}, {Title: "start etcd", Host: "h4"}}},
		{Title: "promote", Steps: []plan.Step{{Title: "promote to voter"}}},
	}}
}

// untilStart runs addMember up to the wait for the new member.
func (r *run) untilStart() {
	r.record(0, journal.Began, "cluster 1f, plan abc")
	r.seconds.Add(1)
	r.Planned(addMember())
	r.record(1, journal.Skipped, "")
	r.record(2, journal.Recorded, "")
	r.record(2, journal.Answered, "member 2f")
	r.seconds.Add(2)
	r.record(2, journal.Done, "")
	for _, state := range []journal.State{journal.Recorded, journal.Answered, journal.Done} { // a batch
		r.record(3, state, "")
		r.record(4, state, "")
	}
	r.record(5, journal.Recorded, "")
	r.record(5, journal.Waiting, `no answer: rpc error: code = Unavailable desc = connection error: desc = "dial: connection refused"`)
}

func (r *run) finish() {
	r.record(5, journal.Done, "")
	r.record(6, journal.Done, "")
	r.record(0, journal.Finished, "")
	r.Close(nil)
}

const beforeStart = `18:49:00 UTC addMember h4: cluster 1f, plan abc
done      1.0s  preflight checks
skipped   0.0s  1/4 install (nothing to change)
done      2.0s  2/4 add the learner
                  add as learner: member 2f
`

func TestLiveList(t *testing.T) {
	w := newWindow(t, 80, 24)
	r := start(w)
	r.untilStart()
	r.seconds.Add(75) // no record arrives, and the time still counts on
	w.shows(beforeStart + `
waiting  1m15s  3/4 start (step 3 of 3)
                  h4: start etcd
                  waiting: no answer: connection refused
pending         4/4 promote
pending         final check
`)
	r.record(0, journal.Warned, "an even number of voters")
	r.record(0, journal.Warned, "an even number of voters")
	fmt.Fprintln(r.console, "checking 200 hosts")
	r.finish()
	w.shows(beforeStart + `18:50:18 UTC warning: an even number of voters
checking 200 hosts
done     1m15s  3/4 start
done      0.0s  4/4 promote
done      0.0s  final check
18:50:18 UTC addMember h4: done
`)
	require.Contains(t, w.output(), "\x1b[32mdone\x1b[0m")
}

func TestEachPartOfARunbookHasItsOwnList(t *testing.T) {
	w := newWindow(t, 80, 24)
	r := start(w)
	part := func(title string) {
		r.Planned(plan.Plan{Stages: []plan.Stage{{Title: title, Steps: []plan.Step{{Title: title}}}}})
		r.record(1, journal.Recorded, "")
	}
	r.record(0, journal.Finished, "nothing to do") // a built-in procedure
	part("silence")
	r.record(1, journal.Done, "")
	part("patch")
	part("unsilence")
	r.record(1, journal.Done, "")
	r.record(0, journal.Finished, "")
	r.Close(nil)
	for _, line := range []string{`done\S* .*1/1 silence`, `failed\S* .*1/1 patch`, `done\S* .*1/1 unsilence`} {
		require.Eventually(t, func() bool { return regexp.MustCompile("(?i)" + line).MatchString(w.output()) },
			time.Minute, time.Millisecond, line)
	}
}

func TestRunThatStopsShowsWhere(t *testing.T) {
	for state, err := range map[string]error{"stopped": context.Canceled, "REFUSED": &plan.Refusal{}, "FAILED ": errors.New("timeout")} {
		w := newWindow(t, 80, 24)
		r := start(w)
		r.untilStart()
		r.Close(err)
		w.shows(beforeStart + state + `   0.0s  3/4 start
                  at h4: start etcd: no answer: connection refused
pending         4/4 promote
pending         final check
`)
	}
}

func TestSmallWindowsKeepNoStaleLines(t *testing.T) {
	for _, size := range [][2]int{{80, 6}, {80, 3}, {80, 1}, {40, 8}, {12, 5}, {2, 4}} {
		w := newWindow(t, size[0], size[1])
		r := start(w)
		r.untilStart()
		r.finish()
		fmt.Fprintln(w.tty, "$")
		w.await("$")
		letters := strings.Join(strings.Fields(w.text()), "")
		for _, once := range []string{"preflight", "1/4install", "3/4start", "4/4promote", "finalcheck"} {
			require.Equal(t, 1, strings.Count(letters, once), "%s in %v:\n%s", once, size, w.text())
		}
		require.NotRegexp(t, "pending|running|waiting", letters)
	}
}

func TestResize(t *testing.T) {
	w := newWindow(t, 80, 24)
	r := start(w)
	defer r.Close(nil)
	r.untilStart()
	w.await("waiting: no answer")
	require.NoError(t, pty.Setsize(w.tty, &pty.Winsize{Cols: 36, Rows: 7}))
	w.shows(beforeStart + `
waiting   0.0s  3/4 start (step 3
  h4: start etcd
  waiting: no answer: connection
  refused
pending         2 more stages
`)
}

func TestPromptIsNotOverwritten(t *testing.T) {
	w := newWindow(t, 80, 24)
	r := start(w)
	w.await("preflight checks")
	agreed := make(chan error)
	go func() {
		agreed <- plan.Agreement{In: w.tty, Out: r.console}.Ask(t.Context(), plan.Consent{Verb: "delete", Code: "1f"})
	}()
	w.await("1f:")
	r.record(0, journal.Waiting, "the lock") // causes a redraw
	w.press("1f\n")
	require.NoError(t, <-agreed)
	w.await("1f: 1f")
	r.console.Answered()
	w.await("waiting: the lock")
	r.Close(context.Canceled)
	w.shows("This will delete:\nTo confirm, type the code 1f: 1f\nstopped   0.0s  preflight checks\n")
}

func TestNoColorAndNoForeignEscapes(t *testing.T) {
	w := newWindow(t, 80, 24)
	t.Setenv("NO_COLOR", "1")
	r := start(w)
	r.untilStart()
	r.record(5, journal.Waiting, "\x1b[31mred")
	w.await(`waiting: \x1b[31mred`)
	r.finish()
	w.await("addMember h4: done")
	require.NotRegexp(t, "\x1b\\[[0-9;]*m", w.output())
}

func TestOnlyCapableTerminalsGetAConsole(t *testing.T) {
	w := newWindow(t, 80, 24)
	file, err := os.Create(t.TempDir() + "/log")
	require.NoError(t, err)
	defer file.Close()
	require.Same(t, file, screen.Open(file))
	t.Setenv("TERM", "dumb")
	require.Same(t, w.tty, screen.Open(w.tty))
}

func TestClosedTerminalStopsTheRun(t *testing.T) {
	w := newWindow(t, 80, 24)
	r := start(w)
	defer r.Close(nil)
	require.NoError(t, w.tty.Close())
	require.ErrorIs(t, r.Append(journal.Record{State: journal.Began}), plan.ErrInterrupted)
}
