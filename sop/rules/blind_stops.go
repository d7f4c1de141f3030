package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withoutBlindStops refuses a plan that ends a running member while the admin host's own TLS files keep it from
// every member. Their silence then says nothing about them, and the quorum cannot be watched.
func withoutBlindStops(pl plan.Plan, v view.View) plan.Plan {
	if pl.Consent != nil || health.CAExpired(v) { // an expired CA locks everybody out
		return pl
	}
	problem := whyAdminTLSFails(v)
	if problem == "" {
		return pl
	}
	endsRunningMember := func(s plan.Step) bool {
		return plan.StopsOrRestartsEtcd(v, s.Act) && view.MemberStateOn(v, s.Host).Unit.Active == "active"
	}
	if !slices.ContainsFunc(pl.PendingSteps(v), endsRunningMember) {
		return pl
	}
	refusal := &plan.Refusal{
		Found:  "the members may be serving, but the admin host's CA or certificate does not fit them: " + problem,
		Needed: "answers from the members, before one of them is stopped",
		Hint:   advice.Say("correct the TLS files of the admin host; to see how: %s", advice.StatusAsRoot()),
	}
	pl.Needs = append(slices.Clip(pl.Needs), plan.Waivable(plan.Check(safeguard.VotersAnswer, func(view.View) error { return refusal })))
	return pl
}

// whyAdminTLSFails also goes by the files, because a rejected certificate can look like any broken connection.
func whyAdminTLSFails(v view.View) string {
	if problem := health.AdminTLSProblem(v); problem != "" {
		return problem
	}
	hasOwnCA := len(v.Admin.Signer) > 0
	if hasOwnCA && !v.Exists() && v.HasForeignSigningCA() {
		return "they do not trust the signing CA in files/pki"
	}
	return ""
}
