package plan

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A CertPurpose says which change of a certificate's issuer a command is for.
type CertPurpose int

// The purposes.
const (
	KeepsCerts    CertPurpose = iota // none
	RenewsCerts                      // to that of a certificate which the user has supplied
	SwitchesCA                       // that, and from the old CA of a rotation to the new one
	RestoresCerts                    // back to what a failed change has replaced
)

// IsManagedCert reports whether a file on a host is a certificate that etcdrill issues.
func IsManagedCert(v view.View, h, file string) bool {
	return slices.ContainsFunc(v.ManagedPairs(h), func(p view.KeyPair) bool { return p.Cert == file })
}

// PreviousCert returns the certificate whose identity a new one has to keep, or nil.
func PreviousCert(p view.KeyPair, v view.View) *x509.Certificate {
	cert := p.CertOnHost(v)
	if v.IsForOldAddress(p.Host, cert) { // another member may have that address now
		return certs.Leaf(cert)
	}
	if !v.HasOwnTLSFiles(p.Host) || !p.MatchesHost(v, cert) &&
		(p.MatchesHost(v, p.StoredCert(v)) || slices.ContainsFunc(p.Siblings(v), func(o view.KeyPair) bool { return o.MatchesHost(v, cert) })) {
		return nil // it is another member's
	}
	return certs.Leaf(cert)
}

// CertTemplate returns the subject, names and usages of a new certificate.
func CertTemplate(p view.KeyPair, v view.View) *x509.Certificate {
	var siblings []certs.Sibling
	for _, o := range p.Siblings(v) {
		siblings = append(siblings, certs.Sibling{Owner: v.CertOwner(o.Host), Cert: certs.Leaf(o.CertOnHost(v))})
	}
	t, owner := PreviousCert(p, v), v.CertOwner(p.Host)
	switch {
	case t != nil:
	case p.MatchesHost(v, p.StoredCert(v)):
		t = certs.Leaf(p.StoredCert(v))
	case len(siblings) > 0:
		t = certs.Following(siblings, owner)
	default:
		t = certs.Default(owner.Member, owner.PeerAddress)
	}
	addresses, usages := p.RequiredNamesAndUsages(v)
	return certs.Completed(t, append(addresses, view.SharedCertNames(p, v)...), usages)
}

// ByHand implements Act.
func (a IssueCert) ByHand(v view.View) (lines []string) {
	for _, p := range v.ManagedPairs(a.Host) {
		t := CertTemplate(p, v)
		var names []string
		for _, ip := range t.IPAddresses {
			names = append(names, "IP:"+ip.String())
		}
		for _, name := range t.DNSNames {
			names = append(names, "DNS:"+name)
		}
		subject := ""
		for _, attribute := range slices.Concat(t.Subject.ToRDNSequence()...) {
			kind, _, _ := strings.Cut(pkix.RDNSequence{{attribute}}.String(), "=")
			subject += "/" + kind + "=" + strings.ReplaceAll(fmt.Sprint(attribute.Value), "/", `\/`)
		}
		lines = append(lines, shell.Sprintf("openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj %s -addext subjectAltName=%s -keyout files/pki/etcd/%[3]s.key -out files/pki/csr/%[3]s.csr",
			subject, strings.Join(names, ","), p.FileName(v)), signCommand(v, "files/pki/csr/"+p.FileName(v)+".csr", p.FileName(v)))
	}
	return lines
}

// Effects implements Act.
func (IssueCert) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (a IssueCert) traits() ActionTraits {
	return ActionTraits{Kind: ActIssueCert, Host: a.Host, OnAdminHost: true, FilesOnly: true}
}

// RenewCert issues new certificates for the existing keys of the member on a host.
type RenewCert struct{ Host string }

func (a RenewCert) String() string { return "issue a new certificate for " + a.Host }

// ByHand implements Act.
func (a RenewCert) ByHand(v view.View) (lines []string) {
	for _, p := range v.ManagedPairs(a.Host) {
		request := CommandOnHost(v, a.Host, shell.Sprintf("openssl x509 -x509toreq -copy_extensions copy -in %s -signkey %s", p.Cert, p.Key))
		lines = append(lines, request+" > member.csr", signCommand(v, "member.csr", p.FileName(v)))
	}
	return lines
}

// Effects implements Act.
func (RenewCert) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (a RenewCert) traits() ActionTraits {
	return ActionTraits{Kind: ActIssueCert, Host: a.Host, FilesOnly: true}
}

// InstallRenewedCert writes a renewed certificate to its host.
type InstallRenewedCert struct{ Install }

// MakeCA creates the CA of a new cluster.
type MakeCA struct{}

// IssueCert issues the certificates that the member on a host lacks.
type IssueCert struct{ Host string }

func (a MakeCA) String() string { return "create the CA" }

// ByHand implements Act.
func (a MakeCA) ByHand(view.View) []string {
	return []string{"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=pigsty-ca -addext keyUsage=critical,keyCertSign,cRLSign -keyout files/pki/ca/ca.key -out files/pki/ca/ca.crt"}
}

// Effects implements Act.
func (MakeCA) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (MakeCA) traits() ActionTraits {
	return ActionTraits{Kind: ActMakeCA, FilesOnly: true}
}

func (a IssueCert) String() string { return "issue the certificate of " + a.Host }

// signCommand returns the manual command that signs a member's certificate request. Without
// -days, openssl issues a certificate for 30 days.
func signCommand(v view.View, request, member string) string {
	days := cmp.Or(v.Wanted.CertValidity, pki.DefaultValidity) / (24 * time.Hour)
	keys := v.Admin.PKIDir
	keys.Root = "files/pki"
	return shell.Sprintf("openssl x509 -req -copy_extensions copy -days %d -CA %s -CAkey %s -in %s -out files/pki/etcd/%s.crt",
		max(days, 1), keys.CACertPath(), keys.CAKeyPath(), request, member)
}
