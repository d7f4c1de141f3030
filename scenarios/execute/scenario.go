package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// quietBeforeScenario is how long the load runs alone before each command of a scenario. It is
// just long enough for the load to start.
const quietBeforeScenario = 200 * time.Millisecond

// A scenarioRunner runs one scenario.
type scenarioRunner struct {
	sc       scenario.Scenario
	scope    judge.Scope
	seed     int64
	twin     *rig.Twin // the lab's inventory and data
	injector *Injector
	spec     PlaySpec
	executor *Executor // nil if the lab did not start
	skipped  bool      // the lab does not support one of the faults
	remains  map[string]string

	voters    int          // at the start of the procedure
	mainArgs  []string     // of the command under test, without placeholders
	mainGoals []judge.Goal // those that compare with the state at its start
	succeeded bool         // its first run has
}

// setScenario decides what kind of run this is.
func (p *scenarioRunner) setScenario(sc scenario.Scenario) {
	p.sc = sc
	p.seed = scenario.DeriveSeed(p.spec.Seed, sc.Name)
	p.scope = scenario.ScopeOf(sc)
	p.scope.HasBackup = p.scope.IsScript && mentionsBackup(sc)
}

// phases returns what the scenario does on its lab. They are empty if the lab does not support it.
func (p *scenarioRunner) phases(_ context.Context, ex *Executor) (Phases, error) {
	p.executor = ex
	if start := p.sc.Start; start.Layout != "" {
		err := ex.Rig.UseLayout(scenario.LayoutRecordOf(start))
		if errors.Is(err, errors.ErrUnsupported) {
			result.Blame(ex.Summary, result.Skipped, "%v", err)
			return Phases{}, nil
		}
		if err != nil {
			return Phases{}, err
		}
		ex.Rig.Layout.PreparedSpares = p.scope.IsScript
	}
	if err := p.configure(ex); err != nil || p.skipped {
		return Phases{}, err
	}
	dirs, err := p.twin.DataDirs(ex.Rig)
	if err != nil {
		return Phases{}, err
	}
	ex.Rig.Twin = &rig.TwinHosts{Renamed: p.sc.Renamed, DataDirs: dirs}
	switch {
	case p.spec.handOver != nil:
		return Phases{SetUp: p.setUp(), Test: []Step{p.spec.handOver.action(p.injector.Env.Disks)}}, nil
	case p.spec.Turn != nil:
		return Phases{SetUp: p.setUp(), Test: []Step{p.turnAction()}, recovery: p.recoverAndCheck}, nil
	}
	return Phases{SetUp: p.setUp(), Test: p.testSteps(ex), recovery: p.recoverAndCheck}, nil
}

// configure gives the executor the scenario's load, faults and expectations.
func (p *scenarioRunner) configure(ex *Executor) error {
	sc := p.sc
	ex.Scope = p.scope
	ex.postgresSteps = p.sc.Postgres
	ex.Profile = scenario.DefaultLoad()
	if p.sc.Load != nil {
		ex.Profile = *p.sc.Load
	}
	ex.Profile.Stale, ex.Profile.StaleHold = sc.Start.Stale, sc.Start.Hold
	ex.usesGateway = ex.Rig.Lab != nil
	ex.Env = map[string]string{}
	if sc.Mutant != "" {
		ex.Env["ETCDRILL_MUTANT"] = sc.Mutant
	}
	if sc.Patience > 0 {
		ex.Env["ETCDRILL_ELECTING"] = sc.Patience.String()
	}
	if err := p.prepareFaults(ex); err != nil || p.skipped {
		return err
	}
	ex.Summary.ExpectedViolations = p.sc.Violations
	ex.WastedBytes = int64(sc.Start.Waste) << 20
	ex.Changes.Off = !p.scope.IsFile && !p.scope.IsScript
	ex.Changes.Intended = p.sc.IntendedChanges
	if key := sc.WorkloadOptions.Key; key != "" {
		ex.Changes.Intended.Keys = append(slices.Clone(sc.IntendedChanges.Keys), key)
	}
	p.injector.invariants = scenario.ProcedureOf(sc.Procedure).Invariants
	return nil
}

// prepareFaults prepares the injection of the scenario's faults. It sets p.skipped if the lab does
// not support one of them.
func (p *scenarioRunner) prepareFaults(ex *Executor) (err error) {
	sc := p.sc
	if p.injector, err = ex.NewInjector(sc.Strikes, scenario.SubjectOf(strings.Fields(sc.Procedure)), p.seed); err != nil {
		return err
	}
	if sc.Workload != "" {
		ex.workload = newUserWorkload(ex, sc, p.injector)
		p.injector.Env.Instances = ex.workload
	}
	ex.userPath = p.spec.UserPath
	ex.script = scriptSettings{dir: sc.Dir, timeout: p.sc.ScriptTimeout, mayStop: sc.Ending.MayStop, injector: p.injector}
	ex.script.isFallback = p.spec.limit != ""
	ex.injectedFaults, ex.unreachable = p.injector.faults, p.injector.unreachable
	p.injector.Env.Disks = sc.Start.Disks && (ex.Rig.Lab == nil || baddisk.Possible() == nil)
	p.injector.Env.Points = sc.Start.Points && ex.Rig.Lab != nil
	p.injector.random = sc.Free
	p.injector.swept = p.sc.FinalState != nil
	p.injector.script = p.scope.IsScript
	if err = p.injector.probe(); errors.Is(err, errors.ErrUnsupported) {
		p.skipped = true
		result.Blame(ex.Summary, result.Skipped, "%v", err)
		return nil
	}
	return err
}

// faultResults returns the result of each Strike.
func (p *scenarioRunner) faultResults(v result.Verdict) []Struck {
	if p.injector == nil {
		return nil
	}
	var all []Struck
	verb, _, _ := strings.Cut(p.sc.Procedure, " ")
	for _, k := range p.injector.strikes {
		st := Struck{Procedure: verb, Step: cmp.Or(moment.StepName(k.At), "("+k.At.String()+")"), Band: k.Fault.Band(), Fault: k.Fault.Kind(), Verdict: result.Skipped, Detail: k.Fault.String()}
		var roles []string
		for _, r := range k.Fault.Roles() {
			roles = append(roles, string(r))
		}
		st.Role = strings.Join(roles, ", ")
		if k.injected && k.wound != nil && k.noEffect == nil {
			st.Verdict = v
			st.Detail = fmt.Sprintf("%s, %s, %s", k.wound, scenario.MomentInWords(p.sc, k.At), k.wound.When())
		}
		all = append(all, st)
	}
	return all
}

func (p *scenarioRunner) points() []moment.Moment {
	if p.injector == nil {
		return nil
	}
	return slices.Clone(p.injector.visited)
}

// limit says which limit of the lab has made the verdict unknown, if one has.
func (p *scenarioRunner) limit() string {
	if p.executor == nil || p.executor.limit.What == "" {
		return ""
	}
	return p.executor.limit.String()
}

func (p *scenarioRunner) stoppingMoments() []int {
	if p.executor == nil {
		return nil
	}
	return p.executor.Quorum.StoppingMoments()
}
