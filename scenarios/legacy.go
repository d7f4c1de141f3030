package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/bench"
	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/runner"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/scenarios/internal/story"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
)

// The names in this file are exported only because earlier releases exported them. They keep
// working, and new code does not need them.

// Play runs a scenario on a lab of its own. Errors are part of the result.
func Play(ctx context.Context, sc Scenario, spec PlaySpec) Result { return execute.Play(ctx, sc, spec) }

// Shrink reduces a failed scenario for as long as it still fails for the same reason, by
// dropping faults, the load, and the commands before and after. It returns the smallest
// version, which keeps the name, because its seeds derive from that.
func Shrink(ctx context.Context, r Result, spec SuiteSpec) Scenario {
	return runner.Shrink(ctx, r, spec)
}

// Rows returns the built-in scenarios, by suite. Those of the kill sweeps are generated
// from the procedures and are not included.
func Rows() []Scenario { return suite.Rows() }

// All returns all scenarios: those of the suites and the kill sweeps, and those of a
// random walk from the seed if the pattern names them.
func All(pattern string, seed int64) ([]Scenario, error) { return suite.All(pattern, seed) }

// Pick returns the scenarios that match a pattern: a tier, a suite, or a name in which * is a
// wildcard. Several patterns are separated by commas.
func Pick(all []Scenario, pattern string) ([]Scenario, error) { return runner.Pick(all, pattern) }

// Tiers returns all tiers, the smallest first.
func Tiers() []Tier { return scenario.Tiers() }

// Suites returns the names of all built-in suites.
func Suites() []string { return scenario.Suites() }

// A Coverage counts, for each procedure, step, fault and role, how often a fault passed,
// failed, was inconclusive, or was never triggered.
type Coverage = runner.Coverage

// A Catch is the result for one mutant.
type Catch = runner.Catch

// A Watch described an invariant: a condition that is checked while the procedure is paused at a
// step. No function takes or returns one.
type Watch = judge.Watch

// A Stand is a container lab on which scenarios run one after another. Containers are slow
// to create, so they are reset between scenarios.
type Stand = rig.Stand

// Unheard is the moment when the reply to a change was dropped.
const Unheard = moment.Unheard

// Scanned is the moment before a HashKV request for revision 0. No procedure should make such
// a request.
const Scanned = moment.Scanned

// Endpoints returns the client URLs of hosts, with the standard port.
func Endpoints(hosts ...string) []string { return rig.Endpoints(hosts...) }

// MachineRate is the default load of benchmarks on a container lab, in calls per second. The
// containers share this machine's CPUs with the clients, so unthrottled clients would dominate
// the measurement.
const MachineRate = bench.MachineRate

// Story runs an end-to-end story on the container lab. PostgreSQL under Patroni and
// vip-manager takes writes through its virtual IP, while the tale's procedures run on its
// etcd over SSH. The summary has the verdict. An error means that the story could not run
// or that its results could not be saved; there may still be a summary.
func Story(ctx context.Context, spec StorySpec) (Summary, error) { return story.Story(ctx, spec) }

// A StorySpec says how to run a story.
type StorySpec = story.StorySpec

// A Tale is the script of a story: the initial site, and the procedures that run on its
// etcd. PostgreSQL takes writes through its VIP throughout.
type Tale = story.Tale

// A Chapter is one command of a story. SPARE, SPARES and LEADER are resolved when it runs.
type Chapter = story.Chapter

// Membership is the most common runbook: add a member, remove the leader, restart all.
func Membership() Tale { return story.Membership() }

// Renewal upgrades etcd from 3.5 to 3.6 and to 3.7, including one upgrade that is
// interrupted and rolled back, and then migrates to three other hosts. One of those starts
// with the old etcd and must be upgraded first.
func Renewal() Tale { return story.Renewal() }

// Trust replaces the CA, in its three phases. The safeguard against unknown clients is
// waived: the only such client is the story's own load, which uses the admin host's
// certificates.
func Trust() Tale { return story.Trust() }
