package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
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
	// Members lists the hosts that are currently members, which may differ from the inventory.
	// If it is empty, all hosts of the inventory are used, except one that is to be added.
	Members []string
	// Unlike lists the ways in which production's members differ from the twin's.
	Unlike []string
	// Version is production's etcd version, if known.
	Version string
	Cache   string // directory for etcd binaries of other versions; see Etcds
	// Snapshot is the absolute path of a snapshot of the real cluster to restore into the
	// twin. If it is empty, the twin has no data.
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
}

// loadAlone is how long only the workload runs before the procedure of a rehearsal, and again
// after it to reveal any lasting effects.
const loadAlone = 3 * time.Second

// Rehearse runs one procedure under load on a twin of the inventory's cluster: a lab with
// the same members, variables and addresses, and a CA of its own. Errors are as for Drill.
func Rehearse(ctx context.Context, spec RehearseSpec) (Summary, error) {
	if spec.Group == "" {
		spec.Group = "etcd"
	}
	t, err := twinOf(spec)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, fmt.Errorf("rehearse %s: %w", strings.Join(spec.Args, " "), err)
	}
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	kind, err := ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	versions, err := Etcds(ctx, spec.Cache, spec.Report, t.versions...)
	if err != nil && ctx.Err() == nil && !t.procedure.twin.changesVersion { // fall back to the built-in etcd
		t.unknown = append(t.unknown, fmt.Sprintf("production's etcd %s: it could not be built here, so the lab runs %s (%v)", t.version, machine.EmbeddedVersion(), err))
		t.version, err = "", nil
		t.founding, t.inventory = setAside(t.founding, "etcd_version"), setAside(t.inventory, "etcd_version")
	}
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, fmt.Errorf("rehearse %s: %w", strings.Join(spec.Args, " "), err)
	}
	remove, err := t.disableAuth(ctx, spec.Out)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, fmt.Errorf("rehearse %s: %w", strings.Join(spec.Args, " "), err)
	}
	defer remove()
	sh, err := runSpec{
		name: "rehearsal of " + strings.Join(t.args, " "), seed: spec.Seed, out: spec.Out, report: spec.Report,
		rerun:   "etcdrill " + command.Quoted(spec.Args...),
		profile: workload.Profile{Rate: spec.Rate},
		rig: RigSpec{Root: spec.Root, Executable: spec.Executable, Inventory: t.founding, Group: spec.Group,
			Spares: t.spares, Seed: spec.Seed, Version: t.version, Versions: versions},
		unknown:     t.unknown,
		invocations: t.invocations,
		expect:      t.expect,
	}.withFaults(t, kind, spec.Faults)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	return sh.performOn(ctx, kind, spec.Machines)
}

// A twinSetup is what the rehearsal of a procedure needs beyond a healthy cluster with
// production's members. The zero value needs nothing.
type twinSetup struct {
	always         string // a boolean flag that the rehearsal always sets
	subjectIsNew   bool   // the subject is not a member yet, even if the inventory lists it
	changesVersion bool   // the first argument is an etcd version, and the twin must start from production's
	caveat         string // what the rehearsal cannot show about production
	// prepare completes the twin before its lab exists.
	prepare func(t *twin, spec RehearseSpec) error
	// adjust may change the procedure's command. It returns the commands that must precede it.
	adjust func(t *twin, s *executor, main *invocation) []invocation
	// sequence replaces all commands, for a procedure that creates or destroys the cluster.
	sequence func(t *twin, main invocation) []invocation
}

// A twin describes the copy of a cluster on which a procedure is rehearsed.
type twin struct {
	procedure procedureRecord
	args      []string // the procedure's command line
	members   []string
	living    bool // production has a cluster
	// inventory is the user's inventory; see TwinInventory. founding is the inventory for
	// createCluster, which lists only the members.
	inventory, founding []byte
	spares              []string // non-members that the inventory or the command names
	unknown             []string
	version             string     // initial etcd version; empty for the built-in one
	versions            []string   // etcd versions that the twin can install
	data                *sop.Saved // the data to load into the twin; nil for none
	file                *sop.Saved // the snapshot restored as data or by the procedure; nil for none
	alarms              []sop.AlarmStatus
	past                int // number of revisions to write for a compaction to discard
}

func twinOf(spec RehearseSpec) (twin, error) {
	t := twin{args: withoutProduction(spec.Args), members: spec.Members, living: len(spec.Members) > 0, alarms: spec.Alarms}
	if len(t.args) == 0 {
		return t, fmt.Errorf("no procedure to rehearse")
	}
	t.procedure = procedureOf(t.args[0])
	setup := t.procedure.twin
	inv := spec.Source
	if inv == nil {
		var err error
		if inv, err = inventory.Parse("inventory", spec.Inventory); err != nil {
			return t, err
		}
	}
	g, err := inv.Group(spec.Group)
	if err != nil {
		return t, err
	}
	production := spec.Version
	if production == "" && t.procedure.founds && labHas(g.Version) {
		production = g.Version // the version that hosts without etcd will get
	}
	t.etcds(production)
	var named, left []string
	for _, w := range t.args[1:] {
		hosts := strings.Split(w, ",")
		if _, err := netip.ParseAddr(addressIn(inv)(hosts[0])); err == nil { // a list of hosts, not a flag
			named = append(named, hosts...)
		}
	}
	if t.inventory, left, err = TwinInventory(context.Background(), inv, spec.Group, named, cmp.Or(t.version, machine.EmbeddedVersion())); err != nil {
		return t, err
	}
	t.unknown = append(t.unknown, left...)
	if g, err = groupOf(t.inventory, spec.Group); err != nil {
		return t, err
	}
	t.args, t.members = append(t.args[:1], withHosts(t.args[1:], addressIn(inv))...), mapped(t.members, addressIn(inv))
	named = mapped(named, addressIn(inv))
	if len(t.members) == 0 {
		for _, h := range g.Hosts {
			if !setup.subjectIsNew || h.Name != subjectOf(t.args) {
				t.members = append(t.members, h.Name)
			}
		}
		t.unknown = append(t.unknown, "whether production's members match the inventory: they were not queried")
	}
	if t.founding, err = founding(t.inventory, spec.Group, g, t.members); err != nil {
		return t, err
	}
	for _, h := range g.Hosts {
		t.spare(h.Name)
	}
	for _, h := range named {
		t.spare(h)
	}
	if setup.changesVersion && t.version == "" && spec.Version != machine.EmbeddedVersion() {
		return t, fmt.Errorf("an upgrade must start from production's etcd version, but labs cannot run %s; they can run %s", cmp.Or(spec.Version, "an unknown version"), strings.Join(image.Versions(), ", "))
	}
	t.unknown = append(t.unknown, spec.Unlike...)
	if setup.caveat != "" {
		t.unknown = append(t.unknown, setup.caveat)
	}
	if setup.prepare != nil {
		if err := setup.prepare(&t, spec); err != nil {
			return t, err
		}
	}
	if spec.Snapshot == "" {
		t.unknown = append(t.unknown, "production's load, data size, disks and network")
		return t, nil
	}
	saved, err := sop.ReadSnapshot(spec.Snapshot)
	if err != nil {
		return t, err
	}
	t.restoredFrom(&saved)
	t.data = t.file
	t.unknown = append(t.unknown, "production's load, disks and network: the data is production's, as of "+asOf(saved)+", but all members share this machine's disk and processors")
	return t, nil
}

// restoredFrom records the snapshot that is restored into the twin.
func (t *twin) restoredFrom(saved *sop.Saved) {
	t.file = saved
	if saved.Auth {
		t.unknown = append(t.unknown, "authentication: it is enabled in the snapshot and disabled in the twin")
	}
}

// etcds gives the twin production's etcd version, if it can be built. For an upgrade it also
// adds the target version.
func (t *twin) etcds(production string) {
	var to, near string // an upgrade's target, and a substitute patch release to start from
	if t.procedure.twin.changesVersion && len(t.args) > 1 {
		to = strings.TrimPrefix(t.args[1], "v")
		near = ofMinor(production)
	}
	switch {
	case production == "":
		t.unknown = append(t.unknown, "etcd "+machine.EmbeddedVersion()+" runs in the lab; production's version was not queried")
	case !labHas(production) && near != "" && near != to:
		t.version, t.versions = near, []string{near}
		t.unknown = append(t.unknown, fmt.Sprintf("production's etcd %s: the twin starts with %s", production, t.version))
	case !labHas(production):
		t.unknown = append(t.unknown, fmt.Sprintf("production's etcd %s: the lab runs %s", production, machine.EmbeddedVersion()))
	case production != machine.EmbeddedVersion():
		t.version, t.versions = production, []string{production}
	}
	if labHas(to) {
		t.versions = append(t.versions, to)
	}
}

// labHas reports whether a lab can run the given etcd version.
func labHas(version string) bool {
	return version == machine.EmbeddedVersion() || slices.Contains(image.Versions(), version)
}

// ofMinor returns the newest buildable etcd version with the same minor version as the given
// one, or "" if there is none.
func ofMinor(version string) string {
	at := strings.LastIndex(version, ".") + 1
	var newest string
	for _, v := range image.Versions() {
		if strings.HasPrefix(v, version[:at]) && v > newest { // all patch numbers have two digits: 3.5.16, 3.5.35
			newest = v
		}
	}
	return newest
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
	out := []string{"rehearse", "fault", "snapshot", "plan", "json", "confirm", "expect", "notafter"}
	always := procedureOf(strings.Join(args, " ")).twin.always
	if always != "" {
		out = append(out, always)
	}
	args = slices.DeleteFunc(slices.Clone(args), func(w string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(w, "-"), "=")
		return strings.HasPrefix(w, "-") && slices.Contains(out, strings.ToLower(name))
	})
	if always != "" {
		args = append(args, "-"+always+"=true")
	}
	return args
}

// founding returns the inventory with exactly the given members in the group.
func founding(content []byte, group string, g *inventory.Group, members []string) ([]byte, error) {
	seq := g.NextSeq()
	var err error
	for _, m := range members {
		if _, ok := g.Host(m); ok {
			continue
		}
		if content, err = inventory.AddHost(content, group, m, seq); err != nil {
			return nil, fmt.Errorf("add member %s, which is not in the inventory, to the twin: %w", m, err)
		}
		seq++
	}
	for _, h := range g.Hosts {
		if slices.Contains(members, h.Name) {
			continue
		}
		if content, err = inventory.RemoveHost(content, group, h.Name); err != nil {
			return nil, fmt.Errorf("leave member %s out of the twin: %w", h.Name, err)
		}
	}
	return content, nil
}

// invocations returns the invocations of the rehearsal. The procedure runs under load, unless it leaves no
// cluster to run the load on.
func (t *twin) invocations(_ context.Context, s *executor) ([]invocation, error) {
	// With production's data, all members share one disk, so gaps have no limit.
	main := invocation{args: t.args, main: true, loaded: true, quiet: loadAlone, mayRefuse: true, available: t.data == nil}
	setup := t.procedure.twin
	if setup.sequence != nil {
		return setup.sequence(t, main), nil
	}
	main.settled, main.name = true, strings.Join(t.args, " ")
	invocations := []invocation{createTwin(t.asProduction)}
	if t.data != nil {
		invocations[0].check = nil                                                       // deferred until the restore has created the final members
		data := t.restores([]string{"restore", t.data.Path, "-waive=snapshot-checksum"}) // a twin has nothing to lose
		data.name, data.check = "restore the data into the twin", t.asProduction
		invocations = append(invocations, data)
	}
	if setup.adjust != nil {
		invocations = append(invocations, setup.adjust(t, s, &main)...)
	}
	return append(invocations, main, loadAloneInvocation()), nil
}

// createTwin returns the invocation that creates the twin's cluster and afterwards calls then, if it
// is not nil.
func createTwin(then func(context.Context, *executor, Outcome) error) invocation {
	return invocation{command: "createCluster", mayRefuse: true, name: "createCluster for the twin", check: then}
}

func loadAloneInvocation() invocation {
	return invocation{name: "the load alone", loaded: true, quiet: loadAlone}
}

// withConsent returns the command line with the confirmation that the twin requires.
func (t *twin) withConsent() []string { return append(slices.Clone(t.args), "-confirm=CONSENT") }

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

// expect describes what to expect in production, based on a twin with production's data.
func (t *twin) expect(sum Summary) []string {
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

// rebuilds reports whether createCluster must first clear an existing cluster.
func (t *twin) rebuilds() bool {
	return t.living || slices.ContainsFunc(t.args, func(w string) bool {
		name, value, given := strings.Cut(w, "=")
		on, err := strconv.ParseBool(value)
		return name == "-clean" && (!given || err == nil && on)
	})
}

// asProduction installs the user's inventory in the lab, after the twin has production's
// members. From then on, inventory and members may differ, as they do in production.
func (t *twin) asProduction(_ context.Context, s *executor, _ Outcome) error {
	if err := s.rig.backend.SetInventory(t.inventory); err != nil {
		return fmt.Errorf("copy production's inventory to the twin: %w", err)
	}
	s.apart = lists(s.rig.Inventory(), s.rig.Group, s.intended) != nil
	return nil
}
