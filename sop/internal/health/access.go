package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// EveryAttemptFails returns one error if no member answers, and each one that is up fails
// in one of these ways.
func EveryAttemptFails(v view.View, kinds ...view.ConnFailure) (problem string) {
	for _, s := range view.MemberStates(v) {
		switch {
		case view.FailedWith(s.Report, kinds...):
			problem = view.FirstLine(s.Report.Problem)
		case s.Report.Answers() || view.FailedWith(s.Report, view.FailedTLS):
			return ""
		}
	}
	return problem
}

// AdminHostLockedOut reports whether members may serve others while they turn the admin host away.
func AdminHostLockedOut(v view.View) bool {
	if v.Exists() {
		return false
	}
	otherCA := EveryAttemptFails(v, view.FailedUnknownAuthority) != "" && !view.IsOwnCAInUse(v)
	return view.FirstAuthRejection(v) != nil || CAExpired(v) || otherCA || ClientCertificateProblem(v) != "" || InventoryURLMismatch(v) != ""
}

// ClientCertificateProblem says why the admin host's certificate keeps it from every member. It is
// empty if the members' own state may be the cause.
func ClientCertificateProblem(v view.View) string {
	problem := EveryAttemptFails(v, view.FailedClientRejected, view.FailedNoClientCertificate)
	if problem == "" {
		return ""
	}
	hasData := slices.ContainsFunc(view.MemberStates(v), func(s view.MemberState) bool { return s.Data != view.DataMissing })
	lacksCA := slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool { return view.TrustProblem(v, h) != nil })
	if !hasData || lacksCA {
		return ""
	}
	return problem
}

// InventoryURLMismatch returns an example if every member that runs differs from the inventory.
func InventoryURLMismatch(v view.View) (example string) {
	running := view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Unit.Active == "active" || s.Alive })
	for _, s := range running {
		switch changes := view.URLChanges(v, s.Host); {
		case s.HasWrongPeerURL(v) && (s.WorksAsListed(v) || len(running) > 1 && view.AllMembersServe(v) && view.CheckReadableOn(v, s.Host, view.LayoutOn(v, s.Host).Conf) != nil):
			example = fmt.Sprintf("the member on %s has the peer URL %s, and the inventory says %s", s.Host, strings.Join(s.Member.PeerURLs, ","), v.PeerURL(s.Host))
		case !v.Exists() && len(changes) > 0:
			example = fmt.Sprintf("the member on %s has %s %s, and the inventory says %s", s.Host, changes[0].Key, changes[0].Old, changes[0].New)
		case !v.Exists() && view.FailedWith(s.Report, view.FailedPlainHTTP):
			example = fmt.Sprintf("the member on %s does not use TLS, and the inventory says %s", s.Host, v.ClientURL(s.Host))
		default:
			return ""
		}
	}
	return example
}
