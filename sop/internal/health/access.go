package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// EveryAttemptFails returns one error if no member answers, and each one that is up fails
// in one of these ways.
func EveryAttemptFails(v view.View, kinds ...view.ConnFailure) (problem string) {
	for _, s := range v.MemberStates() {
		switch {
		case s.Report.FailedWith(kinds...):
			problem = textfmt.FirstLine(s.Report.Problem)
		case s.Report.Answers() || s.Report.FailedWith(view.FailedTLS):
			return ""
		}
	}
	return problem
}

// AdminHostLockedOut reports whether members may serve others while they turn the admin host away.
func AdminHostLockedOut(v view.View) bool {
	if v.Exists() {
		return view.IsQuorumCheckDenied(v)
	}
	lacksLogin := v.FirstAuthRejection() != nil
	return lacksLogin || CAExpired(v) || AdminTLSProblem(v) != "" || InventoryURLMismatch(v) != ""
}

// AdminTLSProblem returns the error with which the admin host's CA or certificate keeps it from every member, or "".
func AdminTLSProblem(v view.View) string {
	if problem := EveryAttemptFails(v, view.FailedUnknownAuthority); problem != "" && !v.IsOwnCAInUse() {
		return problem
	}
	return ClientCertificateProblem(v)
}

// ClientCertificateProblem says why the admin host's certificate keeps it from every member. It is
// empty if the members' own state may be the cause.
func ClientCertificateProblem(v view.View) string {
	problem := EveryAttemptFails(v, view.FailedClientRejected, view.FailedNoClientCertificate)
	if problem == "" || membersMayRejectAnyCertificate(v) {
		return ""
	}
	return problem
}

func membersMayRejectAnyCertificate(v view.View) bool {
	if onLocalhost, _ := guard.OnlyOnLocalhost(v); onLocalhost != "" {
		return true
	}
	states := v.MemberStates()
	mayHaveData := func(s view.MemberState) bool { return s.Data != view.DataMissing }
	if !slices.ContainsFunc(states, mayHaveData) {
		return true
	}
	return slices.ContainsFunc(states, func(s view.MemberState) bool { return cannotUseCA(v, s) })
}

// cannotUseCA reports whether a member lacks the cluster's CA, may not open its files, or has not loaded them.
func cannotUseCA(v view.View, s view.MemberState) bool {
	lacksAccess := v.RestartCheckOf(s.Host).Fault == view.FaultAccess
	return view.TrustProblem(v, s.Host) != nil || lacksAccess || v.HasUnloadedCA(s)
}

// ClockProblem describes the clock of a member that rejects the admin host's certificate, if that clock is the
// likely reason. Otherwise it returns "".
func ClockProblem(v view.View, s view.MemberState) string {
	const tolerated = time.Hour // certificates are valid that long before they are issued
	skew := v.HostOrZero(s.Host).Skew
	hasOtherReason := s.Report.FailedWith(view.FailedClientCAUnknown) || view.TrustProblem(v, s.Host) != nil
	if skew.Abs() < tolerated || hasOtherReason || !s.Report.FailedWith(view.FailedClientRejected) {
		return ""
	}
	direction := "ahead of"
	if skew < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of %s is %v %s the admin host's", s.Host, skew.Abs().Round(time.Minute), direction)
}
