package scenario

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// An Ending is the expected outcome of a scenario. The zero value expects exit status 0.
type Ending struct {
	// Killed means that a fault must kill the etcdrill process.
	Killed bool
	// MayDie means that a fault may kill the etcdrill process.
	MayDie bool
	// Statuses are the accepted exit statuses. Nil accepts only 0.
	Statuses []int
	Says     string // text that etcdrill's output must contain
	// Untouched requires that no byte changes on any host.
	Untouched bool
	// Then lists commands that must succeed afterwards, once all faults without Stays are
	// removed. AGAIN repeats the procedure. The prefix ELSEWHERE runs a command on another
	// admin host, which has no journal. The prefix SHELL runs a shell command.
	Then []string

	Reruns    bool           // unless the command succeeds, it runs again once the faults are removed
	MayStop   bool           // with Reruns: that run may fail too
	Diagnosis *DiagnosisTest // the last command is status, and its advice is followed
}

// Refuses expects a safeguard to refuse before any change. No byte may change on any host.
func Refuses(safeguard string) Ending {
	return Ending{Statuses: []int{3}, Says: "refused by safeguard " + safeguard, Untouched: true}
}

// Survives expects the procedure to succeed or to stop after a change. The given commands must
// then succeed. A refusal before the first change is not accepted.
func Survives(then ...string) Ending { return Ending{Statuses: []int{0, 1, 4, 130}, Then: then} }

// Stops expects the procedure to stop after a change.
func Stops() Ending { return Ending{Statuses: []int{1, 4, 130}} }

// MayEndMidway reports whether the procedure may end after a change but before its goal.
func MayEndMidway(e Ending) bool {
	return e.Killed || e.MayDie || slices.ContainsFunc(e.Statuses, func(status int) bool { return status != 0 && status != 3 })
}

// Then returns an ending with other commands that must succeed afterwards.
func Then(e Ending, commands ...string) Ending { e.Then = commands; return e }

// The keywords of Ending.Then.
const (
	SameAgain   = "AGAIN"
	ShellPrefix = "SHELL " // before a shell command in Start.Before or Ending.Then
)

// String describes the ending in words.
func (e Ending) String() string {
	var s string
	switch {
	case e.MayStop:
		s = "completes, or stops without harm"
	case e.Reruns && e.Says == "":
		s = "completes, at the latest in a second run"
	case e.Killed:
		s = "is killed"
	case e.MayDie && len(e.Statuses) == 0:
		s = "is killed or completes"
	case e.Untouched:
		s = "is refused and changes nothing"
	case len(e.Statuses) == 0:
		s = "completes"
	case slices.Contains(e.Statuses, 0):
		s = "completes or stops"
	default:
		s = "stops"
	}
	if e.Says != "" {
		s += fmt.Sprintf(" saying %q", e.Says)
	}
	if e.Diagnosis != nil {
		return "status finds " + e.Diagnosis.ID + ", and its remedy works"
	}
	if len(e.Then) > 0 {
		s += ", then " + InWords(strings.Join(e.Then, ", "))
	}
	return s
}

// InWords replaces the keywords in a scenario's follow-up commands with readable text.
func InWords(then string) string {
	return strings.NewReplacer(SameAgain, "the same command again", rig.ElsewherePrefix, "from another admin host ", ShellPrefix, "").Replace(then)
}

// A DiagnosisTest is the ending of a scenario whose command is "status -json": the advice
// is followed to the letter until the cluster is healthy.
type DiagnosisTest struct {
	ID      string // of the first diagnosis
	Message string // is in its message
	Loses   bool   // the remedy may lose acknowledged writes, and has to announce that
	Removed string // the host whose member a fault has removed, if any
}
