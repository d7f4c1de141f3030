package scenarios

import (
	"context"
	"io"

	"github.com/etcdrill/etcdrill/scenarios/internal/bench"
	"github.com/etcdrill/etcdrill/scenarios/internal/rehearse"
)

// Rehearse runs one procedure under load on a twin: a lab with the same members, variables and
// addresses as the real cluster, and a CA of its own. With a Production, the procedure may also
// be status, whose whole remedy is then run; and the verdict is unknown if production would refuse
// the procedure or has another plan than the twin. Errors are as for Drill.
func Rehearse(ctx context.Context, spec RehearseSpec) (Summary, error) {
	return rehearse.Rehearse(ctx, spec)
}

// A RehearseSpec specifies the procedure to rehearse and the cluster to rehearse it for. Its main
// fields are:
//
//	Args        []string              the procedure's command line
//	Source      *inventory.Inventory  the user's inventory; or Inventory, its content as one file
//	Group       string                empty is etcd
//	Production  *Production           the real cluster as it is now; nil for a new, healthy one
//	Snapshot    string                absolute path of a snapshot to restore into the twin
//	Faults      []Strike              injected into the procedure
//	Report      io.Writer             receives progress and the final report; may be nil
//
// Executable, Root, Out, Cache, Seed, Lab and Machines are as in a [SuiteSpec].
type RehearseSpec = rehearse.RehearseSpec

// Production is what a rehearsal has read from the real cluster.
type Production = rehearse.Production

// A Preflight is the result of sop.Runner.Preflight.
type Preflight = rehearse.Preflight

// Drill runs the standard drill: the procedures of a cluster's life, on the built-in
// inventory, under load, with one run killed halfway. The summary has the verdict. An
// error means that the drill could not run or that its results could not be saved; there
// may still be a summary.
func Drill(ctx context.Context, spec DrillSpec) (Summary, error) { return rehearse.Drill(ctx, spec) }

// A DrillSpec says how to run the drill.
type DrillSpec = rehearse.DrillSpec

// Bench measures the lab and the procedures. It writes one line to w for each round, in the
// format of Go benchmarks. docs/development/measurements.md explains the lines.
func Bench(ctx context.Context, spec BenchSpec, w io.Writer) error { return bench.Bench(ctx, spec, w) }

// A BenchSpec configures a benchmark run.
type BenchSpec = bench.BenchSpec

// ErrNoBenchmark means that the chosen kind of lab has none of the requested benchmarks.
var ErrNoBenchmark = bench.ErrNoBenchmark
