package diagnose

import (
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// blockedRule covers the failures that have no rule of their own.
func blockedRule() Rule {
	return Rule{ID: "procedures-blocked", Severity: advice.SeverityWarning, Cause: advice.KnownCause("A safeguard " +
		"fails, so procedures refuse to run.")}
}

// unexplainedFailures reports the safeguards of a running cluster that do not hold, unless a
// diagnosis already says why.
func unexplainedFailures(v view.View, known []Diagnosed) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	for _, s := range statusSafeguards(v) {
		if err := s.Holds(v); err != nil && !plan.IsHiddenError(err) && !isExplained(v, known, s) {
			r, _ := errors.AsType[*plan.Refusal](plan.AsRefusal(v, s, err))
			f := advice.Finding{Host: r.Host, Message: s.Name + ": " + plan.DescribeFound(err),
				Advice: advice.Steps{r.Hint}}
			if concernsOnlyProcedures(s.Name) {
				f.Severity = advice.SeverityInfo
			}
			all = append(all, f)
		}
	}
	return all
}

// isExplained reports whether one of the diagnoses accounts for a safeguard's refusal.
func isExplained(v view.View, all []Diagnosed, s plan.Safeguard) bool {
	return slices.ContainsFunc(all, func(d Diagnosed) bool {
		isAbout := func(host string) bool {
			pg, _ := v.Wanted.PostgresOn(host)
			return host == d.Host || slices.Contains(d.PostgresClusters, pg.Cluster)
		}
		if s.Name == safeguard.PostgresSound && (d.Severity == advice.SeverityInfo || !slices.ContainsFunc(s.OtherHosts, isAbout)) {
			return false // that client works, or belongs to another PostgreSQL cluster
		}
		return d.Explains(s.Name)
	})
}

// concernsOnlyProcedures reports whether the cluster and its clients are safe although a safeguard fails.
func concernsOnlyProcedures(name string) bool {
	return slices.Contains([]string{safeguard.NoKubeadm, safeguard.CA, safeguard.OwnReferences, safeguard.ReferencesEditable}, name)
}

// statusSafeguards are those that hold in a healthy cluster.
func statusSafeguards(v view.View) []plan.Safeguard {
	all := slices.Concat(
		guard.ClusterSafeguards(),
		[]plan.Safeguard{guard.EveryVoterAnswers()},
		step.EndpointHostsReachable(v, census.FormerAddresses(v)...),
		step.UpdateEndpoints(v, plan.EndpointChange{}).Needs,
	)
	return slices.DeleteFunc(all, func(s plan.Safeguard) bool { return s.Name == safeguard.InventorySound })
}
