package sop

import (
	"fmt"
	"slices"
	"strings"
)

// everyAttemptFails returns one error if no member answers, and each one that is up fails
// in one of these ways.
func (v View) everyAttemptFails(kinds ...connFailure) (problem string) {
	for _, s := range v.memberStates() {
		switch {
		case s.look.failedWith(kinds...):
			problem = short(s.look.Problem)
		case s.look.Answers() || s.look.failedWith(failedTLS):
			return ""
		}
	}
	return problem
}

// lockedOut reports whether members may serve others while they turn the admin host away.
func (v View) lockedOut() bool {
	if v.Exists() {
		return false
	}
	otherCA := v.everyAttemptFails(failedUnknownAuthority) != "" && !v.ownCAInUse()
	return v.denied() != nil || caExpired(v) || otherCA || clientCertificateProblem(v) != "" || inventoryURLMismatch(v) != ""
}

// clientCertificateProblem says why the admin host's certificate keeps it from every member. It is
// empty if the members' own state may be the cause.
func clientCertificateProblem(v View) string {
	problem := v.everyAttemptFails(failedClientRejected, failedNoClientCertificate)
	if problem == "" {
		return ""
	}
	hasData := slices.ContainsFunc(v.memberStates(), func(s memberState) bool { return s.data != dataMissing })
	lacksCA := slices.ContainsFunc(v.reachableNames(), func(h string) bool { return v.trustProblem(h) != nil })
	if !hasData || lacksCA {
		return ""
	}
	return problem
}

// inventoryURLMismatch returns an example if every member that runs differs from the inventory.
func inventoryURLMismatch(v View) (example string) {
	running := v.statesWhere(func(s memberState) bool { return s.unit.Active == "active" || s.alive })
	for _, s := range running {
		switch changes := v.urlChanges(s.host); {
		case s.wrongPeerURL(v) && (s.worksAsListed(v) || len(running) > 1 && v.allServe() && v.hiddenOn(s.host, v.layout(s.host).Conf) != nil):
			example = fmt.Sprintf("the member on %s has the peer URL %s, and the inventory says %s", s.host, strings.Join(s.member.PeerURLs, ","), v.PeerURL(s.host))
		case !v.Exists() && len(changes) > 0:
			example = fmt.Sprintf("the member on %s has %s %s, and the inventory says %s", s.host, changes[0].Key, changes[0].Old, changes[0].New)
		case !v.Exists() && s.look.failedWith(failedPlainHTTP):
			example = fmt.Sprintf("the member on %s does not use TLS, and the inventory says %s", s.host, v.ClientURL(s.host))
		default:
			return ""
		}
	}
	return example
}
