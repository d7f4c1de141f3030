package scenarios

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A PlaySpec says where scenarios run.
type PlaySpec struct {
	Executable string // the etcdrill binary, which runs the commands, the lab and the members
	Root       string // absolute path of the directory for labs
	Out        string // absolute path of the directory in which .etcdrill/runs is created
	Seed       int64  // seed of the run; each scenario derives its own from it
	// Lean removes the history of a scenario that passed, to save space.
	Lean bool
	// Cache is the directory for etcd binaries of other versions; see Etcds.
	Cache string
	// Stand is the container lab to run on. If it is nil, each scenario gets its own embedded
	// lab.
	Stand *Stand
	// Loopback makes each embedded lab one without namespaces; see embedded.Spec.
	Loopback bool

	handOver *handOver // set by StartCluster
	userPath string    // PATH of the user's shell commands; empty is the system's
}

// labFlag returns the flag that makes a command run on the same kind of lab.
func (spec PlaySpec) labFlag() string {
	if spec.Stand != nil {
		return " -lab=container"
	}
	if spec.Loopback {
		return " -lab=loopback"
	}
	return ""
}

// supports returns the filter for the faults that this kind of lab can inject.
func (spec PlaySpec) supports() func(fault.Fault) bool {
	if spec.Stand != nil {
		return machinesSuffer
	}
	if spec.Loopback {
		return loopbackSuffers
	}
	return anyFault
}

// A Result is the result of one scenario.
type Result struct {
	Scenario Scenario
	Seed     int64 // the seed of the PlaySpec
	Verdict  Verdict
	Reasons  []string
	Strikes  []Struck
	Seconds  float64
	Dir      string // directory of the saved results
	Summary  Summary
	Points   []Moment          // the points that the procedure reached
	Remains  map[string]string // the final state, for a sweep

	lab    string // the flag that selects the kind of lab, with a leading space
	voters int    // at the start of the procedure
}

// Struck is the result of one Strike of a scenario.
type Struck struct {
	Procedure string  // the procedure's name
	Step      string  // the step at which the fault was to be injected
	Fault     string  // the kind of fault
	Role      string  // the roles that the fault targets
	Verdict   Verdict // the scenario's verdict; Skipped if the fault never took effect
	Detail    string  // a description, with the hosts and the times of injection and removal
	Band      fault.Band
}

// seedOf derives a scenario's own seed from the seed of the run. It is deterministic.
func seedOf(base int64, name string) int64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %s", base, name)
	return int64(h.Sum64() >> 1)
}

// quietBeforeScenario is how long the load runs alone before each command of a scenario. It is
// just long enough for the load to start.
const quietBeforeScenario = 200 * time.Millisecond

// loadOfScenario returns the workload of a scenario. It uses every kind of request, so that
// every checker has input. Its rate is limited because several scenarios run in parallel.
func loadOfScenario() workload.Profile {
	p := workload.Everything()
	p.Clients, p.SharedKeys, p.Watchers, p.LeaseClients = 3, 2, 1, 1
	p.Rate = 50
	return p
}

// Play runs a scenario on a lab of its own. Errors are part of the result.
func Play(ctx context.Context, sc Scenario, spec PlaySpec) Result {
	began := time.Now()
	sc = sc.drawn(spec.Seed, spec.supports())
	r := Result{Scenario: sc, Seed: spec.Seed, Verdict: Skipped, lab: spec.labFlag()}
	end := func(v Verdict, format string, args ...any) Result {
		r.Verdict, r.Seconds = v, seconds(time.Since(began))
		r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
		return r
	}
	if sc.Pending != "" {
		return end(Skipped, "pending: %s", sc.Pending)
	}
	if err := sc.Check(); err != nil {
		return end(Infra, "%v", err)
	}
	versions, err := Etcds(ctx, spec.Cache, io.Discard, sc.versions()...)
	if err != nil {
		return end(Infra, "%v", err)
	}
	if sc.Start.Points && spec.Stand == nil {
		if versions, err = withPoints(ctx, spec.Cache, versions, sc.Start.Etcd); err != nil {
			return end(Infra, "%v", err)
		}
	}
	seed := seedOf(spec.Seed, sc.Name)
	sc.Start.forScripts = sc.usesShell()
	t, err := sc.Start.twin(ctx)
	if err != nil {
		return end(Infra, "%v", err)
	}
	if sc.Start.Snapshot != "" && t.captured == nil {
		remove, err := t.loadSnapshot(ctx, sc.Start.Snapshot, spec.Out)
		if err != nil {
			return end(Infra, "%v", err)
		}
		defer remove()
	}
	p := &scenarioRunner{sc: sc, seed: seed, twin: t, handOver: spec.handOver, userPath: spec.userPath}
	quiet := quietBeforeScenario
	if sc.extras.file != "" { // people read its report, and compare with the time before the command
		quiet = quietBeforeEach
	}
	sum, err := perform(ctx, runSpec{
		name: "scenario " + sc.Name, seed: spec.Seed, out: spec.Out, report: io.Discard, quiet: quiet,
		about: sc.about(), rerun: r.rerun("etcdrill "),
		rig: t.inLab(RigSpec{Root: spec.Root, Executable: spec.Executable, Group: sc.Start.group(), Seed: seed, Crowded: true,
			Disks: sc.Start.Disks && baddisk.Possible() == nil, Points: sc.Start.Points, Stand: spec.Stand, Loopback: spec.Loopback, Version: sc.Start.Etcd, Versions: versions}),
		unknown:     append(spec.unknown(sc), t.unknown...),
		invocations: p.invocations, ended: p.ended, postgres: sc.Start.Postgres, postgresLimits: sc.extras.postgresLimits,
	})
	r.Summary, r.Dir, r.Verdict, r.Reasons = sum, sum.Dir, sum.Verdict, sum.Reasons
	if err != nil && sum.Verdict == Pass {
		r.Verdict, r.Reasons = Infra, append(r.Reasons, err.Error())
	}
	r.Strikes, r.Points, r.Remains, r.voters = p.struck(r.Verdict), p.points(), p.remains, p.voters
	if r.Verdict == Pass && spec.Lean {
		_ = os.Remove(filepath.Join(sum.Dir, historyFile)) // a failure only wastes space
		_ = os.Remove(filepath.Join(sum.Dir, runFile))     // useless without the history
		_ = os.RemoveAll(filepath.Join(sum.Dir, "kept"))
	}
	r.Seconds = seconds(time.Since(began))
	return r
}

// unknown lists what a scenario does not test on this kind of lab.
func (spec PlaySpec) unknown(sc Scenario) []string {
	named := strings.Join(sc.versions(), ", ")
	if spec.Stand != nil {
		return []string{"etcd versions other than " + cmp.Or(named, image.DefaultEtcd)}
	}
	return []string{"etcd versions other than " + cmp.Or(named, machine.EmbeddedVersion())}
}

// A scenarioRunner runs one scenario.
type scenarioRunner struct {
	sc       Scenario
	seed     int64
	twin     *twin // the lab's inventory and data
	injector *injector
	userPath string
	skipped  bool // the lab does not support one of the faults
	remains  map[string]string

	voters       int    // at the start of the procedure
	unfinished   bool   // the procedure may stop, and no run of it has succeeded
	stopWorkload func() // nil unless the user's client runs

	handOver *handOver // takes the place of all but the set-up; nil for a scenario
}

func (p *scenarioRunner) extras() *scenarioExtras { return &p.sc.extras }

// The addresses of the built-in inventory.
const (
	infraOfScenario = "10.10.10.9"
	firstOfScenario = 10
)

func hostOfScenario(i int) string { return fmt.Sprintf("10.10.10.%d", firstOfScenario+i) }

// hosts returns the number of hosts in the built-in inventory.
func (s Start) hosts() int { return cmp.Or(s.Hosts, 3) }

// inventory returns the built-in inventory for s, and the spare hosts.
func (s Start) inventory() ([]byte, []string) {
	n := s.hosts()
	var b strings.Builder
	b.WriteString("all:\n  children:\n    etcd:\n      hosts:\n")
	for i := range n {
		fmt.Fprintf(&b, "        %s: {etcd_seq: %d}\n", hostOfScenario(i), i+1)
	}
	b.WriteString("      vars:\n        etcd_cluster: etcd\n")
	for line := range strings.Lines(s.Vars) {
		fmt.Fprintf(&b, "        %s\n", strings.TrimSpace(line))
	}
	if s.Infra {
		fmt.Fprintf(&b, "    infra:\n      hosts:\n        %s: {infra_seq: 1}\n", infraOfScenario)
	}
	var spares []string
	for i := range s.Spares {
		spares = append(spares, hostOfScenario(n+i))
	}
	return []byte(b.String()), spares
}

// invocations returns the commands of the scenario, in order.
func (p *scenarioRunner) invocations(ctx context.Context, s *executor) ([]invocation, error) {
	sc := p.sc
	s.profile = loadOfScenario()
	if sc.extras.load != nil {
		s.profile = *sc.extras.load
	}
	s.profile.Stale, s.profile.StaleHold = sc.Start.Stale, sc.Start.Hold
	s.env = map[string]string{}
	if sc.Mutant != "" {
		s.env["ETCDRILL_MUTANT"] = sc.Mutant
	}
	if sc.Patience > 0 {
		s.env["ETCDRILL_ELECTING"] = sc.Patience.String()
	}
	if sc.Start.Layout != "" {
		if err := s.rig.useLayout(sc.Start.layoutRecord()); errors.Is(err, errors.ErrUnsupported) {
			s.summary.blame(Skipped, "%v", err)
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	if err := p.arm(s); err != nil || p.skipped {
		return nil, err
	}
	dirs, err := p.twin.dataDirs(s.rig)
	if err != nil {
		return nil, err
	}
	s.rig.onTwin, s.summary.ExpectedViolations = &twinLayout{sc.extras.renamed, dirs}, sc.extras.violations
	s.wasted = int64(sc.Start.Waste) << 20
	s.quorum.limited = sc.extras.maxWriteGap > 0
	s.changes.off, s.changes.intended = sc.extras.file == "" && !sc.runsScript(), sc.extras.intendedChanges
	procedure := procedureOf(sc.Procedure)
	p.injector.watches = procedure.invariants
	loaded := !sc.Quiet && !sc.Ending.Untouched && !sc.Start.Blank && p.twin.serves()
	audited := s.rig.Lab != nil // auditing is too slow on the container lab
	// With a snapshot, all members copy the data on one disk, so gaps have no built-in limit.
	available := p.twin.data == nil
	invocations := p.setupInvocations()
	if p.handOver != nil {
		return append(invocations, p.handOver.invocation(p.injector.env.Disks)), nil
	}
	var typedArgs []string
	var own []goal
	goals := func(args []string) []goal {
		if slices.Equal(args, typedArgs) {
			return append(procedureOf(args[0]).goals, own...)
		}
		return procedureOf(args[0]).goals
	}
	main := invocation{
		command: sc.Procedure, main: true, loaded: loaded, needsPostgres: true, available: available, audited: audited, untouched: sc.Ending.Untouched, statuses: sc.Ending.Statuses, dies: sc.Ending.Killed, mayDie: sc.Ending.MayDie, says: s.rig.backend.Here(sc.Ending.Says),
		moments: p.injector.moment, goals: goals,
		settled: sc.runsScript(), // a runbook does not expect the refusals of a cluster that is seconds old
		begin: func(ctx context.Context, args []string) (err error) {
			typedArgs, p.voters = args, len(s.intended)
			if err := p.startWorkload(ctx, s); err != nil {
				return err
			}
			if t := subjectOf(args); t != "" { // LEADER has been resolved by now
				p.injector.about(t)
			}
			if err := p.injector.begin(ctx); err != nil {
				return err
			}
			s.term = s.raftTerm(ctx)
			if procedure.goalsFromStart != nil {
				own, err = procedure.goalsFromStart(ctx, &s.evidence, args)
			}
			return err
		},
		end: func(ctx context.Context, _ []string) error { return p.removeFaults(ctx, s) },
	}
	succeeded := false
	main.check = func(_ context.Context, _ *executor, o Outcome) error {
		succeeded = o.Status == 0 && !o.Killed
		return nil
	}
	invocations = append(invocations, main)
	if sc.Ending.rerun {
		invocations = append(invocations, p.watched(s, p.secondRun(invocation{name: "again: " + main.title(), say: func() []string { return typedArgs },
			unless: func() bool { return succeeded }, loaded: loaded, available: available, audited: audited, goals: goals})))
	}
	firstAfter := len(invocations)
	for i, c := range sc.Ending.Then {
		name := fmt.Sprintf("then (%d) %s", i+1, inWords(c))
		if script, ok := strings.CutPrefix(c, inShell); ok {
			invocations = append(invocations, p.shellInvocation(fmt.Sprintf("after-%d", i+1), script, loaded))
			continue
		}
		away := strings.HasPrefix(c, elsewhere)
		c = strings.TrimPrefix(c, elsewhere)
		r := invocation{command: c, name: name, loaded: loaded, available: available, audited: audited, goals: goals}
		if c == sameAgain { // reuse the resolved arguments: the leader may have changed
			r.command, r.say = "", func() []string { return typedArgs }
			r = p.watched(s, r)
		}
		if away {
			r = p.away(s, r)
		}
		invocations = append(invocations, r)
	}
	for i := firstAfter; i < len(invocations); i++ {
		invocations[i].unless = func() bool { return p.unfinished }
	}
	if sc.Ending.diagnosis != nil { // the last command was status
		invocations[len(invocations)-1].check = p.followRemedies
	}
	return append(invocations, invocation{name: "wait for the cluster to recover", loaded: loaded, quiet: quietBeforeScenario, check: p.rest}), nil
}

// setupInvocations create the cluster that the scenario starts with.
func (p *scenarioRunner) setupInvocations() (invocations []invocation) {
	start := p.sc.Start
	if start.Blank && p.extras().file != "" {
		invocations = rootInvocations(commandWords(p.sc.Procedure))
	}
	if p.twin.captured != nil {
		invocations = append(invocations, p.twin.captured.invocations()...)
	} else if start.Layout != "" {
		invocations = append(invocations, invocation{name: "install the layout " + start.Layout, check: installLayout})
	} else if !start.Blank {
		// A user's inventory may be refused, and then nothing was tested.
		invocations = append(invocations, invocation{command: "createCluster", mayRefuse: start.Inventory != nil})
	}
	if data := p.twin.data; data != nil {
		invocations = append(invocations, restoreInvocation("restore "+filepath.Base(data.Path), data))
	}
	if !bytes.Equal(p.twin.founding, p.twin.inventory) {
		invocations = append(invocations, invocation{name: "list the spare hosts in the inventory", check: installInventory(p.twin.inventory)})
	}
	if start.Waste > 0 {
		invocations = append(invocations, invocation{name: "fill the databases", check: p.waste})
	}
	if start.Users {
		invocations = append(invocations, usersInvocations()...)
	}
	for i, c := range start.Before {
		r := invocation{command: c}
		if script, ok := strings.CutPrefix(c, inShell); ok {
			r = p.shellInvocation(fmt.Sprintf("before-%d", i+1), script, false)
		}
		r.needsPostgres = true
		invocations = append(invocations, r)
	}
	if start.Deputy {
		invocations = append(invocations, invocation{name: "create a second admin user", check: func(ctx context.Context, s *executor, _ Outcome) error { return s.deputise(ctx) }})
	}
	return invocations
}

// arm prepares the injection of the scenario's faults. It sets p.skipped if the lab does
// not support one of them.
func (p *scenarioRunner) arm(s *executor) (err error) {
	sc := p.sc
	if p.injector, err = s.newInjector(sc.Strikes, subjectOf(strings.Fields(sc.Procedure)), p.seed); err != nil {
		return err
	}
	s.userPath = p.userPath
	s.script = scriptSettings{dir: sc.Dir, timeout: sc.extras.scriptTimeout, mayStop: sc.Ending.mayStop, injector: p.injector}
	s.hurt, s.unreachable = p.injector.faults, p.injector.unreachable
	p.injector.env.Disks = sc.Start.Disks && (s.rig.Lab == nil || baddisk.Possible() == nil)
	p.injector.env.Points = sc.Start.Points && s.rig.Lab != nil
	p.injector.byLot, p.injector.swept = sc.Free, sc.extras.like != nil
	if err = p.injector.probe(); errors.Is(err, errors.ErrUnsupported) {
		p.skipped = true
		s.summary.blame(Skipped, "%v", err)
		return nil
	}
	return err
}

// removeFaults removes the faults that end with the procedure, and waits until the
// members answer again.
func (p *scenarioRunner) removeFaults(ctx context.Context, s *executor) error {
	p.linger(ctx, s)
	if err := p.injector.end(ctx, false); err != nil {
		return err
	}
	if healed := p.injector.healed(); len(healed) > 0 && !p.sc.Ending.Untouched {
		s.rig.answering(ctx, append(healed, s.intended...), p.injector.felt()) // the others may have elected another leader
	}
	return p.injector.broken()
}

// waste creates unused space in every member's backend.
func (p *scenarioRunner) waste(ctx context.Context, s *executor, _ Outcome) error {
	h, err := fault.Waste(p.sc.Start.Waste).Plan(ctx, p.injector.env)
	if err == nil {
		err = h.Do(ctx)
	}
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Infra), "create unused space: %v", err)
	}
	return nil
}

// watched applies the invariants of the first run to a run that resumes the procedure.
func (p *scenarioRunner) watched(s *executor, r invocation) invocation {
	r.begin = func(ctx context.Context, _ []string) error {
		s.term = s.raftTerm(ctx)
		return nil
	}
	r.moments = func(ctx context.Context, _ *Held, m Moment) { p.injector.watched(ctx, m) }
	r.end = func(context.Context, []string) error { return p.injector.broken() }
	return r
}

// away makes an invocation's command run on another admin host, which has the current inventory and
// keys but no journal.
func (p *scenarioRunner) away(s *executor, r invocation) invocation {
	r.inventory = s.rig.elsewhere()
	begin := r.begin
	r.begin = func(ctx context.Context, args []string) error {
		if err := s.rig.goElsewhere(); err != nil {
			return err
		}
		if begin != nil {
			return begin(ctx, args)
		}
		return nil
	}
	r.end = func(context.Context, []string) error { return errors.Join(s.rig.comeBack(), p.injector.broken()) }
	return r
}

// rest ends a scenario. It removes all faults, waits for the cluster to recover, and runs the
// checks.
func (p *scenarioRunner) rest(ctx context.Context, s *executor, _ Outcome) error {
	if err := p.injector.end(ctx, true); err != nil {
		s.summary.blame(s.causeOf(ctx, Infra), "%v", err)
		return nil
	}
	s.midway = s.midway || p.sc.runsScript() && p.extras().statesMembers && s.hasLearner(ctx)
	if p.extras().file != "" && s.midway {
		s.acceptVoters(ctx)
	}
	if p.sc.runsScript() && p.sc.Ending.mayStop { // a removal that timed out may be committed after the script has ended
		if members, err := s.memberHosts(ctx, onlyVoters); err == nil {
			s.becomes(slices.DeleteFunc(slices.Clone(s.intended), func(h string) bool { return !slices.Contains(members, h) }))
		}
	}
	defer s.excuseBroken(ctx)()
	if len(s.intended) > 0 {
		if err := s.recovered(ctx); p.extras().file != "" {
			s.record(ctx, recoversCheck, err) // the file may expect it to fail
		} else if err != nil {
			return err
		}
	}
	s.judgePostgres(ctx) // before the inspections, which may query or disturb it
	p.endWorkload()
	if p.sc.Sweep != nil || p.extras().like != nil {
		left, err := s.rig.Remains(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", errLab, err)
		}
		p.remains = left
		if lines := differ(p.extras().like, left); p.extras().like != nil && len(lines) > 0 {
			s.summary.blame(Violation, "the final state differs from that of an uninterrupted run: %s", strings.Join(lines[:min(len(lines), 8)], "; "))
		}
	}
	checks := p.sc.Inspections
	if p.unfinished { // they describe the goal
		checks = nil
	}
	if len(s.intended) > 0 {
		checks = append(s.damage.withoutFailed(p.sc.standing()), checks...)
	}
	for _, c := range checks {
		s.record(ctx, c.Name, c.Look(ctx, &s.evidence))
	}
	if s.load == nil && s.history == nil && len(s.intended) > 0 {
		// There was no load. Still check that the members agree on hashes and membership.
		s.history = &workload.History{Header: workload.Header{Prefix: loadPrefix, Base: time.Now()}, Complete: true}
		collected, err := s.collect(ctx)
		if err != nil {
			return err
		}
		s.findings(ctx, collected, check.HashesAgree(), check.MembershipAgrees())
		s.listed(collected)
		s.history = nil
	}
	return nil
}

// ended evaluates the injected faults. It runs after all other checks, while the lab is still
// up.
func (p *scenarioRunner) ended(ctx context.Context, s *executor) {
	p.endWorkload()
	if p.injector == nil || p.skipped {
		return
	}
	if err := p.injector.end(ctx, true); err != nil {
		s.summary.blame(s.causeOf(ctx, Infra), "%v", err)
	}
	if v, why := p.injector.account(); v != Pass {
		s.summary.blame(v, "%s", why)
	}
	if p.extras().maxWriteGap > 0 {
		s.checkWriteGap(ctx, s.mainBegan(), p.extras().maxWriteGap)
	}
	if p.sc.restartsAtEnd() && !s.mainBegan().IsZero() {
		s.checkRestarts(ctx)
	}
	s.summary.requireViolations()
	s.summary.Invariants = p.injector.invariantUse()
	_ = p.injector.close()
}

// struck returns the result of each Strike.
func (p *scenarioRunner) struck(v Verdict) []Struck {
	if p.injector == nil {
		return nil
	}
	var all []Struck
	verb, _, _ := strings.Cut(p.sc.Procedure, " ")
	for _, k := range p.injector.strikes {
		st := Struck{Procedure: verb, Step: cmp.Or(k.At.stepName(), "("+k.At.String()+")"), Band: k.Fault.Band(), Fault: k.Fault.Kind(), Verdict: Skipped, Detail: k.Fault.String()}
		var roles []string
		for _, r := range k.Fault.Roles() {
			roles = append(roles, string(r))
		}
		st.Role = strings.Join(roles, ", ")
		if k.struck && k.wound != nil && k.bit == nil {
			st.Verdict = v
			st.Detail = fmt.Sprintf("%s, %s, %s", k.wound, k.At, k.wound.When())
		}
		all = append(all, st)
	}
	return all
}

func (p *scenarioRunner) points() []Moment {
	if p.injector == nil {
		return nil
	}
	return slices.Clone(p.injector.visited)
}
