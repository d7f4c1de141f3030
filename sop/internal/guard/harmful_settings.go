package guard

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcd starts with these settings, so a trial start accepts them. The harm shows only in the cluster.

// CheckSettingsHarmless refuses settings that a running member would start with, to the harm of the cluster.
func CheckSettingsHarmless(v view.View, name string, c settings.Config) error {
	return cmp.Or(CheckPeersAllowed(v, name, c), checkQuotaFits(v, name, c), checkClientURLKept(v, name, c))
}

// CheckPeerNames checks a peer's certificate against the names that some settings allow.
func CheckPeerNames(values settings.Values, cert *x509.Certificate) error {
	accepts := func(hostname string) bool { return cert.VerifyHostname(hostname) == nil }
	if allowed := values[allowedCN]; allowed != "" && !slices.Contains(textfmt.Items(allowed), cert.Subject.CommonName) {
		return fmt.Errorf("%s allows %s, and its certificate has the common name %s",
			settings.Lookup(allowedCN), allowed, cert.Subject.CommonName)
	}
	if allowed := values[allowedHostname]; allowed != "" && !slices.ContainsFunc(textfmt.Items(allowed), accepts) {
		return fmt.Errorf("%s allows %s, and its certificate has none of these names",
			settings.Lookup(allowedHostname), allowed)
	}
	return nil
}

const allowedCN, allowedHostname = "peer-cert-allowed-cn", "peer-cert-allowed-hostname"

// CheckPeersAllowed refuses new settings with which a member would reject another voter.
func CheckPeersAllowed(v view.View, name string, c settings.Config) error {
	isUsed := strings.Contains(c.Values["listen-peer-urls"], "https://") && c.Values["peer-trusted-ca-file"] != ""
	isUnchanged := isProven(v, name, c, allowedCN) && isProven(v, name, c, allowedHostname)
	if !isUsed || isUnchanged {
		return nil
	}
	for _, m := range v.LivingVoters() {
		cert := presentedToPeers(v, v.HostOf(m))
		if cert == nil || v.HostOf(m) == name {
			continue
		}
		if err := CheckPeerNames(c.Values, cert); err != nil {
			return &plan.Refusal{
				Host:   name,
				Found:  fmt.Sprintf("etcd would reject the member on %s: %v", v.HostOf(m), err),
				Needed: "a member that accepts the other voters",
				Hint:   advice.Say("correct that setting, then run the same command again"),
			}
		}
	}
	return nil
}

// presentedToPeers returns the certificate with which the member on a host connects to its peers, or nil.
func presentedToPeers(v view.View, name string) (cert *x509.Certificate) {
	for _, p := range view.ConfiguredPairs(v, name) { // a later role overrides an earlier one
		switch p.Role {
		case view.ServerRole, view.PeerRole, view.PeerClientRole:
			cert = certs.Leaf(p.CertOnHost(v))
		}
	}
	return cert
}

// checkQuotaFits refuses a new quota that the database has reached. One member's alarm stops all writes.
func checkQuotaFits(v view.View, name string, c settings.Config) error {
	size, quota := databaseSize(v, name), plan.QuotaIn(c.Values)
	isRunning := view.ReportOn(v, name).DBSize > 0
	if size < sizeLimit(quota) {
		return nil
	}
	writesHaveStopped := len(v.Alarms()) > 0
	isUnchanged := isRunning && isProven(v, name, c, plan.QuotaSetting)
	if writesHaveStopped || isUnchanged {
		return nil
	}
	return &plan.Refusal{
		Host:   name,
		Needed: "a quota above the database size",
		Hint: advice.Say("correct it in " + cmp.Or(c.Sources[plan.QuotaSetting], "its configuration") +
			", in bytes, then run the same command again"),
		Found: fmt.Sprintf("%s would be %s, and the database size is %s; "+
			"the cluster would raise NOSPACE and reject writes",
			plan.QuotaSetting, textfmt.Bytes(quota), textfmt.Bytes(size)),
	}
}

// databaseSize returns the size of a member's database. That of a stopped member is about as large as the others'.
func databaseSize(v view.View, name string) (size int64) {
	if own := view.ReportOn(v, name).DBSize; own > 0 {
		return own
	}
	for _, m := range v.LivingVoters() {
		if other := v.LookOf(m.ID).DBSize; size == 0 || other < size {
			size = other
		}
	}
	return size
}

// QuotaRisk says which member is about to stop all writes, or returns "". A learner raises the alarm too.
func QuotaRisk(v view.View) string {
	for _, m := range v.Members {
		name := v.HostOf(m)
		size := databaseSize(v, name)
		for _, quota := range []int64{v.LookOf(m.ID).Quota, QuotaOf(v, name)} { // now, and after its next start
			if quota > 0 && size >= quota {
				return fmt.Sprintf("the member on %s has a quota of %s for a database of %s, "+
					"so it will raise NOSPACE, which stops all writes", name, textfmt.Bytes(quota), textfmt.Bytes(size))
			}
		}
	}
	return ""
}

// checkClientURLKept refuses settings with which a member would publish only local URLs, or those of
// other members. Patroni takes its endpoints from the member list.
func checkClientURLKept(v view.View, name string, c settings.Config) error {
	const key = "advertise-client-urls"
	s := view.MemberStateOn(v, name)
	leadsToMember := func(url string) bool {
		isListedForOther := func(m view.Member) bool { return m.ID != s.Member.ID && slices.Contains(m.ClientURLs, url) }
		return !view.IsHostLocal(url) && !slices.ContainsFunc(v.Members, isListedForOther)
	}
	if _, err := (member.Installation{Next: c}).Configured(); err != nil {
		return nil // unit-configuration reports the error
	}
	isDiscoverableNow := s.Alive && slices.ContainsFunc(s.Member.ClientURLs, leadsToMember)
	if !isDiscoverableNow || slices.ContainsFunc(textfmt.Items(c.Values[key]), leadsToMember) {
		return nil
	}
	return &plan.Refusal{
		Host:   name,
		Needed: "a member that clients can discover",
		Hint:   advice.Say("correct that setting, or run %s", advice.RepairMember(name)),
		Found: fmt.Sprintf("%s would be %s, so the member list would no longer have %s",
			key, textfmt.OrNone(c.Values[key]), strings.Join(s.Member.ClientURLs, ",")),
	}
}
