package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A RehearseSpec specifies the procedure to rehearse and the cluster to rehearse it for.
type RehearseSpec struct {
	LabSpec

	Inventory []byte // the user's inventory as one file; never modified
	// Source is the user's inventory with its group_vars and host_vars. If it is set,
	// Inventory is ignored.
	Source *inventory.Inventory
	Group  string // defaults to etcd
	// Args is the procedure's command line. Flags that are specific to the real cluster, such
	// as -confirm, are removed or replaced.
	Args []string
	// Production is the real cluster as it is now. If it is set, the twin is built from its
	// capture, and Version is ignored. If it is nil, the twin is a
	// new, healthy cluster that is made from the inventory.
	Production *Production
	// Version is production's etcd version, if known.
	Version string
	Cache   string // directory for etcd binaries of other versions; see Etcds
	// Snapshot is the absolute path of a snapshot of the real cluster to restore into the
	// twin. If it is empty, the twin has generated data, or none without Production.
	Snapshot string
	// Revision is production's latest revision, if known.
	Revision int64
	// Faults are injected into the procedure; see ParseFaults.
	Faults []scenario.Strike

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
// be status, whose whole remedy is then run; and the verdict is unknown if production was not reached,
// would refuse the procedure, or has another plan than the twin. Errors are as for Drill.
func Rehearse(ctx context.Context, spec RehearseSpec) (result.Summary, error) {
	spec.Group = cmp.Or(spec.Group, "etcd")
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	if spec.Production != nil && spec.Production.Preflight.Problem != "" {
		return wouldNotBegin(spec)
	}
	if spec.Production != nil && spec.Production.Capture == nil {
		return notReached(spec)
	}
	progress := &lineCounter{Writer: spec.Report}
	spec.Report = progress
	fail := func(err error) (result.Summary, error) {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, fmt.Errorf("rehearse %s: %w", strings.Join(spec.Args, " "), err)
	}
	rh, err := newRehearsal(spec)
	if err != nil {
		return fail(err)
	}
	kind, err := rig.ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
	}
	r, err := rh.rigSpec(ctx, spec)
	if err != nil {
		return fail(err)
	}
	if rh.Data != nil || rh.Snapshot != nil {
		if err := rh.CheckMayHaveRealData(kind); err != nil {
			return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
		}
	}
	remove, err := rh.ReplacePasswords(ctx, spec.Out)
	if err != nil {
		return fail(err)
	}
	defer remove()
	about := ""
	if spec.Production == nil {
		about = "From the inventory only: this proves nothing about production."
	}
	sh, err := execute.RunSpec{
		Name: "rehearsal of " + strings.Join(rh.args, " "), Description: about, Seed: spec.Seed, Out: spec.Out, Report: spec.Report, Rerun: spec.rerun(),
		Profile: workload.Profile{Rate: spec.Rate}, Rig: r, Limits: rh.Limits, Phases: rh.phases, Expect: rh.expect,
	}.WithFaults(&rh.Twin, rh.args, kind, spec.Faults)
	if err != nil {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
	}
	if rh.Captured != nil {
		sh.Postgres = rig.CapturedPatroni(&rh.Captured.Capture)
	}
	faultsEnded := sh.Ended
	sh.Ended = func(ctx context.Context, ex *execute.Executor) {
		if faultsEnded != nil {
			faultsEnded(ctx, ex)
		}
		if ex.Scope.TriesClients && ex.Summary.Verdict == result.Pass {
			ex.RunChecks(ctx, judge.Rehearsed)
		}
		rh.compareWithProduction(ex.Summary)
	}
	sh.Next = func(sum result.Summary) []result.NextStep { return rh.nextSteps(spec, sum) }
	sh.Text = func(sum result.Summary) string {
		return rh.resultText(sum, reportLines-int(progress.lines.Load()), spec.Verbose)
	}
	return sh.RunOn(ctx, kind, spec.Machines)
}

func (spec RehearseSpec) rerun() string { return "etcdrill " + command.Quoted(spec.Args...) }

// A rehearsal is the run of one procedure on a twin.
type rehearsal struct {
	rig.Twin
	procedure scenario.Procedure
	args      []string // the procedure's command line
	revisions int      // number of revisions to write for a compaction to discard
	// restoredFile is the file that a restore names, and Snapshot is the twin's copy of it.
	restoredFile string
	hasCAPhase   bool // the twin has been prepared for a phase of a CA rotation

	// Of a twin that is built from a capture:
	production *Production
	mismatch   mismatch
	outlook    []string // what the run has shown about production
	// leftOut are the steps of production's plan that this lab cannot run. containersRunMore is
	// set if a container lab could run some of them.
	leftOut           []plan.StepRecord
	containersRunMore bool
	// See planDifference for these two.
	backupsLeftOut  []plan.StepRecord
	settingsLeftOut []string

	version string // initial etcd version of a twin that is made from the inventory; empty for the built-in one
}

// differs reports whether the twin does something else than production would.
func (rh *rehearsal) differs() bool { return rh.mismatch.lack != "" }

func newRehearsal(spec RehearseSpec) (*rehearsal, error) {
	rh := &rehearsal{args: withoutProduction(spec.Args), production: spec.Production}
	if len(rh.args) == 0 {
		return nil, errors.New("no procedure to rehearse")
	}
	rh.procedure = scenario.ProcedureOf(rh.args[0])
	if spec.Production == nil {
		if err := rh.fromInventory(spec); err != nil {
			return nil, err
		}
	}
	for _, call := range rh.calls() {
		if caveat := scenario.ProcedureOf(call[0]).RehearsalCaveat; caveat != "" {
			rh.Limits = textfmt.AppendNew(rh.Limits, caveat)
		}
		if prepare := rh.setupOf(call).prepare; prepare != nil {
			if err := prepare(rh, call, spec); err != nil {
				return nil, err
			}
		}
	}
	if spec.Snapshot == "" {
		return rh, nil
	}
	saved, err := snapshotfile.ReadSnapshot(spec.Snapshot)
	if err != nil {
		return nil, err
	}
	rh.Data = &saved
	if spec.Production == nil {
		rh.Snapshot = rh.Data
	}
	rh.Limits = append(rh.Limits, "production's load, disks and network: the data is production's, as of "+asOf(saved)+", but all members share this machine's disk and processors")
	return rh, nil
}

// rigSpec builds the twin's etcd versions, and returns its lab.
func (rh *rehearsal) rigSpec(ctx context.Context, spec RehearseSpec) (rig.Spec, error) {
	versions := ListOf(rh.version)
	var c capture.Capture
	if rh.production != nil {
		c = *rh.production.Capture
		c.Hosts = slices.Clone(c.Hosts)
		for _, h := range c.Hosts {
			versions = append(versions, ListOf(h.Version)...)
		}
	}
	etcds, err := etcdsFor(ctx, spec.Cache, spec.Report, versions, rh.upgradeTargets())
	if err != nil {
		return rig.Spec{}, err
	}
	rh.Limits = append(rh.Limits, etcds.warnings...)
	r := rig.Spec{Root: spec.Root, Executable: spec.Executable, Seed: spec.Seed, Versions: etcds.paths}
	if rh.production == nil {
		if etcds.standIn[rh.version] != rh.version {
			rh.FoundingInventory, rh.Inventory = rig.DisableVariables(rh.FoundingInventory, "etcd_version"), rig.DisableVariables(rh.Inventory, "etcd_version")
		}
		r.Inventory, r.Group, r.Spares, r.Version = rh.FoundingInventory, spec.Group, rh.Spares, etcds.standIn[rh.version]
		return r, nil
	}
	for i, h := range c.Hosts {
		c.Hosts[i].Version = etcds.standIn[h.Version]
		rh.AddSpare(h.Name)
		rh.AddSpare(h.Address)
	}
	if rh.Captured, err = rig.NewCapturedTwin(&c); err != nil {
		return r, err
	}
	rh.Captured.Snapshot = spec.Snapshot
	r = rh.Captured.RigSpec(r)
	rh.Limits = append(rh.Limits, rh.Captured.Limits...)
	return r, nil
}

// upgradeTargets returns the versions that the command installs. It refuses one that no lab has.
func (rh *rehearsal) upgradeTargets() (targets []string) {
	for _, call := range rh.calls() {
		if !scenario.ProcedureOf(call[0]).ChangesVersion || len(call) < 2 {
			continue
		}
		if target := strings.TrimPrefix(call[1], "v"); rig.HasEtcd(target) {
			targets = textfmt.AppendNew(targets, target)
		}
	}
	return targets
}

// effectOnCluster reports whether the command takes the whole cluster down, and whether it leaves it so.
func (rh *rehearsal) effectOnCluster() (replaces, ends bool) {
	for _, call := range rh.calls() {
		if p := scenario.ProcedureOf(call[0]); p.WholeCluster && p.Subject == nil {
			replaces = true
			ends = p.EndsCluster
		}
	}
	return replaces, ends
}

// asOf describes a snapshot's revision and, if known, the time at which it was taken.
func asOf(s view.Saved) string {
	if s.Taken.IsZero() {
		return fmt.Sprintf("revision %d", s.Revision)
	}
	return fmt.Sprintf("revision %d, %s", s.Revision, s.Taken.UTC().Format("2006-01-02 15:04 MST"))
}

// withoutProduction removes the flags that apply only to the real cluster and to its
// maintenance window. It adds the procedure's RehearsalFlag.
func withoutProduction(args []string) []string {
	args = withoutFlags(args, "rehearse", "fault", "lab", "inventoryonly", "verbose", "askbecomepass", "tunnel", "snapshot", "plan", "json", "confirm", "expect", "notafter")
	if always := scenario.ProcedureOf(strings.Join(args, " ")).RehearsalFlag; always != "" {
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

// phases returns the steps of the rehearsal. The load runs whenever the twin can serve it.
func (rh *rehearsal) phases(_ context.Context, ex *execute.Executor) (execute.Phases, error) {
	var all []execute.Step
	if rh.Captured != nil {
		ex.Summary.Twin, all = result.FromCapture, []execute.Step{execute.BuildTwin(rh.Captured)}
		ex.Scope.TriesClients = rh.args[0] != StatusVerb
	} else {
		ex.Summary.Twin, all = result.FromInventory, rh.create()
	}
	if rh.args[0] == StatusVerb {
		main := rh.remedyAction()
		return execute.Phases{SetUp: all, Test: append([]execute.Step{main}, rh.afterwards(main.UnderLoad)...)}, nil
	}
	replaces, ends := rh.effectOnCluster()
	main := execute.Invocation{
		Name: strings.Join(rh.args, " "), Args: rh.args, Main: true, MayRefuse: true, Quiet: loadAlone, AfterHealthInterval: !replaces, UnderLoad: rh.Serves() && !replaces,
		WholeCluster: replaces,
		LimitGaps:    rh.Data == nil && rh.Healthy(), // with production's data, all members share one disk, so gaps have no limit
	}
	if ends && rh.Serves() {
		all = append(all, execute.LoadAlone(loadAlone))
	}
	for _, call := range rh.calls() {
		if adjust := rh.setupOf(call).adjust; adjust != nil {
			all = append(all, adjust(rh, call, ex, &main)...)
		}
	}
	main.End = func(ctx context.Context, _ []string) error {
		ex.Rig.ReadMembers(ctx, ex.Rig.Backend.Hosts()) // the checks have to find a member that has a new port
		return nil
	}
	ex.WatchLimits(&main)
	all = append(all, rh.preflight(&main))
	test := []execute.Step{main}
	if !ends {
		test = append(test, rh.afterwards(main.UnderLoad)...)
	}
	return execute.Phases{SetUp: all, Test: test}, nil
}

// afterwards runs the load alone, to reveal lasting effects. Of a cluster that was broken, it first
// reports what is still wrong.
func (rh *rehearsal) afterwards(underLoad bool) []execute.Step {
	load := execute.LoadAlone(loadAlone)
	if rh.Healthy() {
		return []execute.Step{load}
	}
	serves := underLoad
	load.SkipIf = func() bool { return !serves }
	return []execute.Step{execute.Action{Name: "status of the twin", UnderLoad: underLoad, Do: func(ctx context.Context, ex *execute.Executor) error {
		report, err := twinStatus(ctx, ex)
		serves = serves || report.Quorum && len(report.Alarms) == 0
		if due := Actionable(report); len(due) > 0 {
			rh.outlook = append(rh.outlook, "afterwards the cluster still needs action: "+strings.Join(diagnosisNames(due, strings.Clone), ", "))
		}
		return err
	}}, load}
}

// predictions describe what this run has shown about production.
func (rh *rehearsal) predictions(sum result.Summary) []string {
	if rh.differs() {
		return nil
	}
	return slices.Concat(rh.outlook, rh.durations(sum))
}

// expect adds to the predictions which times carry over to production.
func (rh *rehearsal) expect(sum result.Summary) []string {
	if rh.Captured == nil || sum.Verdict != result.Pass {
		return rh.predictions(sum)
	}
	return slices.Concat(rh.predictions(sum), []string{
		"times that carry over: the pauses of writes for elections and restarts, because the twin has production's timing settings; and the copying of data, in proportion to its size and on equally fast hardware",
		"times that do not carry over: SSH, sudo and package installation; production's disks, network and load; and the pause after each restarted member (-soak), which a lab leaves out",
	})
}

// durations describes how long the procedure takes, based on a twin with production's data.
func (rh *rehearsal) durations(sum result.Summary) []string {
	if rh.Data == nil || sum.Verdict != result.Pass {
		return nil
	}
	i := slices.IndexFunc(sum.Procedures, func(p result.Procedure) bool { return p.Name == strings.Join(rh.args, " ") })
	if i < 0 {
		return nil
	}
	p := sum.Procedures[i]
	size := textfmt.Bytes(rh.Data.Bytes)
	lines := []string{fmt.Sprintf("with production's %s of data it takes %.1f s, of which %.1f s is waiting for etcd; in production, add the SSH round trips and the pause after each restarted member (-soak, 10 s by default)", size, p.Seconds, p.Etcd)}
	if p.UnderLoad {
		lines = append(lines, fmt.Sprintf("the longest time without an acknowledged write was %.0f ms (%.0f ms in the baseline period just before)", p.MaxWriteGapMS, p.QuietGapMS))
	}
	if !slices.Contains(rh.procedure.Steps, plan.StepAddLearner) {
		return lines
	}
	copying, slowest := map[string]float64{}, 0.0 // by new member
	for _, s := range p.Steps {
		if s.ID == plan.StepWaitMember || s.ID == plan.StepWaitServing || s.ID == plan.StepWaitCaughtUp {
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
