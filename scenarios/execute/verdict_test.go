package execute

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

func TestVerdictOnAnExit(t *testing.T) {
	row := func(name string, r Invocation, e exit, ofProcedure, ofScript result.Verdict) {
		assert.Equal(t, ofProcedure, procedureVerdict(r, e).Verdict, "a procedure: "+name)
		assert.Equal(t, ofScript, scriptVerdict(r, e).Verdict, "a script: "+name)
	}
	status := func(n int) exit { return exit{Outcome: rig.Outcome{Status: n, Stdout: "done"}} }
	killed := exit{Outcome: rig.Outcome{Status: 137, Killed: true}}
	const pass, violation, unknown = result.Pass, result.Violation, result.Unknown
	row("it succeeds", Invocation{Output: "done"}, status(0), pass, pass)
	row("it prints something else", Invocation{Output: "nothing to do"}, status(0), violation, violation)
	row("it fails", Invocation{}, status(1), violation, violation)
	row("it may fail", Invocation{Statuses: []int{0, 1}}, status(1), pass, pass)
	row("it refuses", Invocation{}, status(3), violation, violation)
	row("it refuses as it would in production", Invocation{MayRefuse: true}, status(3), unknown, violation)
	row("it reports an infrastructure error", Invocation{}, status(5), result.Infra, violation)
	row("a fault kills it", Invocation{mustBeKilled: true}, killed, pass, pass)
	row("a fault may kill it", Invocation{mayBeKilled: true}, killed, pass, pass)
	row("it ends before that fault", Invocation{mustBeKilled: true}, status(0), unknown, unknown)
	row("something else kills it", Invocation{}, killed, result.Infra, violation)
	row("the run is interrupted", Invocation{}, exit{isInterrupted: true}, unknown, unknown)
}

func TestVerdictOnASlowScript(t *testing.T) {
	row := func(name string, e exit, want result.Verdict) {
		assert.Equal(t, want, scriptVerdict(Invocation{}, e).Verdict, name)
	}
	row("it hangs", exit{timeout: context.DeadlineExceeded}, result.Violation)
	row("it hangs on a busy machine", exit{timeout: context.DeadlineExceeded, isStarved: true}, result.Unknown)
	row("it gives up on a busy machine", exit{Outcome: rig.Outcome{Status: 1}, isStarved: true}, result.Unknown)
	row("it succeeds on a busy machine", exit{isStarved: true}, result.Pass)
}
