package runnotes

import (
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AwaitedClusters returns the PostgreSQL clusters for whose primary a plan waits.
func AwaitedClusters(pl plan.Plan) (names []string) {
	for _, s := range pl.Steps() {
		if s.ID == plan.StepWaitPrimary {
			names = textfmt.AppendNew(names, s.PostgresCluster)
		}
	}
	return names
}

// LeaderlessClusters returns the PostgreSQL clusters without a primary.
func LeaderlessClusters(v view.View) (names []string) {
	for _, p := range step.PatroniClusters(v) {
		if len(p.Primaries()) == 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

// ResumedPrefixes returns the scopes whose pause a plan ends.
func ResumedPrefixes(pl plan.Plan, v view.View) map[string]bool {
	prefixes := map[string]bool{}
	for _, e := range plan.EffectsIn[plan.WritesKeys](pl.Steps(), v) {
		if e.ResumesPatroni {
			prefixes[e.Prefix] = true
		}
	}
	return prefixes
}
