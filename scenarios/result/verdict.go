package result

import (
	"fmt"
	"slices"
)

// A Verdict is the result of a procedure or of a whole run.
type Verdict string

// The verdicts. Only Pass counts as passed; an inconclusive run does not.
const (
	Pass      Verdict = "pass"
	Violation Verdict = "violation" // a guarantee was broken
	Unknown   Verdict = "unknown"   // inconclusive or interrupted
	Infra     Verdict = "infra"     // the lab failed, so there is no result
	Skipped   Verdict = "skipped"   // not run, for example after an earlier failure
)

// Worse returns the more severe of two verdicts.
func Worse(a, b Verdict) Verdict {
	for _, v := range []Verdict{Violation, Infra, Unknown, Skipped} {
		if a == v || b == v {
			return v
		}
	}
	return Pass
}

// Warning is the Verdict of the findings in Summary.Warnings. No run has this verdict.
const Warning Verdict = "warning"

// A Finding is the result of one checker.
type Finding struct {
	Checker string  `json:"checker,omitempty"`
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason,omitempty"`
	// Task is what the Reason says of a playbook's task, if anything: `during the task "stop"`.
	Task string `json:"task,omitempty"`
}

// Blame records a reason why the run did not pass, and updates the verdict.
func Blame(s *Summary, v Verdict, format string, args ...any) {
	BlameFinding(s, Finding{Verdict: v, Reason: fmt.Sprintf(format, args...)})
}

// BlameFinding is like Blame, for a checker's finding.
func BlameFinding(s *Summary, f Finding) {
	if IsExpected(s, f) {
		return
	}
	s.Verdict = Worse(s.Verdict, f.Verdict)
	s.Blamed = append(s.Blamed, f)
	s.Reasons = append(s.Reasons, reasonOf(f))
}

// reasonOf returns a finding as Summary.Reasons has it.
func reasonOf(f Finding) string {
	if f.Checker == "" {
		return f.Reason
	}
	return f.Checker + ": " + f.Reason
}

// IsExpected reports whether a finding is a violation that the scenario expects.
func IsExpected(s *Summary, f Finding) bool {
	return f.Verdict == Violation && slices.Contains(s.ExpectedViolations, f.Checker)
}

// RequireViolations fails a run in which an expected violation did not occur.
func RequireViolations(s *Summary) {
	if s.Verdict != Pass {
		return
	}
	for _, name := range s.ExpectedViolations {
		if !slices.ContainsFunc(s.Checks, func(f Finding) bool { return f.Checker == name && f.Verdict == Violation }) {
			Blame(s, Violation, "the check %s was expected to fail, and did not", name)
		}
	}
}

// CheckFailed reports whether a check found a violation.
func CheckFailed(s *Summary, name string) bool {
	return slices.ContainsFunc(s.Checks, func(f Finding) bool { return f.Checker == name && f.Verdict == Violation })
}
