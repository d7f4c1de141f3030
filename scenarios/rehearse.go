package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A RehearseSpec specifies the procedure to rehearse and the cluster to rehearse it for.
type RehearseSpec struct {
	Inventory []byte // the user's inventory as one file; never modified
	// Source is the user's inventory with its group_vars and host_vars. If it is set,
	// Inventory is ignored.
	Source *inventory.Inventory
	Group  string // defaults to etcd
	// Args is the procedure's command line. Flags that are specific to the real cluster, such
	// as -confirm, are removed or replaced.
	Args []string
	// Production is the real cluster as it is now. If it is set, the twin is built from its
	// capture, and Members, Unlike, Version and Alarms are ignored. If it is nil, the twin is a
	// new, healthy cluster that is made from the inventory.
	Production *Production
	// Members lists the hosts that are currently members, which may differ from the inventory.
	// If it is empty, all hosts of the inventory are used, except one that is to be added.
	Members []string
	// Unlike lists the ways in which production's members differ from the twin's.
	Unlike []string
	// Version is production's etcd version, if known.
	Version string
	Cache   string // directory for etcd binaries of other versions; see Etcds
	// Snapshot is the absolute path of a snapshot of the real cluster to restore into the
	// twin. If it is empty, the twin has generated data, or none without Production.
	Snapshot string
	// Revision is production's latest revision, if known. Alarms lists production's active
	// alarms.
	Revision int64
	Alarms   []sop.AlarmStatus
	// Faults are injected into the procedure; see ParseFaults.
	Faults []Strike

	Executable string    // the etcdrill binary, which runs commands, lab and members
	Root       string    // absolute path of the directory of labs
	Out        string    // absolute path of the directory for .etcdrill/runs
	Seed       int64     // seed of the workload and the lab
	Rate       float64   // total calls per second; 0 for a closed loop
	Report     io.Writer // receives progress and the final report; may be nil
	// Lab is the kind of lab, as ChooseLab takes it. A container lab also needs Machines.
	Lab      string
	Machines MachineSpec

	// Prefix is what the user types before a target; the default is "etcdrill ".
	Prefix string
	// Verbose adds Summary.Text, with every step and check, to the final report.
	Verbose bool
}

// loadAlone is how long only the workload runs before the procedure of a rehearsal, and again
// after it to reveal any lasting effects.
const loadAlone = 3 * time.Second

// Rehearse runs one procedure under load on a twin: a lab with the same members, variables and
// addresses as the real cluster, and a CA of its own. With a Production, the procedure may also
// be status, whose whole remedy is then run; and the verdict is unknown if production would refuse
// the procedure or has another plan than the twin. Errors are as for Drill.
func Rehearse(ctx context.Context, spec RehearseSpec) (Summary, error) {
	spec.Group = cmp.Or(spec.Group, "etcd")
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	if spec.Production != nil && spec.Production.Preflight.Problem != "" {
		return wouldNotBegin(spec)
	}
	progress := &lineCounter{Writer: spec.Report}
	spec.Report = progress
	fail := func(err error) (Summary, error) {
		return Summary{Verdict: Infra, Seed: spec.Seed}, fmt.Errorf("rehearse %s: %w", strings.Join(spec.Args, " "), err)
	}
	rh, err := newRehearsal(spec)
	if err != nil {
		return fail(err)
	}
	kind, err := ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	rig, err := rh.rigSpec(ctx, spec)
	if err != nil {
		return fail(err)
	}
	remove, err := rh.disableAuth(ctx, spec.Out)
	if err != nil {
		return fail(err)
	}
	defer remove()
	about := ""
	if spec.Production == nil {
		about = "From the inventory only: production was not reached."
	}
	sh, err := runSpec{
		name: "rehearsal of " + strings.Join(rh.args, " "), about: about, seed: spec.Seed, out: spec.Out, report: spec.Report, rerun: spec.rerun(),
		profile: workload.Profile{Rate: spec.Rate}, rig: rig, unknown: rh.unknown, invocations: rh.invocations, expect: rh.expect,
	}.withFaults(&rh.twin, rh.args, kind, spec.Faults)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	if rh.captured != nil {
		sh.postgres = capturedPatroni(&rh.captured.Capture)
	}
	faultsEnded := sh.ended
	sh.ended = func(ctx context.Context, s *executor) {
		if faultsEnded != nil {
			faultsEnded(ctx, s)
		}
		rh.judgeLikeness(s.summary)
	}
	sh.next = func(sum Summary) []NextStep { return rh.nextSteps(spec, sum) }
	sh.text = func(sum Summary) string {
		return rh.resultText(sum, reportLines-int(progress.lines.Load()), spec.Verbose)
	}
	return sh.performOn(ctx, kind, spec.Machines)
}

func (spec RehearseSpec) rerun() string { return "etcdrill " + command.Quoted(spec.Args...) }

// A rehearsal is the run of one procedure on a twin.
type rehearsal struct {
	twin
	procedure procedureRecord
	setup     twinSetup
	args      []string // the procedure's command line
	past      int      // number of revisions to write for a compaction to discard

	// Of a twin that is built from a capture:
	production *Production
	differs    string   // how its plan differs from production's
	outlook    []string // what the run has shown about production
	// leftOut are the steps of production's plan that this lab cannot run. containersRunMore is
	// set if a container lab could run some of them.
	leftOut           []sop.StepRecord
	containersRunMore bool

	// Of a twin that is made from the inventory:
	living  bool   // production has a cluster
	version string // initial etcd version; empty for the built-in one
	alarms  []sop.AlarmStatus
}

func newRehearsal(spec RehearseSpec) (*rehearsal, error) {
	rh := &rehearsal{args: withoutProduction(spec.Args), production: spec.Production}
	if len(rh.args) == 0 {
		return nil, errors.New("no procedure to rehearse")
	}
	rh.procedure = procedureOf(rh.args[0])
	setup := twinSetupOf(rh.args[0])
	rh.setup = setup
	if spec.Production == nil {
		if err := rh.fromInventory(spec); err != nil {
			return nil, err
		}
	}
	rh.unknown = append(rh.unknown, listOf(setup.caveat)...)
	if setup.prepare != nil {
		if err := setup.prepare(rh, spec); err != nil {
			return nil, err
		}
	}
	if spec.Snapshot == "" {
		return rh, nil
	}
	saved, err := sop.ReadSnapshot(spec.Snapshot)
	if err != nil {
		return nil, err
	}
	if rh.data = &saved; spec.Production == nil {
		rh.restoredFrom(rh.data)
	}
	rh.unknown = append(rh.unknown, "production's load, disks and network: the data is production's, as of "+asOf(saved)+", but all members share this machine's disk and processors")
	return rh, nil
}

// rigSpec builds the twin's etcd versions, and returns its lab.
func (rh *rehearsal) rigSpec(ctx context.Context, spec RehearseSpec) (RigSpec, error) {
	versions, target := listOf(rh.version), ""
	var c capture.Capture
	if rh.production != nil {
		c = *rh.production.Capture
		c.Hosts = slices.Clone(c.Hosts)
		for _, h := range c.Hosts {
			versions = append(versions, listOf(h.Version)...)
		}
	}
	if rh.setup.changesVersion && len(rh.args) > 1 && labHas(strings.TrimPrefix(rh.args[1], "v")) { // else the procedure refuses it
		target = strings.TrimPrefix(rh.args[1], "v")
	}
	etcds, err := etcdsFor(ctx, spec.Cache, spec.Report, versions, target)
	if err != nil {
		return RigSpec{}, err
	}
	rh.unknown = append(rh.unknown, etcds.warnings...)
	rig := RigSpec{Root: spec.Root, Executable: spec.Executable, Seed: spec.Seed, Versions: etcds.paths}
	if rh.production == nil {
		if etcds.standIn[rh.version] != rh.version {
			rh.founding, rh.inventory = setAside(rh.founding, "etcd_version"), setAside(rh.inventory, "etcd_version")
		}
		rig.Inventory, rig.Group, rig.Spares, rig.Version = rh.founding, spec.Group, rh.spares, etcds.standIn[rh.version]
		return rig, nil
	}
	for i, h := range c.Hosts {
		c.Hosts[i].Version = etcds.standIn[h.Version]
		rh.spare(h.Name)
		rh.spare(h.Address)
	}
	if rh.captured, err = twinFrom(&c); err != nil {
		return rig, err
	}
	rh.captured.snapshot = spec.Snapshot
	rig = rh.captured.rigSpec(rig)
	rh.unknown = append(rh.unknown, rh.captured.unknown...)
	return rig, nil
}

// restoredFrom records the snapshot that is restored into the twin.
func (t *twin) restoredFrom(saved *sop.Saved) {
	t.file = saved
	if saved.Auth {
		t.unknown = append(t.unknown, "authentication: it is enabled in the snapshot and disabled in the twin")
	}
}

// asOf describes a snapshot's revision and, if known, the time at which it was taken.
func asOf(s sop.Saved) string {
	if s.Taken.IsZero() {
		return fmt.Sprintf("revision %d", s.Revision)
	}
	return fmt.Sprintf("revision %d, %s", s.Revision, s.Taken.UTC().Format("2006-01-02 15:04 MST"))
}

func (t *twin) spare(name string) {
	if !slices.Contains(t.members, name) && !slices.Contains(t.spares, name) {
		t.spares = append(t.spares, name)
	}
}

// withoutProduction removes the flags that apply only to the real cluster and to its
// maintenance window. It adds the flag of twinSetup.always.
func withoutProduction(args []string) []string {
	args = withoutFlags(args, "rehearse", "fault", "lab", "verbose", "askbecomepass", "tunnel", "snapshot", "plan", "json", "confirm", "expect", "notafter")
	if always := twinSetupOf(strings.Join(args, " ")).always; always != "" {
		return append(withoutFlags(args, always), "-"+always+"=true")
	}
	return args
}

// withoutFlags returns a command line without some flags, which are named in lower case.
func withoutFlags(args []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(w string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(w, "-"), "=")
		return strings.HasPrefix(w, "-") && slices.Contains(names, strings.ToLower(name))
	})
}

// serves reports whether the twin accepts writes at the start, and healthy whether nothing is wrong with it.
func (t *twin) serves() bool  { return t.captured == nil || t.captured.serves() }
func (t *twin) healthy() bool { return t.captured == nil || t.captured.healthy() }

// invocations returns the invocations of the rehearsal. The load runs whenever the twin can serve it.
func (rh *rehearsal) invocations(_ context.Context, s *executor) ([]invocation, error) {
	var all []invocation
	if rh.captured != nil {
		s.summary.Twin, all = fromCapture, rh.captured.invocations()
	} else {
		s.summary.Twin, all = fromInventory, rh.create()
	}
	if rh.args[0] == statusVerb {
		main := rh.remedyInvocation()
		return slices.Concat(all, []invocation{main}, rh.afterwards(main)), nil
	}
	setup, replaces := rh.setup, rh.procedure.wholeCluster && rh.procedure.subject == nil
	main := invocation{
		name: strings.Join(rh.args, " "), args: rh.args, main: true, mayRefuse: true, quiet: loadAlone, settled: !replaces, loaded: rh.serves() && !replaces,
		available: rh.data == nil && rh.healthy(), // with production's data, all members share one disk, so gaps have no limit
	}
	if setup.endsCluster && rh.serves() {
		all = append(all, loadAloneInvocation())
	}
	if setup.adjust != nil {
		all = append(all, setup.adjust(rh, s, &main)...)
	}
	all = append(all, rh.preflight(&main))
	if all = append(all, main); setup.endsCluster {
		return all, nil
	}
	return append(all, rh.afterwards(main)...), nil
}

// afterwards runs the load alone, to reveal lasting effects. Of a cluster that was broken, it first
// reports what is still wrong.
func (rh *rehearsal) afterwards(main invocation) []invocation {
	load := loadAloneInvocation()
	if rh.healthy() {
		return []invocation{load}
	}
	serves := main.loaded
	load.unless = func() bool { return !serves }
	return []invocation{{name: "status of the twin", loaded: main.loaded, check: func(ctx context.Context, s *executor, _ Outcome) error {
		report, err := s.twinStatus(ctx)
		serves = serves || report.Quorum && len(report.Alarms) == 0
		if due := actionable(report); len(due) > 0 {
			rh.outlook = append(rh.outlook, "afterwards the cluster still needs action: "+strings.Join(diagnosisNames(due, strings.Clone), ", "))
		}
		return err
	}}, load}
}

func loadAloneInvocation() invocation {
	return invocation{name: "the load alone", loaded: true, quiet: loadAlone}
}

// restoreInvocation restores a snapshot into a twin. It waives safeguards such as living-quorum,
// because the twin is healthy while production would have no live quorum.
func restoreInvocation(name string, data *sop.Saved) invocation {
	args := []string{"restore", data.Path, "-waive=snapshot-checksum"} // a twin has nothing to lose
	return invocation{args: append(waivingToo(args, "living-quorum", "snapshot-cluster", "unfenced", "versions"), "-confirm=CONSENT"), name: name, mayRefuse: true}
}

// waivingToo returns the command with the named safeguards added to those that it already
// waives.
func waivingToo(args []string, names ...string) []string {
	waive := strings.Join(names, ",")
	args = slices.DeleteFunc(slices.Clone(args), func(w string) bool {
		if more, ok := strings.CutPrefix(w, "-waive="); ok {
			for _, name := range strings.Split(more, ",") {
				if !slices.Contains(strings.Split(waive, ","), name) {
					waive += "," + name
				}
			}
			return true
		}
		return strings.HasPrefix(w, "-reason=")
	})
	return append(args, "-waive="+waive, "-reason=rehearsal")
}

// predictions describe what this run has shown about production.
func (rh *rehearsal) predictions(sum Summary) []string {
	if rh.differs != "" {
		return nil
	}
	return slices.Concat(rh.outlook, rh.durations(sum))
}

// expect adds to the predictions which times carry over to production.
func (rh *rehearsal) expect(sum Summary) []string {
	if rh.captured == nil || sum.Verdict != Pass {
		return rh.predictions(sum)
	}
	return slices.Concat(rh.predictions(sum), []string{
		"times that carry over: the pauses of writes for elections and restarts, because the twin has production's timing settings; and the copying of data, in proportion to its size and on equally fast hardware",
		"times that do not carry over: SSH, sudo and package installation; production's disks, network and load; and the pause after each restarted member (-soak), which a lab leaves out",
	})
}

// durations describes how long the procedure takes, based on a twin with production's data.
func (rh *rehearsal) durations(sum Summary) []string {
	if rh.data == nil || sum.Verdict != Pass {
		return nil
	}
	i := slices.IndexFunc(sum.Procedures, func(p Procedure) bool { return p.Name == strings.Join(rh.args, " ") })
	if i < 0 {
		return nil
	}
	p := sum.Procedures[i]
	size := sop.Bytes(rh.data.Bytes)
	lines := []string{fmt.Sprintf("with production's %s of data it takes %.1f s, of which %.1f s is waiting for etcd; in production, add the SSH round trips and the pause after each restarted member (-soak, 10 s by default)", size, p.Seconds, p.Etcd)}
	if p.UnderLoad {
		lines = append(lines, fmt.Sprintf("the longest time without an acknowledged write was %.0f ms (%.0f ms in the baseline period just before)", p.MaxWriteGapMS, p.QuietGapMS))
	}
	if !slices.Contains(rh.procedure.steps, sop.StepAddLearner) {
		return lines
	}
	copying, slowest := map[string]float64{}, 0.0 // by new member
	for _, s := range p.Steps {
		if s.ID == sop.StepWaitMember || s.ID == sop.StepWaitServing || s.ID == sop.StepWaitCaughtUp {
			copying[s.Host] += s.Seconds
			slowest = max(slowest, copying[s.Host])
		}
	}
	who := "the learner"
	if len(copying) > 1 {
		who = fmt.Sprintf("the slowest of %d learners", len(copying))
	}
	if slowest > 0 {
		lines = append(lines, fmt.Sprintf("%s received the %s in %.1f s on a network without delay; a slower network adds at least the transfer time", who, size, slowest))
	}
	return lines
}
