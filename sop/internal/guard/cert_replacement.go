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
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Whoever accepts a certificate must accept the one that replaces it. This file decides that, and
// engine/perform/cert_rule.go applies it to every write.

// A CertReplacement is a certificate that is to be written in place of the one that a View has.
type CertReplacement struct {
	Pair     view.KeyPair
	IsClient bool // the pair belongs to a client, and has no role
	New      *x509.Certificate
	// IsTemplate is set if New is not signed yet. The CA in files/pki will sign it.
	IsTemplate bool
	// IsSupplied is set if the user has put New into files/pki, to replace the present certificate.
	IsSupplied bool
	Purpose    plan.CertPurpose
}

// SameCertificate requires that a new certificate has the issuer of the present one, and keeps the names
// and usages that are in use. It holds if the function returns no new certificate.
func SameCertificate(replacement func(view.View) CertReplacement) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SameCertificate, func(v view.View) error { return replacement(v).check(v) }))
}

func (r CertReplacement) check(v view.View) error {
	p := r.Pair
	if r.Purpose == plan.RestoresCerts {
		return nil
	}
	if err := view.CheckReadableOn(v, p.Host, p.Cert); err != nil && v.HasOwnTLSFiles(p.Host) {
		return err
	}
	if r.New == nil {
		return nil
	}
	old := r.certInUse(v)
	if old == nil {
		return r.checkIssuerOfSiblings(v)
	}
	if !r.hasIssuerOf(v, old) && !r.mayChangeIssuer(v, old) {
		return r.refuseIssuer(v, p)
	}
	if lost := cmp.Or(r.checkNames(v, old), r.checkUsages(v, old)); lost != nil {
		return &plan.Refusal{
			Host:   p.Host,
			Found:  fmt.Sprintf("the new certificate cannot replace %s: %v", p.Cert, lost),
			Needed: "a certificate with the names and usages that are in use",
			Hint:   advice.Say("have the certificate issued again, with the names and usages of the present one"),
		}
	}
	return nil
}

// certInUse returns the certificate on the host, unless it is another member's or nobody accepts it.
func (r CertReplacement) certInUse(v view.View) *x509.Certificate {
	if r.IsClient {
		return certs.Leaf(r.Pair.CertOnHost(v))
	}
	if !isIssuerAccepted(v, r.Pair) {
		return nil
	}
	return plan.PreviousCert(r.Pair, v)
}

// isIssuerAccepted distinguishes a CA that the site uses from one whose certificate is on a host by mistake.
func isIssuerAccepted(v view.View, p view.KeyPair) bool {
	cert := p.CertOnHost(v)
	if certs.Leaf(cert) == nil {
		return false
	}
	if pki.SignedBy(cert, v.Admin.CACert) || mostMembersTrust(v, cert) {
		return true
	}
	if isPresentedToPeers(v, p) {
		return false
	}
	// Only clients verify it, and what they trust is not known.
	siblings := p.Siblings(v)
	return len(siblings) == 0 || slices.ContainsFunc(siblings, func(o view.KeyPair) bool {
		return certs.SameIssuer(certs.Leaf(cert), certs.Leaf(o.CertOnHost(v)), nil)
	})
}

func mostMembersTrust(v view.View, cert []byte) bool {
	var known, trusting int
	for _, h := range v.Wanted.Hosts {
		bundle := v.HostOrZero(h.Name).Facts.Files[v.LayoutOn(h.Name).CA].Content
		if !v.HasOwnTLSFiles(h.Name) || certs.Leaf(bundle) == nil {
			continue
		}
		known++
		if pki.SignedBy(cert, bundle) {
			trusting++
		}
	}
	return trusting >= view.Quorum(known)
}

func isPresentedToPeers(v view.View, p view.KeyPair) bool {
	if p.Role != view.ServerRole {
		return p.Role == view.PeerRole || p.Role == view.PeerClientRole
	}
	isPeerPair := func(o view.KeyPair) bool { return o.Role == view.PeerRole }
	hasPeerTLS := strings.HasPrefix(v.PeerURL(p.Host), "https://")
	return hasPeerTLS && !slices.ContainsFunc(view.PlannedPairs(v, p.Host), isPeerPair)
}

func (r CertReplacement) hasIssuerOf(v view.View, other *x509.Certificate) bool {
	if r.IsTemplate {
		return pki.SignedBy(certs.Encode(other), v.Admin.Signer)
	}
	return certs.SameIssuer(other, r.New, v.Admin.CACert)
}

// isFromSigningCA reports whether the new certificate comes from the CA whose key is in files/pki.
func (r CertReplacement) isFromSigningCA(v view.View) bool {
	return !v.Admin.External && (r.IsTemplate || pki.SignedBy(certs.Encode(r.New), v.Admin.Signer))
}

// mayChangeIssuer reports whether the user has asked for this change of the issuer.
func (r CertReplacement) mayChangeIssuer(v view.View, old *x509.Certificate) bool {
	if r.IsSupplied && r.Purpose != plan.KeepsCerts {
		mayBeBackdated := v.Admin.External && r.New.NotAfter.After(old.NotAfter)
		return !r.New.NotBefore.Before(old.NotBefore) || mayBeBackdated // an older one was left in files/pki
	}
	if !r.isFromSigningCA(v) {
		return false
	}
	present := r.Pair.CertOnHost(v)
	isFromOldCA := pki.SignedBy(present, v.Admin.Rotation.Old)
	if r.Purpose == plan.SwitchesCA {
		// Before the switch, the old CA signs. The next CA has signed already if the rotation returns to it.
		return isFromOldCA || pki.SignedBy(present, slices.Concat(v.Admin.Signer, v.Admin.Rotation.Next))
	}
	// A rotation cannot go on until this member is repaired, and its old CA signs no more.
	isBroken := r.Pair.CheckFiles(v) != nil || v.Taken.After(old.NotAfter)
	return isFromOldCA && isBroken
}

// checkIssuerOfSiblings applies to a member that has no certificate yet, or none that works. Its
// clients are those of the other members.
func (r CertReplacement) checkIssuerOfSiblings(v view.View) error {
	if r.IsClient || !r.isFromSigningCA(v) { // the user has chosen another issuer
		return nil
	}
	siblings := slices.DeleteFunc(r.Pair.Siblings(v), func(o view.KeyPair) bool { return !isIssuerAccepted(v, o) })
	ownCAs := slices.Concat(v.Admin.Signer, v.Admin.Rotation.Old)
	isFromOwnCA := func(o view.KeyPair) bool { return pki.SignedBy(o.CertOnHost(v), ownCAs) }
	if len(siblings) == 0 || slices.ContainsFunc(siblings, isFromOwnCA) {
		return nil
	}
	return r.refuseIssuer(v, siblings[0])
}

// refuseIssuer says that the new certificate has another issuer than that of a pair.
func (r CertReplacement) refuseIssuer(v view.View, model view.KeyPair) error {
	issuer, present := r.New.Issuer, certs.Leaf(model.CertOnHost(v)).Issuer
	if signer := certs.Leaf(v.Admin.Signer); r.IsTemplate && signer != nil {
		issuer = signer.Subject
	}
	hint := advice.Say("have the present CA issue the certificate")
	switch {
	case pki.SignedBy(model.CertOnHost(v), v.Admin.Rotation.Old):
		hint = advice.Say("finish that phase of the CA rotation first: %s", advice.RotateCA(view.Sign))
	case !r.IsClient:
		hint = hint.Add(fmt.Sprintf(", and save it as files/pki/etcd/%s.crt, with its key as %[1]s.key if that is new. "+
			"files/pki/ca/ca.crt must contain that CA", r.Pair.FileName(v)))
	}
	return &plan.Refusal{
		Host: r.Pair.Host,
		Found: fmt.Sprintf("%s on %s is from the CA %q, and the new certificate would be from another CA, %q",
			model.Cert, model.Host, present.CommonName, issuer.CommonName),
		Needed: "a certificate from the same CA, because a client may trust no other",
		Hint:   hint,
	}
}

func (r CertReplacement) checkNames(v view.View, old *x509.Certificate) error {
	if !r.IsClient {
		return CheckNamesKept(v, r.Pair, old, r.New)
	}
	if !certs.Covers(r.New, old) { // who checks them is not known
		return fmt.Errorf("it lacks the subject %q or one of its names", old.Subject)
	}
	return nil
}

// CheckNamesKept says which name a member's new certificate lacks, of those that the old one is used by.
func CheckNamesKept(v view.View, p view.KeyPair, old, next *x509.Certificate) error {
	if next.Subject.CommonName != old.Subject.CommonName {
		return fmt.Errorf("it has another common name than %q, which peers and etcd's authentication may check",
			old.Subject.CommonName)
	}
	for _, url := range urlsInUse(v, p) {
		name := view.HostOfURL(url)
		isLeft := func(c view.AddressChange) bool { return c.Old == name }
		if slices.ContainsFunc(v.AddressChangesOn(p.Host), isLeft) {
			continue
		}
		if old.VerifyHostname(name) == nil && next.VerifyHostname(name) != nil {
			return fmt.Errorf("it lacks the name %s, and %s is in use", name, url)
		}
	}
	return nil
}

// urlsInUse returns the URLs at which a pair may be presented: the member's own, and the known clients' endpoints.
func urlsInUse(v view.View, p view.KeyPair) []string {
	values := view.InstallationOn(v, p.Host).Next.Values
	peerURLs := append(textfmt.Items(values["listen-peer-urls"]), v.PeerURL(p.Host))
	if p.Role == view.PeerRole {
		return peerURLs
	}
	if p.Role != view.ServerRole {
		return nil
	}
	urls := slices.Concat([]string{v.ClientURL(p.Host)},
		textfmt.Items(values["listen-client-urls"]), textfmt.Items(values["listen-metrics-urls"]))
	if isPresentedToPeers(v, p) {
		urls = append(urls, peerURLs...)
	}
	for _, h := range v.Hosts {
		urls = append(urls, slices.DeleteFunc(clientEndpointsOn(h), func(url string) bool {
			return h.Name != p.Host && view.IsHostLocal(url)
		})...)
	}
	return slices.DeleteFunc(urls, func(url string) bool { return strings.HasPrefix(url, "http://") })
}

func clientEndpointsOn(h view.HostView) (all []string) {
	for _, c := range h.FoundClients {
		all = append(all, plan.ClientEndpoints(h, c)...)
	}
	for _, a := range plan.ClientTLSConfigs(h) {
		listed, _ := plan.EndpointsIn(a.File, h.Facts.Files[plan.RefreshPath(a)].Content) // status reports the error
		all = append(all, listed...)
	}
	return all
}

var usageNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "server", x509.ExtKeyUsageClientAuth: "client"}

func (r CertReplacement) checkUsages(v view.View, old *x509.Certificate) error {
	_, inUse := r.Pair.RequiredNamesAndUsages(v)
	if r.IsClient || r.Pair.Role == view.ServerRole { // etcd's HTTP gateway and etcdctl are clients with the server's
		inUse = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
	for _, usage := range inUse {
		if certs.Allows(old, usage) && !certs.Allows(r.New, usage) {
			return fmt.Errorf("it may not be used for %s authentication", usageNames[usage])
		}
	}
	return nil
}
