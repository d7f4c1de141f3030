package execute

import (
	"sync"

	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// Cluster, PlaySpec and Result are public, so other packages reach their private fields through
// these functions.

// SetUserPath sets the PATH of the user's shell commands.
func SetUserPath(spec *PlaySpec, path string) { spec.userPath = path }

// SetTurn makes a scenario wait for its turn after its set-up.
func SetTurn(spec *PlaySpec, turn Turn) { spec.turn = &turn }

// SetFallback allows a second run on the container lab. The lock lets one such lab run at a time.
// nil forbids the second run.
func SetFallback(spec *PlaySpec, lock *sync.Mutex) { spec.fallback = lock }

// FallbackLock returns what SetFallback has set.
func FallbackLock(spec PlaySpec) *sync.Mutex { return spec.fallback }

// AsFallback returns the spec for a second run on a container lab, after the first has met a limit.
func AsFallback(spec PlaySpec, stand *rig.Stand, limit string) PlaySpec {
	spec.Stand, spec.limit, spec.turn = stand, limit, nil
	return spec
}

// MissedTurn reports whether a run with a Turn has ended before it got its scenario.
func MissedTurn(r Result) bool { return r.missedTurn }

// LimitOf says which limit of its lab has made a result unknown. It is empty if none has.
func LimitOf(r Result) string { return r.limit }

// FallbackOf says why a scenario ran on the container lab although the user had not chosen it.
// It is empty if it did not.
func FallbackOf(r Result) string { return r.fallback }

// StoppingMoments returns the numbers of the moments whose calls have stopped a member.
func StoppingMoments(r Result) []int { return r.stopping }

// VotersAtStart returns the number of voters at the start of the command under test.
func VotersAtStart(r Result) int { return r.voters }

// WithVotersAtStart returns a result with another such number, for tests.
func WithVotersAtStart(r Result, n int) Result {
	r.voters = n
	return r
}

// ExecutorOf returns the executor behind a cluster, for tests.
func ExecutorOf(c *Cluster) *Executor { return c.executor }
