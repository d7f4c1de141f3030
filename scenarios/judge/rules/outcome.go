package rules

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// Undecided returns the error of a check that lacks the facts to pass or to fail.
func Undecided(format string, args ...any) error {
	return fmt.Errorf("%w: %s", check.ErrUnknown, fmt.Sprintf(format, args...))
}

// An Outcome is the result of a rule that has more to say than an error.
type Outcome struct {
	Err      error
	Warnings []result.Finding
	Untested []string // what the facts do not show
}

func (o *Outcome) warn(name, reason string) {
	o.Warnings = append(o.Warnings, result.Finding{Checker: name, Verdict: result.Warning, Reason: reason})
}

// foldedError returns nil without texts.
func foldedError(texts []wording.HostText) error {
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(wording.FoldHosts(texts), "\n"))
}
