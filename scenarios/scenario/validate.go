package scenario

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/target"
)

// ErrScenario reports an invalid scenario, or an invalid pattern for scenarios.
var ErrScenario = errors.New("no such scenario")

// Check validates a scenario before anything runs.
func (s Scenario) Check() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("scenario %s: %w", s.Name, fmt.Errorf(format, args...)))
	}
	if s.Name == "" || strings.Trim(s.Name, "abcdefghijklmnopqrstuvwxyz0123456789-.") != "" {
		bad("a name may contain only lower-case letters, digits, dots and hyphens")
	}
	if s.Tier != "" && !slices.Contains(Tiers(), s.Tier) {
		bad("there is no tier %q", s.Tier)
	}
	if err := CheckCommand(s.Procedure); err != nil && s.Procedure != WorkloadVerb {
		bad("%w", err)
	}
	if err := s.CheckWorkload(); err != nil {
		bad("%w", err)
	}
	for _, c := range append(slices.Clone(s.Start.Before), s.Ending.Then...) {
		if c = strings.TrimPrefix(c, rig.ElsewherePrefix); c != SameAgain && !strings.HasPrefix(c, ShellPrefix) {
			if err := CheckCommand(c); err != nil {
				bad("%w", err)
			}
		}
	}
	procedure := ProcedureOf(s.Procedure)
	if err := procedure.checkInvariants(); err != nil {
		bad("%w", err)
	}
	if err := checkOverlaps(s.Strikes); err != nil && !s.Free {
		bad("%w", err)
	}
	for _, k := range s.Strikes {
		if k.Fault == nil {
			bad("a Strike has no fault")
			continue
		}
		for _, r := range k.Fault.Roles() {
			if err := r.Check(); err != nil {
				bad("%s: %w", k.Fault, err)
			}
		}
		if NeedsFailpoints(k.Fault) && !s.Start.Points {
			bad("%s: failpoints need Start.Points", k.Fault)
		}
		if _, timed := moment.Delay(k.At); timed || k.At.Step == "" || s.FinalState != nil { // a sweep's kill point is known to be reached
			continue
		}
		if err := procedure.checkMoment(k.At); err != nil {
			bad("%s: %w", k.Fault, err)
		}
	}
	return errors.Join(errs...)
}

// CommandWords splits a command line as a shell does. A stray quote stands for itself.
func CommandWords(line string) []string {
	if script, ok := strings.CutPrefix(line, ScriptVerb+" "); ok {
		return []string{ScriptVerb, script} // bash splits it
	}
	if words, err := ssh.Words(line); err == nil {
		return words
	}
	return strings.Fields(line)
}

// CheckCommand validates a scenario's command line with etcdrill's own parser.
func CheckCommand(line string) error { return CheckCommandOf(line, target.All()) }

// CheckCommandOf is CheckCommand for a caller with many lines, because listing the targets takes time.
func CheckCommandOf(line string, targets []target.Target) error {
	words := CommandWords(line)
	if IsScript(words) {
		return nil
	}
	for i, w := range words {
		for _, name := range []string{"CLUSTERID", "CONSENT"} {
			words[i] = strings.Replace(words[i], name, "0123456789abcdef", 1)
		}
		if w == ReviewedFlag {
			words[i] = "-expect=0123456789ab"
		}
		for _, name := range []string{"LEADER", "FOLLOWER"} {
			if w == name {
				words[i] = "10.10.10.10"
			}
		}
	}
	if len(words) == 0 {
		return errors.New("the command is empty")
	}
	request, err := command.Read(words, targets)
	if err != nil {
		return err
	}
	// The harness finds a procedure and its host by their positions.
	if t, _ := command.Find(words[0], targets); t.Site && !slices.EqualFunc(words, request.Words, strings.EqualFold) {
		return fmt.Errorf("in Go, write the command in canonical form: %s", command.Quoted(command.ForMage(CommandWords(line), targets)...))
	}
	return nil
}

// UsageError returns an ErrScenario that has the text of err.
func UsageError(err error) error { return invalidUse{err} }

type invalidUse struct{ error }

func (invalidUse) Is(target error) bool { return target == ErrScenario }
