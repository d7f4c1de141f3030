package output

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// repeatWait is how often a wait is printed again if only its numbers change.
const repeatWait = 10 * time.Second

// A Terminal is a Journal that prints plain lines for people: one for each stage, each unusually
// long wait, each result and each warning. It leaves a warning about what to do afterwards to the Ending.
type Terminal struct {
	// Verbose prints each step, when it starts and when it ends, and keeps raw gRPC errors.
	Verbose bool

	w    io.Writer
	tty  bool
	zone *time.Location

	stage     string
	positions []stagePosition      // by Record.Step - 1; empty if the plan is not known
	waits     map[string]time.Time // when each reason was last printed, by waitKey
	starts    waitStarts
	counters  map[int]*clusterCounter // by the number of each stage that has many PostgreSQL clusters
	counter   *clusterCounter         // that of the present stage
	lastWait  string                  // the reason that was printed last in this stage
	warned    []string                // the warnings that were printed in this run
	said      textfmt.Said
	answers   map[int]string // by step, to be printed when the step ends
	failed    error
}

// NewTerminal writes progress to w, with times in zone. Characters outside ASCII are
// escaped unless tty is set.
func NewTerminal(w io.Writer, tty bool, zone *time.Location) *Terminal {
	return &Terminal{w: w, tty: tty, zone: zone, waits: map[string]time.Time{}, starts: waitStarts{}, answers: map[int]string{}}
}

// Append implements Journal. If the output is closed, the error is ErrInterrupted,
// which stops the run.
func (t *Terminal) Append(r journal.Record) error {
	switch {
	case r.State == journal.Began:
		t.warned, t.said, t.starts = nil, textfmt.Said{}, waitStarts{}
		t.line(t.clock(r), r.Procedure+": "+r.Detail)
	case r.State == journal.Finished:
		t.line(t.clock(r), r.Procedure+": "+cmp.Or(r.Detail, "done"))
	case r.State == journal.Warned:
		t.warn(r)
	case t.Verbose:
		t.appendByStep(r)
	default:
		t.appendByStage(r)
	} // an Ending reports refusals and failures
	return t.failed
}

func (t *Terminal) warn(r journal.Record) {
	if r.Routine && t.Verbose {
		t.line(t.clock(r), r.Detail)
	}
	if r.Routine || r.FollowUp || t.repeatsWaiver(r) {
		return
	}
	if !t.Verbose {
		r.Detail = r.Brief()
	}
	if text := t.said.Fresh(r.Detail); text != "" {
		t.warned = append(t.warned, r.Detail)
		if !r.Note {
			text = "warning: " + text
		}
		t.line(t.clock(r), text)
	}
}

// plainNumber matches a number that is a word of its own, and so no part of an address.
var plainNumber = regexp.MustCompile(` \d+([ ,;:]|$)`)

// repeatsWaiver reports whether a waived safeguard has failed again, with other numbers at most.
func (t *Terminal) repeatsWaiver(r journal.Record) bool {
	withoutNumbers := func(text string) string { return plainNumber.ReplaceAllString(text, " ") }
	isSame := func(earlier string) bool { return withoutNumbers(earlier) == withoutNumbers(r.Detail) }
	return r.Safeguard != "" && slices.ContainsFunc(t.warned, isSame)
}

func (t *Terminal) wasWarned(text string) bool { return slices.Contains(t.warned, text) }

// appendByStep prints every record of a step.
func (t *Terminal) appendByStep(r journal.Record) {
	if r.Stage != "" && r.Stage != t.stage {
		t.stage = r.Stage
		t.line("== ", r.Stage)
	}
	say := func(s string) { t.line(t.head(r), s) }
	switch r.State {
	case journal.Skipped:
		text := "skipped: " + r.Subject()
		if r.Detail != "" {
			text += " (" + r.Detail + ")"
		}
		say(text)
	case journal.Recorded:
		say("starting: " + cmp.Or(r.Act, r.Subject()))
	case journal.Answered:
		const short = 64
		delete(t.answers, r.Step)
		if len(r.Detail) > short || strings.Contains(r.Detail, "\n") {
			say("answer: " + r.Detail)
		} else if r.Detail != "" {
			t.answers[r.Step] = r.Detail
		}
	case journal.Waiting:
		if t.isWaitDue(r) {
			say("waiting: " + r.Detail)
		}
	case journal.Done:
		text := r.Subject()
		if answer, ok := t.answers[r.Step]; ok {
			text += ": " + answer
			delete(t.answers, r.Step)
		}
		if took := r.Took.Round(100 * time.Millisecond); took > 0 {
			text += fmt.Sprintf(" (%.1fs)", took.Seconds())
		}
		say(text)
	}
}

// isWaitDue reports whether a wait has a new reason, or was last printed long ago.
func (t *Terminal) isWaitDue(r journal.Record) bool {
	key := waitKey(r)
	if printed, isRepeated := t.waits[key]; isRepeated && r.Time.Sub(printed) < repeatWait {
		return false
	}
	t.waits[key] = r.Time
	return true
}

// waitKey identifies the reason for a wait within its step, ignoring numbers.
func waitKey(r journal.Record) string {
	return fmt.Sprintln(r.Step, r.Title, r.Host) + strings.Map(func(c rune) rune {
		if unicode.IsDigit(c) {
			return -1
		}
		return c
	}, r.Detail)
}

func (t *Terminal) clock(r journal.Record) string { return r.Time.In(t.zone).Format("15:04:05 MST ") }

func (t *Terminal) head(r journal.Record) string {
	h := t.clock(r)
	if r.Of > 0 {
		w := len(strconv.Itoa(r.Of))
		h += fmt.Sprintf("%*d/%d ", w, r.Step, r.Of)
	}
	return h
}

func (t *Terminal) line(head, s string) {
	indent := strings.Repeat(" ", min(len(head), 16))
	t.print(textfmt.WrapText(head, indent, textfmt.Plain(strings.TrimRight(s, "\n"), !t.tty)))
}

func (t *Terminal) print(s string) {
	if t.failed != nil {
		return
	}
	if _, err := io.WriteString(t.w, s); err != nil {
		t.failed = fmt.Errorf("%w: cannot write the output: %w", plan.ErrInterrupted, err)
	}
}

// JSONLines returns a Journal for programs, which writes one JSON record per line.
func JSONLines(w io.Writer) journal.Journal {
	enc := json.NewEncoder(w)
	return journal.JournalFunc(func(r journal.Record) error {
		if err := enc.Encode(r); err != nil {
			return fmt.Errorf("%w: cannot write the output: %w", plan.ErrInterrupted, err)
		}
		return nil
	})
}

// Header is the first line of output: the inventory, the cluster and its health. The
// place is PROD or LAB.
func Header(v view.View, place string) string {
	s := fmt.Sprintf("%s %s, cluster %s", place, v.Inventory.Path, v.Wanted.Cluster)
	if !v.Exists() {
		return textfmt.WrapText("", "  ", s+": "+cmp.Or(diagnose.WhyRejected(v), "no member answers"))
	}
	n := v.Votes()
	s += fmt.Sprintf(" (%s), etcd %s, %d of %d voters alive, ", view.ID(v.ClusterID()), textfmt.OrNone(strings.Join(v.Versions(), ", ")), n.Alive(), n.Voters)
	switch spare := v.SpareVoters(); {
	case !n.HasQuorum():
		s += "NO QUORUM"
	case spare == 0:
		s += "none may fail"
	case spare == 1:
		s += "1 more may fail"
	default:
		s += fmt.Sprintf("%d more may fail", spare)
	}
	leader := "none"
	if l, ok := v.Leader(); ok {
		leader = v.HostOf(l)
	}
	s += ", leader " + leader
	for _, m := range v.Learners() {
		s += ", learner " + v.HostOf(m)
	}
	if alarms := v.Alarms(); len(alarms) > 0 {
		s += ", ALARM " + strings.Join(alarms, ", ")
	}
	return textfmt.WrapText("", "  ", s)
}
