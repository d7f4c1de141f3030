package scenarios

import (
	"context"
	"io"

	"github.com/etcdrill/etcdrill/scenarios/internal/runs/bench"
	"github.com/etcdrill/etcdrill/scenarios/internal/runs/rehearse"
)

// Rehearse runs one procedure under load on a twin: a lab with the same members, variables and
// addresses as the real cluster, and a CA of its own. With a Production, the procedure may also
// be status, whose whole remedy is then run; and the verdict is unknown if production was not reached,
// would refuse the procedure, or has another plan than the twin. Errors are as for Drill.
func Rehearse(ctx context.Context, spec RehearseSpec) (Summary, error) {
	return rehearse.Rehearse(ctx, spec)
}

// A RehearseSpec specifies the procedure to rehearse and the cluster to rehearse it for.
//
// Fields:
//
//	Inventory []byte // the user's inventory as one file; never modified
//	Source *inventory.Inventory
//	    Source is the user's inventory with its group_vars and host_vars. If it is set,
//	    Inventory is ignored.
//	Group string // defaults to etcd
//	Args []string
//	    Args is the procedure's command line. Flags that are specific to the real cluster, such
//	    as -confirm, are removed or replaced.
//	Production *Production
//	    Production is the real cluster as it is now. If it is set, the twin is built from its
//	    capture, and Members, Unlike, Version and Alarms are ignored. If it is nil, the twin is a
//	    new, healthy cluster that is made from the inventory.
//	Members []string
//	    Members lists the hosts that are currently members, which may differ from the inventory.
//	    If it is empty, all hosts of the inventory are used, except one that is to be added.
//	Unlike []string
//	    Unlike lists the ways in which production's members differ from the twin's.
//	Version string
//	    Version is production's etcd version, if known.
//	Cache string // directory for etcd binaries of other versions; see Etcds
//	Snapshot string
//	    Snapshot is the absolute path of a snapshot of the real cluster to restore into the
//	    twin. If it is empty, the twin has generated data, or none without Production.
//	Revision int64
//	    Revision is production's latest revision, if known. Alarms lists production's active
//	    alarms.
//	Alarms []sop.AlarmStatus
//	Faults []Strike
//	    Faults are injected into the procedure; see ParseFaults.
//	Executable string // the etcdrill binary, which runs commands, lab and members
//	Root string // absolute path of the directory of labs
//	Out string // absolute path of the directory for .etcdrill/runs
//	Seed int64 // seed of the workload and the lab
//	Rate float64 // total calls per second; 0 for a closed loop
//	Report io.Writer // receives progress and the final report; may be nil
//	Lab string
//	    Lab is the kind of lab, as ChooseLab takes it. A container lab also needs Machines.
//	Machines MachineSpec
//	Prefix string
//	    Prefix is what the user types before a target; the default is "etcdrill ".
//	Verbose bool
//	    Verbose adds Summary.Text, with every step and check, to the final report.
type RehearseSpec = rehearse.RehearseSpec

// Production is what a rehearsal has read from the real cluster.
//
// Fields:
//
//	Capture *capture.Capture
//	    Capture describes the cluster. It is not needed if the Preflight has a Problem. If both are
//	    missing, production was not reached, and the verdict is unknown.
//	Preflight Preflight
//	    Preflight is how the procedure would begin there. A rehearsal of status has none.
//	Status sop.Report
//	    Status is the cluster's status, for a rehearsal of its remedy.
type Production = rehearse.Production

// A Preflight is the result of sop.Runner.Preflight.
//
// Fields:
//
//	Plan sop.PlanRecord
//	Problem string
//	    Problem is the text that the run would end with before its first change, and Status its
//	    exit status. Problem is empty if the run would begin.
//	Status int
//	Safeguard string // the one that would refuse
type Preflight = rehearse.Preflight

// Drill runs the standard drill: the procedures of a cluster's life, on the built-in
// inventory, under load, with one run killed halfway. The summary has the verdict. An
// error means that the drill could not run or that its results could not be saved; there
// may still be a summary.
func Drill(ctx context.Context, spec DrillSpec) (Summary, error) { return rehearse.Drill(ctx, spec) }

// A DrillSpec says how to run the drill.
//
// Fields:
//
//	Executable string // the etcdrill binary, which runs commands, lab and members
//	Root string // absolute path of the directory of labs
//	Out string // absolute path of the directory for .etcdrill/runs
//	Seed int64 // seed of the workload and the lab
//	Rate float64 // total calls per second; 0 for a closed loop
//	Report io.Writer // receives progress and the final report; may be nil
//	Lab string
//	    Lab is the kind of lab, as ChooseLab takes it. A container lab also needs Machines.
//	Machines MachineSpec
type DrillSpec = rehearse.DrillSpec

// Bench measures the lab and the procedures. It writes one line to w for each round, in the
// format of Go benchmarks. docs/development/measurements.md explains the lines.
func Bench(ctx context.Context, spec BenchSpec, w io.Writer) error { return bench.Bench(ctx, spec, w) }

// A BenchSpec configures a benchmark run.
//
// Fields:
//
//	Executable string // the etcdrill binary, which runs commands, lab and members
//	Root string // absolute path of the directory of labs
//	Out string // absolute path of the directory that stores runs
//	Seed int64 // seed of the first round; incremented for each round
//	Count int // number of rounds per benchmark; 0 means 5
//	Lab string
//	    Lab is the kind of lab, embedded or container. If it is empty, ChooseLab decides. For a
//	    container lab, Machines is the directory of labs, Cache is the directory of etcd
//	    binaries, and Path is the PATH of the etcdrill processes, which need ssh.
//	Machines, Cache, Path string
//	Only []string
//	    Only lists the benchmarks to run, without the Benchmark prefix. If it is empty, all run.
//	    Benchmarks that share a round run together. On a container lab, the round ends after the
//	    last one that is listed.
//	Rate float64
//	    Rate is the total number of calls per second of all clients. 0 means a closed loop, or
//	    MachineRate on a container lab.
//	Latency time.Duration
//	    Latency is the round-trip time to add between etcdrill and the hosts of a container lab.
//	    The clients are not delayed.
//	Report io.Writer // receives progress and medians; may be nil
type BenchSpec = bench.BenchSpec

// ErrNoBenchmark means that the chosen kind of lab has none of the requested benchmarks.
var ErrNoBenchmark = bench.ErrNoBenchmark
