package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ResumeScopes returns the steps that resume the paused scopes of the cluster with this ID. Until
// that cluster runs, they are planned for the scopes that its seed will pause. It leaves out some prefixes.
func ResumeScopes(v view.View, id uint64, snapshot view.Saved, except ...string) (steps []plan.Step) {
	var scopes []recovery.Scope
	if _, read := v.PausedScopes(); read && v.ClusterID() == id {
		for _, p := range recovery.PausedScopes(v) {
			if !p.IsUnused() {
				scopes = append(scopes, p.Scope)
			}
		}
	} else {
		scopes = recovery.Scopes(v, snapshot)
	}
	for _, scope := range scopes {
		if !slices.Contains(except, scope.Prefix) {
			s := pausedScope{Scope: scope, clusterID: id, target: view.UnknownTarget, hosts: scope.Hosts(v), fenced: scope.Fenced()}
			s.restarts = slices.ContainsFunc(scope.Instances, func(i recovery.Instance) bool { return isStranded(v, i) })
			steps = append(steps, s.steps(v)...)
		}
	}
	if v.ClusterID() != id {
		steps = append(steps, unknownScopes(v, scopes)...)
	}
	return steps
}

// unknownScopes returns a placeholder for each other Patroni, if only root can read which scope it has.
func unknownScopes(v view.View, known []recovery.Scope) (steps []plan.Step) {
	isKnown := map[string]bool{}
	for _, s := range known {
		for _, h := range s.Hosts(v) {
			isKnown[h] = true
		}
	}
	for _, h := range plan.PostgresHosts(v) {
		if isKnown[h] {
			continue
		}
		steps = append(steps, plan.UnknownWithoutRoot(v, plan.StepElectPrimary,
			"choose the primary, start it if needed, and resume Patroni", h, v.HostOrZero(h).PatroniClient().Path)...)
	}
	return steps
}

// A pausedScope makes the steps for one scope. Each of them decides again from a fresh observation.
type pausedScope struct {
	recovery.Scope
	clusterID uint64 // zero if the run does not replace the cluster
	hosts     []string
	target    string              // for the record of an exclusion
	fenced    []recovery.Instance // with the fences that they have, or that this run gives them
	restarts  bool                // see restartLockedOut
	// chosen is the instance that a repair expects to lead. The steps for the others do not hold it up.
	chosen *recovery.Instance
	// unpausedRevision is that of the key "config", if this run has yet to pause the scope.
	unpausedRevision *int64
}

// withFence returns an instance with the fence that it has after the repair.
func (s pausedScope) withFence(i recovery.Instance) recovery.Instance {
	if fenced, found := (recovery.Scope{Instances: s.fenced}).Instance(i.Host, i.Config.Path); found {
		return fenced
	}
	return i
}

func (s pausedScope) isItsCluster(v view.View) bool {
	return s.clusterID == 0 || v.ClusterID() == s.clusterID
}

// awaitsPause keeps the steps that follow the pause from counting as done before it.
func (s pausedScope) awaitsPause(v view.View) bool {
	if s.unpausedRevision == nil {
		return false
	}
	live, _ := recovery.LiveScope(v, s.Prefix)
	return !live.IsPaused() && live.ConfigRevision == *s.unpausedRevision
}

func (s pausedScope) steps(v view.View) []plan.Step {
	var startPatroni, startPostgres []plan.Step
	for _, i := range s.Instances {
		if i.IsExcluded() {
			continue
		}
		isStartedByLift := len(s.withFence(i).Fence.Units) > 0
		if i.Config.Unit != "" && !i.PatroniRuns && !i.IsRetired() && !isStartedByLift {
			startPatroni = append(startPatroni, s.startPatroni(i))
		}
		if i.Config.Path != "" && !i.IsRetired() {
			startPostgres = append(startPostgres, s.startPostgres(i))
		}
	}
	fencedFirst, fencedLater := s.chosenAndOthers(v, s.fenced)
	first, later := s.chosenAndOthers(v, s.LeaderFirst())
	steps := slices.Concat(
		[]plan.Step{s.recordDivergence()},
		s.searches(),
		s.lift(v, fencedFirst, isProtected(s.Scope)),
		s.restartLockedOut(v, first),
		startPatroni,
		[]plan.Step{s.waitForPatroni(v)},
		startPostgres,
		[]plan.Step{s.waitForPositions(v)},
		s.exclusions(v),
		[]plan.Step{s.elect()},
		s.lift(v, fencedLater, isProtected(s.Scope)),
		s.restartLockedOut(v, later),
		[]plan.Step{s.waitForLeader(v), s.resume()},
	)
	for n, step := range steps {
		if step.Act == nil && slices.ContainsFunc(s.Instances, recovery.Instance.IsSilent) {
			steps[n] = withAlternative(step) // see checkHasStepsFor
		}
	}
	return s.inLane(v, steps...)
}

// checkHasStepsFor ends a wait if a host has come back with an instance that has to be started or excluded. The next
// plan has the steps for that.
func (s pausedScope) checkHasStepsFor(v view.View, p recovery.Paused) error {
	for _, now := range append(p.ToExclude(v), p.Primary) {
		wasSilent := func(i recovery.Instance) bool { return i.IsSilent() && i.Host == now.Host }
		if slices.ContainsFunc(s.Instances, wasSilent) {
			return plan.FinalError{Err: errors.New(now.Host + " answers again")}
		}
	}
	return nil
}

// exclusions has steps for each instance that the rule may give up, or that an interrupted run has begun to exclude.
func (s pausedScope) exclusions(v view.View) (steps []plan.Step) {
	for _, i := range s.Instances {
		isUnfinished := i.IsExcluded() && !i.PatroniIsOff()
		mayBeGivenUp := recovery.HasWaiver(v, i) && i.Config.Unit != "" && !i.IsExcluded()
		if !isUnfinished && !mayBeGivenUp {
			continue
		}
		isSpared := s.when(func(p recovery.Paused, v view.View) error {
			if p.Obstacle(v) == nil && isAmong(p.ToExclude(v), i) {
				return fmt.Errorf("%s is given up, and has no fence", i)
			}
			return nil
		})
		steps = append(steps, exclude(v, s.withFence(i), s.target, isSpared)...)
	}
	return steps
}

// chosenAndOthers divides some instances. Without a chosen one, all come first but the stopped ones that have a waiver.
func (s pausedScope) chosenAndOthers(v view.View, all []recovery.Instance) (first, later []recovery.Instance) {
	for _, i := range all {
		comesFirst := !i.Fence.Stopped || !recovery.HasWaiver(v, i)
		if s.chosen != nil {
			comesFirst = i.Host == s.chosen.Host
		}
		if comesFirst {
			first = append(first, i)
		} else {
			later = append(later, i)
		}
	}
	return first, later
}

// inLane marks steps as those of the scope's PostgreSQL cluster.
func (s pausedScope) inLane(v view.View, steps ...plan.Step) []plan.Step {
	cluster := s.Cluster(v)
	for i := range steps {
		steps[i] = steps[i].Reading(fact.OtherHosts(s.hosts...))
		steps[i].PostgresCluster = cluster
	}
	return plan.ForClient("patroni", plan.ForScope(s.Prefix, steps...)...)
}

// recordDivergence has no safeguards, because it is needed when they refuse the other steps.
// A new cluster starts with the differences that were seen before, so a plan rarely shows this step.
func (s pausedScope) recordDivergence() plan.Step {
	return plan.Step{
		ID:    plan.StepRecordDivergence,
		Title: "record which instances have diverged",
		Act:   plan.RecordDivergence{Prefix: s.Prefix},
		Until: func(v view.View) error {
			p, _ := recovery.PausedScope(v, s.Prefix)
			if s.isItsCluster(v) && len(p.DivergenceEdits()) > 0 {
				return fmt.Errorf("instances of %s have different WAL records", p.Name())
			}
			return nil
		},
	}
}

func (s pausedScope) startPatroni(i recovery.Instance) plan.Step {
	start := plan.On{Host: i.Host, Act: host.Systemctl{Verb: host.Start, Unit: i.Config.Unit}}
	return plan.Step{
		ID:    plan.StepStartPatroni,
		Title: "start Patroni if its instance is needed",
		Host:  i.Host,
		Needs: recovery.Safeguards(s.Prefix),
		Act:   plan.RestartClient{On: start},
		Until: s.when(func(p recovery.Paused, _ view.View) error {
			if p.IsChosen(i) && !p.Primary.PatroniRuns {
				return fmt.Errorf("Patroni of %s is stopped", p.Primary)
			}
			return nil
		}),
	}
}

func (s pausedScope) waitForPatroni(v view.View) plan.Step {
	return plan.Step{
		ID:       plan.StepWaitPatroni,
		Title:    "wait until Patroni of " + s.Name() + " reports the pause",
		Until:    s.unlessRefused(func(p recovery.Paused, _ view.View) error { return p.CheckConnected() }),
		Patience: plan.Settling,
		Longer:   s.Timing(v).ReturnTime(),
	}
}

func (s pausedScope) startPostgres(i recovery.Instance) plan.Step {
	isDown := func(p recovery.Paused, _ view.View) error {
		if !p.IsChosen(i) || !p.Primary.IsStopped() || !p.Primary.Status.Paused {
			return fmt.Errorf("the state of %s has changed", i)
		}
		return nil
	}
	return plan.Step{
		ID:    plan.StepStartPostgres,
		Title: "start PostgreSQL if it may have the newest data",
		Host:  i.Host,
		Needs: s.safeguardsWith(isDown),
		Act:   plan.StartPostgres{Prefix: s.Prefix, Host: i.Host, File: i.Config.Path},
		Until: s.when(func(p recovery.Paused, _ view.View) error {
			if p.IsChosen(i) && p.MustStartPrimary() {
				return fmt.Errorf("PostgreSQL of %s is %s", p.Primary, p.Primary.State().Activity)
			}
			return nil
		}),
		Longer: recovery.CrashRecoveryTime,
	}
}

func (s pausedScope) waitForPositions(v view.View) plan.Step {
	return plan.Step{
		ID:       plan.StepCompareInstances,
		Title:    "find the instance of " + s.Name() + " with the newest data",
		Until:    s.unlessRefused(isDecided),
		Patience: plan.Starting,
		Longer:   s.Timing(v).TTL, // the key of a dead primary has to expire
	}
}

func isDecided(p recovery.Paused, v view.View) error {
	return errors.Join(p.CheckConnected(), p.CheckSteady(v))
}

func (s pausedScope) elect() plan.Step {
	return plan.Step{
		ID:    plan.StepElectPrimary,
		Title: "promote it unless it is the primary",
		Needs: s.safeguardsWith(isDecided),
		Act:   plan.ElectPrimary{Prefix: s.Prefix},
		Until: s.when(func(p recovery.Paused, _ view.View) error {
			if len(p.ElectionEdits()) > 0 {
				return fmt.Errorf("%s has no primary", p.Name())
			}
			return nil
		}),
	}
}

func leads(p recovery.Paused, _ view.View) error { return p.CheckLeads() }

func (s pausedScope) waitForLeader(v view.View) plan.Step {
	return plan.Step{
		ID:       plan.StepWaitPrimary,
		Title:    "wait until it holds the leader key",
		Until:    s.unlessRefused(leads),
		Patience: plan.Settling,
		Longer:   s.Timing(v).ReturnTime(),
	}
}

func (s pausedScope) resume() plan.Step {
	return plan.Step{
		ID:    plan.StepResumePatroni,
		Title: "resume Patroni of " + s.Name(),
		Needs: s.safeguardsWith(leads),
		Act:   plan.ResumePatroni{Prefix: s.Prefix},
		Until: s.when(func(p recovery.Paused, _ view.View) error { return fmt.Errorf("%s is paused", p.Name()) }),
	}
}

// safeguardsWith returns the safeguards of the scope, and one for the state that an action expects.
func (s pausedScope) safeguardsWith(state func(recovery.Paused, view.View) error) []plan.Safeguard {
	return append(recovery.Safeguards(s.Prefix), recovery.StateSafeguard(s.Prefix, s.hosts, state))
}

// when returns a condition on the scope, which also holds once it is not paused.
func (s pausedScope) when(holds func(recovery.Paused, view.View) error) plan.Condition {
	return func(v view.View) error {
		if !v.HasReadPauseOf(s.Prefix) || !s.isItsCluster(v) {
			return fmt.Errorf("the keys of cluster %s cannot be read yet", view.ID(cmp.Or(s.clusterID, v.ClusterID())))
		}
		if s.awaitsPause(v) {
			return fmt.Errorf("%s is not paused yet", s.Name())
		}
		if p, paused := recovery.PausedScope(v, s.Prefix); paused && !p.IsUnused() {
			return holds(p, v)
		}
		return nil
	}
}

// unlessRefused is when for a wait, which is of no use if the next change is refused anyway. An observation
// reads files and positions one after another. During a start or a promotion they may not fit together, so
// an obstacle counts only if the observation before had one too.
func (s pausedScope) unlessRefused(holds func(recovery.Paused, view.View) error) plan.Condition {
	return s.when(func(p recovery.Paused, v view.View) error {
		switch obstacle := p.Obstacle(v); {
		case obstacle == nil:
			return cmp.Or(s.checkHasStepsFor(v, p), holds(p, v))
		case v.Before != nil && !s.hadObstacle(v):
			return fmt.Errorf("checking the instances of %s again", p.Name())
		}
		return nil
	})
}

func (s pausedScope) hadObstacle(v view.View) bool {
	scopes, _ := v.PausedScopes()
	before := view.WithPausedScopes(*v.Before, scopes)
	before.WaivedSafeguards = v.WaivedSafeguards
	p, _ := recovery.PausedScope(before, s.Prefix)
	return p.Obstacle(before) != nil
}
