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
	t, err := twinOf(spec)
	if err != nil {
		return fail(err)
	}
	kind, err := ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	rig, err := t.rigSpec(ctx, spec)
	if err != nil {
		return fail(err)
	}
	remove, err := t.disableAuth(ctx, spec.Out)
	if err != nil {
		return fail(err)
	}
	defer remove()
	about := ""
	if spec.Production == nil {
		about = "From the inventory only: production was not reached."
	}
	sh, err := runSpec{
		name: "rehearsal of " + strings.Join(t.args, " "), about: about, seed: spec.Seed, out: spec.Out, report: spec.Report, rerun: spec.rerun(),
		profile: workload.Profile{Rate: spec.Rate}, rig: rig, unknown: t.unknown, invocations: t.invocations, expect: t.expect,
	}.withFaults(t, kind, spec.Faults)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	if t.captured != nil {
		sh.postgres = capturedPatroni(&t.captured.Capture)
	}
	faultsEnded := sh.ended
	sh.ended = func(ctx context.Context, s *executor) {
		if faultsEnded != nil {
			faultsEnded(ctx, s)
		}
		t.judgeLikeness(s.summary)
	}
	sh.next = func(sum Summary) []NextStep { return t.nextSteps(spec, sum) }
	sh.text = func(sum Summary) string {
		return t.resultText(sum, reportLines-int(progress.lines.Load()), spec.Verbose)
	}
	return sh.performOn(ctx, kind, spec.Machines)
}

func (spec RehearseSpec) rerun() string { return "etcdrill " + command.Quoted(spec.Args...) }

// A twinSetup is what the rehearsal of a procedure needs beyond a copy of production. The zero
// value needs nothing.
type twinSetup struct {
	always         string // a boolean flag that the rehearsal always sets
	subjectIsNew   bool   // the subject is not a member yet, even if the inventory lists it
	changesVersion bool   // the first argument is an etcd version, and the twin must start from production's
	endsCluster    bool   // the load can only run before it
	caveat         string // what the rehearsal cannot show about production
	// prepare completes the twin before its lab exists.
	prepare func(t *twin, spec RehearseSpec) error
	// adjust may change the procedure's command. It returns the commands that must precede it.
	adjust func(t *twin, s *executor, main *invocation) []invocation
}

// A twin describes the copy of a cluster on which a procedure is rehearsed.
type twin struct {
	procedure procedureRecord
	args      []string // the procedure's command line
	members   []string
	spares    []string // non-members that the inventory or the command names
	unknown   []string
	data      *sop.Saved // the data to load into the twin; nil for none
	file      *sop.Saved // the snapshot restored as data or by the procedure; nil for none
	past      int        // number of revisions to write for a compaction to discard

	// Of a twin that is built from a capture:
	production *Production
	captured   *capturedTwin
	differs    string   // how its plan differs from production's
	outlook    []string // what the run has shown about production
	// leftOut are the steps of production's plan that this lab cannot run. containersRunMore is
	// set if a container lab could run some of them.
	leftOut           []sop.StepRecord
	containersRunMore bool

	// Of a twin that is made from the inventory:
	living bool // production has a cluster
	// inventory is the user's inventory; see TwinInventory. founding is the inventory for
	// createCluster, which lists only the members.
	inventory, founding []byte
	version             string // initial etcd version; empty for the built-in one
	alarms              []sop.AlarmStatus
}

func twinOf(spec RehearseSpec) (*twin, error) {
	t := &twin{args: withoutProduction(spec.Args), production: spec.Production}
	if len(t.args) == 0 {
		return nil, errors.New("no procedure to rehearse")
	}
	t.procedure = procedureOf(t.args[0])
	setup := t.procedure.twin
	if spec.Production == nil {
		if err := t.fromInventory(spec); err != nil {
			return nil, err
		}
	}
	t.unknown = append(t.unknown, listOf(setup.caveat)...)
	if setup.prepare != nil {
		if err := setup.prepare(t, spec); err != nil {
			return nil, err
		}
	}
	if spec.Snapshot == "" {
		return t, nil
	}
	saved, err := sop.ReadSnapshot(spec.Snapshot)
	if err != nil {
		return nil, err
	}
	if t.data = &saved; spec.Production == nil {
		t.restoredFrom(t.data)
	}
	t.unknown = append(t.unknown, "production's load, disks and network: the data is production's, as of "+asOf(saved)+", but all members share this machine's disk and processors")
	return t, nil
}

// rigSpec builds the twin's etcd versions, and returns its lab.
func (t *twin) rigSpec(ctx context.Context, spec RehearseSpec) (RigSpec, error) {
	versions, target := listOf(t.version), ""
	var c capture.Capture
	if t.production != nil {
		c = *t.production.Capture
		c.Hosts = slices.Clone(c.Hosts)
		for _, h := range c.Hosts {
			versions = append(versions, listOf(h.Version)...)
		}
	}
	if t.procedure.twin.changesVersion && len(t.args) > 1 && labHas(strings.TrimPrefix(t.args[1], "v")) { // else the procedure refuses it
		target = strings.TrimPrefix(t.args[1], "v")
	}
	etcds, err := etcdsFor(ctx, spec.Cache, spec.Report, versions, target)
	if err != nil {
		return RigSpec{}, err
	}
	t.unknown = append(t.unknown, etcds.warnings...)
	rig := RigSpec{Root: spec.Root, Executable: spec.Executable, Seed: spec.Seed, Versions: etcds.paths}
	if t.production == nil {
		if etcds.standIn[t.version] != t.version {
			t.founding, t.inventory = setAside(t.founding, "etcd_version"), setAside(t.inventory, "etcd_version")
		}
		rig.Inventory, rig.Group, rig.Spares, rig.Version = t.founding, spec.Group, t.spares, etcds.standIn[t.version]
		return rig, nil
	}
	for i, h := range c.Hosts {
		c.Hosts[i].Version = etcds.standIn[h.Version]
		t.spare(h.Name)
		t.spare(h.Address)
	}
	if t.captured, err = twinFrom(&c); err != nil {
		return rig, err
	}
	t.captured.snapshot = spec.Snapshot
	rig = t.captured.rigSpec(rig)
	t.unknown = append(t.unknown, t.captured.unknown...)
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
	if always := procedureOf(strings.Join(args, " ")).twin.always; always != "" {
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
func (t *twin) invocations(_ context.Context, s *executor) ([]invocation, error) {
	var all []invocation
	if t.captured != nil {
		s.summary.Twin, all = fromCapture, t.captured.invocations()
	} else {
		s.summary.Twin, all = fromInventory, t.create()
	}
	if t.args[0] == statusVerb {
		main := t.remedyInvocation()
		return slices.Concat(all, []invocation{main}, t.afterwards(main)), nil
	}
	setup, replaces := t.procedure.twin, t.procedure.wholeCluster && t.procedure.subject == nil
	main := invocation{
		name: strings.Join(t.args, " "), args: t.args, main: true, mayRefuse: true, quiet: loadAlone, settled: !replaces, loaded: t.serves() && !replaces,
		available: t.data == nil && t.healthy(), // with production's data, all members share one disk, so gaps have no limit
	}
	if setup.endsCluster && t.serves() {
		all = append(all, loadAloneInvocation())
	}
	if setup.adjust != nil {
		all = append(all, setup.adjust(t, s, &main)...)
	}
	all = append(all, t.preflight(&main))
	if all = append(all, main); setup.endsCluster {
		return all, nil
	}
	return append(all, t.afterwards(main)...), nil
}

// afterwards runs the load alone, to reveal lasting effects. Of a cluster that was broken, it first
// reports what is still wrong.
func (t *twin) afterwards(main invocation) []invocation {
	load := loadAloneInvocation()
	if t.healthy() {
		return []invocation{load}
	}
	serves := main.loaded
	load.unless = func() bool { return !serves }
	return []invocation{{name: "status of the twin", loaded: main.loaded, check: func(ctx context.Context, s *executor, _ Outcome) error {
		report, err := s.twinStatus(ctx)
		serves = serves || report.Quorum && len(report.Alarms) == 0
		if due := actionable(report); len(due) > 0 {
			t.outlook = append(t.outlook, "afterwards the cluster still needs action: "+strings.Join(diagnosisNames(due, strings.Clone), ", "))
		}
		return err
	}}, load}
}

func loadAloneInvocation() invocation {
	return invocation{name: "the load alone", loaded: true, quiet: loadAlone}
}

// restores returns the invocation for a restore on the twin. It waives safeguards such as
// living-quorum, because the twin is healthy while production would have no live quorum.
func (t *twin) restores(args []string) invocation {
	return invocation{args: append(waivingToo(args, "living-quorum", "snapshot-cluster", "unfenced", "versions"), "-confirm=CONSENT"), name: strings.Join(t.args, " "), mayRefuse: true}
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
func (t *twin) predictions(sum Summary) []string {
	if t.differs != "" {
		return nil
	}
	return slices.Concat(t.outlook, t.durations(sum))
}

// expect adds to the predictions which times carry over to production.
func (t *twin) expect(sum Summary) []string {
	if t.captured == nil || sum.Verdict != Pass {
		return t.predictions(sum)
	}
	return slices.Concat(t.predictions(sum), []string{
		"times that carry over: the pauses of writes for elections and restarts, because the twin has production's timing settings; and the copying of data, in proportion to its size and on equally fast hardware",
		"times that do not carry over: SSH, sudo and package installation; production's disks, network and load; and the pause after each restarted member (-soak), which a lab leaves out",
	})
}

// durations describes how long the procedure takes, based on a twin with production's data.
func (t *twin) durations(sum Summary) []string {
	if t.data == nil || sum.Verdict != Pass {
		return nil
	}
	i := slices.IndexFunc(sum.Procedures, func(p Procedure) bool { return p.Name == strings.Join(t.args, " ") })
	if i < 0 {
		return nil
	}
	p := sum.Procedures[i]
	size := sop.Bytes(t.data.Bytes)
	lines := []string{fmt.Sprintf("with production's %s of data it takes %.1f s, of which %.1f s is waiting for etcd; in production, add the SSH round trips and the pause after each restarted member (-soak, 10 s by default)", size, p.Seconds, p.Etcd)}
	if p.UnderLoad {
		lines = append(lines, fmt.Sprintf("the longest time without an acknowledged write was %.0f ms (%.0f ms in the baseline period just before)", p.MaxWriteGapMS, p.QuietGapMS))
	}
	if !slices.Contains(t.procedure.steps, sop.StepAddLearner) {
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
