package execute

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/output"
)

// An exit is how a process has ended. The verdict on it depends on nothing else but the Invocation.
type exit struct {
	rig.Outcome
	isInterrupted bool

	// Only for a script:
	timeout        error // not nil if the lab has ended it, and it was not allowed to stop
	isStarved      bool  // a lack of CPU time explains that timeout, or one of its own
	stoppedAtCheck bool  // it may have failed only because it has noticed an injected fault
}

func passed() result.Finding { return result.Finding{Verdict: result.Pass} }

func finding(v result.Verdict, format string, args ...any) result.Finding {
	return result.Finding{Verdict: v, Reason: fmt.Sprintf(format, args...)}
}

func (e exit) hasPrinted(text string) bool {
	return strings.Contains(wording.Unfold(e.Stdout+e.Stderr), wording.Unfold(text))
}

// procedureVerdict judges how etcdrill has exited.
func procedureVerdict(r Invocation, e exit) result.Finding {
	said := rig.ErrorMessage(e.Stderr)
	switch {
	case e.Killed && r.allowsKill():
		return passed()
	case r.mustBeKilled:
		return finding(result.Unknown, "etcdrill exited with status %d before a fault killed it: %s", e.Status, said)
	case r.Kill != nil:
		return finding(result.Unknown, "etcdrill exited with status %d before it could be killed", e.Status)
	case e.isInterrupted:
		return finding(result.Unknown, "interrupted")
	case e.Killed:
		return finding(result.Infra, "etcdrill was killed by something outside the scenario")
	case !slices.Contains(r.acceptedStatuses(), e.Status):
		expected := fmt.Sprint(r.Status)
		if r.Statuses != nil {
			expected = fmt.Sprint("one of ", r.Statuses)
		}
		return finding(verdictOf(e.Status, r.MayRefuse), "exit status %d, expected %s: %s", e.Status, expected, said)
	case !e.hasPrinted(r.Output):
		output := rig.ErrorMessage(e.Stdout + e.Stderr)
		return finding(result.Violation, "expected the output to contain %q, got: %s", r.Output, output)
	}
	return passed()
}

// verdictOf returns the verdict for an unexpected exit status of etcdrill.
func verdictOf(status int, mayRefuse bool) result.Verdict {
	switch {
	case status == output.ExitUndecided, status == output.ExitInterrupted, status == output.ExitRefused && mayRefuse:
		return result.Unknown
	case status == output.ExitInfrastructure:
		return result.Infra
	}
	return result.Violation
}

// scriptVerdict judges how a user's script has exited.
func scriptVerdict(r Invocation, e exit) result.Finding {
	said := rig.ScriptError(e.Outcome)
	exited := fmt.Sprintf("the script exited with status %d", e.Status)
	isAccepted := slices.Contains(r.acceptedStatuses(), e.Status)
	switch {
	case e.isInterrupted:
		return finding(result.Unknown, "interrupted")
	case e.timeout != nil && e.isStarved:
		return finding(result.Unknown, "%v%s", e.timeout, said)
	case e.timeout != nil:
		return finding(result.Violation, "%v%s", e.timeout, said)
	case e.Killed && r.allowsKill():
		return passed()
	case r.mustBeKilled:
		return finding(result.Unknown, "%s before a fault killed it%s", exited, said)
	case !isAccepted && e.isStarved:
		return finding(result.Unknown, "%s after a timeout, while the lab was starved of CPU%s", exited, said)
	case !isAccepted:
		if e.stoppedAtCheck {
			said += "\nhint: the script stopped at a health check after a fault had begun; " +
				"if that is intended, set expect.may-stop: true"
		}
		expected := strings.Trim(fmt.Sprint(r.acceptedStatuses()), "[]")
		return finding(result.Violation, "%s, expected %s%s", exited, expected, said)
	case !e.hasPrinted(r.Output):
		return finding(result.Violation, "the script did not print %q%s", r.Output, said)
	}
	return passed()
}
