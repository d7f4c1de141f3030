package step

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Steps that several procedures share.

// UnlessDone returns the plan, or an empty plan if every step already holds.
func UnlessDone(p plan.Plan, v view.View) plan.Plan {
	for _, s := range p.Steps() {
		if s.Until(v) != nil {
			plan.Warn(&p, v, mountWarnings(v, p)...)
			savesToStateDir := func(s plan.Step) bool {
				a, saves := s.Act.(plan.SaveSnapshot)
				return saves && a.To == ""
			}
			if slices.ContainsFunc(p.PendingSteps(v), savesToStateDir) {
				p.Needs = append(slices.Clip(p.Needs), snapshotFits())
			}
			return p
		}
	}
	return plan.Plan{Reached: p.Reached, ReadOnly: p.ReadOnly}
}

// mountWarnings returns warnings about disks that are mounted inside directories that a plan
// empties. They cannot be unmounted before etcd is stopped, so they do not cause a refusal.
func mountWarnings(v view.View, p plan.Plan) (all []advice.Note) {
	for _, e := range plan.EffectsIn[plan.EmptiesDir](p.Steps(), v) {
		for _, mount := range v.HostOrZero(e.Host).Facts.Dirs[e.Path].Below {
			all = append(all, advice.NoteOn(e.Host, "on %s a disk is mounted at %s, so %s cannot be emptied: "+
				"once etcd is stopped there, "+
				"run umount %s, then run the same command again", e.Host, mount, e.Path, mount))
		}
	}
	return all
}

// InParallel marks steps so that those on different hosts run in parallel.
func InParallel(steps []plan.Step) []plan.Step {
	for i := range steps {
		steps[i].InParallel = true
	}
	return steps
}

// Batched marks steps so that consecutive ones on the same host are sent as one batch.
func Batched(steps ...plan.Step) []plan.Step {
	for i := range steps {
		steps[i].Batched = true
	}
	return steps
}

// ClusterToken returns the initial-cluster-token of the cluster that a plan creates or restores.
func ClusterToken(p plan.Plan) string {
	for _, s := range p.Steps() {
		if a, ok := s.Act.(plan.Install); ok && a.Token != "" {
			return a.Token
		}
	}
	return ""
}

// WithSafeguards returns s with more safeguards after those that it has.
func WithSafeguards(s plan.Step, needs ...plan.Safeguard) plan.Step {
	s.Needs = append(s.Needs, needs...)
	return s
}
