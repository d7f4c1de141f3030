package sop

// The plain lines of a run, and the helpers that all text output shares. The rules are
// in docs/output.md.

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
	"unicode/utf8"
)

// columns is the maximum line width.
const columns = 80

// repeatWait is how often a wait is printed again if only its numbers change.
const repeatWait = 10 * time.Second

// A Terminal is a Journal that prints plain lines for people: one for each finished
// step, each reason to wait, and each warning.
type Terminal struct {
	// Verbose keeps raw gRPC errors, and also prints each action when it starts and each
	// skipped step.
	Verbose bool

	w    io.Writer
	tty  bool
	zone *time.Location

	stage   string
	waits   map[string]time.Time // when each reason was last printed, by waitKey
	warned  []string             // the warnings that were printed in this run
	answers map[int]string       // short answers by step, to be printed when the step ends
	failed  error
}

// NewTerminal writes progress to w, with times in zone. Characters outside ASCII are
// escaped unless tty is set.
func NewTerminal(w io.Writer, tty bool, zone *time.Location) *Terminal {
	return &Terminal{w: w, tty: tty, zone: zone, waits: map[string]time.Time{}, answers: map[int]string{}}
}

// Append implements Journal. If the output is closed, the error is ErrInterrupted,
// which stops the run.
func (t *Terminal) Append(r Record) error {
	if r.Stage != "" && r.Stage != t.stage && (r.State != Skipped || t.Verbose) {
		t.stage = r.Stage
		t.line("== ", r.Stage)
	}
	if !t.Verbose && (r.State == Waiting || r.State == Answered) {
		r.Detail = r.Brief()
	}
	say := func(s string) { t.line(t.head(r), s) }
	switch r.State {
	case Began:
		t.warned = nil
		say(r.Procedure + ": " + r.Detail)
	case Skipped:
		if t.Verbose {
			say("skipped: " + r.Subject())
		}
	case Recorded:
		if t.Verbose {
			say("starting: " + cmp.Or(r.Act, r.Subject()))
		}
	case Answered:
		const short = 64
		delete(t.answers, r.Step)
		if len(r.Detail) > short || strings.Contains(r.Detail, "\n") {
			say("answer: " + r.Detail)
		} else if r.Detail != "" {
			t.answers[r.Step] = r.Detail
		}
	case Waiting:
		key := waitKey(r)
		if last, printed := t.waits[key]; !printed || r.Time.Sub(last) >= repeatWait {
			t.waits[key] = r.Time
			say("waiting: " + r.Detail)
		}
	case Done:
		text := r.Subject()
		if answer, ok := t.answers[r.Step]; ok {
			text += ": " + answer
			delete(t.answers, r.Step)
		}
		if took := r.Took.Round(100 * time.Millisecond); took > 0 {
			text += fmt.Sprintf(" (%.1fs)", took.Seconds())
		}
		say(text)
	case Warned:
		if !slices.Contains(t.warned, r.Detail) {
			t.warned = append(t.warned, r.Detail)
			say("warning: " + r.Detail)
		}
	case Finished:
		say(r.Procedure + ": " + cmp.Or(r.Detail, "done"))
	} // an Ending reports refusals and failures
	return t.failed
}

// waitKey identifies the reason for a wait within its step, ignoring numbers.
func waitKey(r Record) string {
	return fmt.Sprintln(r.Step, r.Title, r.Host) + strings.Map(func(c rune) rune {
		if unicode.IsDigit(c) {
			return -1
		}
		return c
	}, r.Detail)
}

func (t *Terminal) head(r Record) string {
	h := r.Time.In(t.zone).Format("15:04:05 MST ")
	if r.Of > 0 {
		w := len(strconv.Itoa(r.Of))
		h += fmt.Sprintf("%*d/%d ", w, r.Step, r.Of)
	}
	return h
}

func (t *Terminal) line(head, s string) {
	indent := strings.Repeat(" ", min(len(head), 16))
	for i, part := range strings.Split(strings.TrimRight(s, "\n"), "\n") {
		if i > 0 {
			head = indent // a text of several lines, such as a diff, keeps them
		}
		t.print(wrap(head, indent, Plain(part, !t.tty)))
	}
}

func (t *Terminal) print(s string) {
	if t.failed != nil {
		return
	}
	if _, err := io.WriteString(t.w, s); err != nil {
		t.failed = fmt.Errorf("%w: cannot write the output: %w", ErrInterrupted, err)
	}
}

// wrap breaks a text at 80 columns, between words.
func wrap(head, indent, s string) string {
	var b strings.Builder
	b.WriteString(head)
	at := utf8.RuneCountInString(head)
	fresh := true
	for i, word := range strings.Split(s, " ") {
		n := utf8.RuneCountInString(word)
		switch {
		case !fresh && at+1+n > columns:
			b.WriteString("\n" + indent + word)
			at = len(indent) + n
		case i > 0:
			b.WriteString(" " + word)
			at += 1 + n
		default:
			b.WriteString(word)
			at += n
		}
		fresh = false
	}
	return strings.TrimRight(b.String(), " ") + "\n"
}

// wrapCommand breaks a shell command at 80 columns with backslashes, so that it can still
// be pasted. Quoted text is never broken, and a trailing comment gets its own lines.
func wrapCommand(head, command string) string {
	if utf8.RuneCountInString(head+command) <= columns || strings.Contains(command, "\n") {
		return head + command + "\n"
	}
	indent := strings.Repeat(" ", len(head))
	var b strings.Builder
	line, comment := head, ""
	for i, at := range shellWord.FindAllStringIndex(command, -1) {
		word := command[at[0]:at[1]]
		if word[0] == '#' {
			comment = wrap(indent, indent+"# ", command[at[0]:])
			break
		}
		if i > 0 && utf8.RuneCountInString(line+" "+word+` \`) > columns {
			b.WriteString(line + " \\\n")
			line = indent + "  "
		} else if i > 0 {
			line += " "
		}
		line += word
	}
	return b.String() + line + "\n" + comment
}

var shellWord = regexp.MustCompile(`(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|\S)+`)

// Plain escapes the control characters in a text, so that a terminal does not act on
// them. With ascii it also escapes everything outside ASCII. Newlines and tabs stay.
func Plain(s string, ascii bool) string {
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == '\n' || r == '\t':
			b.WriteRune(r)
		case r == utf8.RuneError && n <= 1, ascii && r > unicode.MaxASCII, !unicode.IsPrint(r):
			q := strconv.QuoteToASCII(s[i : i+n])
			b.WriteString(q[1 : len(q)-1])
		default:
			b.WriteRune(r)
		}
		i += n
	}
	return b.String()
}

// JSONLines returns a Journal for programs, which writes one JSON record per line.
func JSONLines(w io.Writer) Journal {
	enc := json.NewEncoder(w)
	return JournalFunc(func(r Record) error {
		if err := enc.Encode(r); err != nil {
			return fmt.Errorf("%w: cannot write the output: %w", ErrInterrupted, err)
		}
		return nil
	})
}

// Header is the first line of output: the inventory, the cluster and its health. The
// place is PROD or LAB.
func Header(v View, place string) string {
	s := fmt.Sprintf("%s %s, cluster %s", place, v.Inventory.Path, v.Wanted.Cluster)
	if !v.Exists() {
		return wrap("", "  ", s+": "+cmp.Or(v.turnedAway(), "no member answers"))
	}
	n := v.Votes()
	s += fmt.Sprintf(" (%s), etcd %s, %d of %d voters alive, ", ID(v.ClusterID()), orNone(strings.Join(v.Versions(), ", ")), n.Alive(), n.Voters)
	switch spare := spareVoters(v); {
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
	return wrap("", "  ", s)
}
