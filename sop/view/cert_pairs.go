package view

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A certRole is the prefix of the settings that name a certificate and its key. Most members
// have only the server's pair, and use it in every role.
type certRole string

// The roles in which a member uses a certificate.
const (
	ServerRole     certRole = ""
	PeerRole       certRole = "peer-"
	clientRole     certRole = "client-"
	PeerClientRole certRole = "peer-client-"
)

func (r certRole) SettingNames() (cert, key string) {
	return string(r) + "cert-file", string(r) + "key-file"
}

// SeparateRoles are the roles that may have a pair of their own.
var SeparateRoles = []certRole{PeerRole, clientRole, PeerClientRole}

// A KeyPair is the location of a member's certificate and its private key.
type KeyPair struct {
	Host      string
	Role      certRole
	Cert, Key string
}

// ConfiguredPairs returns the distinct pairs in a member's settings, the server's first.
func ConfiguredPairs(v View, h string) []KeyPair {
	in := InstallationOn(v, h)
	if !in.TLS {
		return nil
	}
	values := in.Next.Values
	if r := v.Admin.Restoring; r != nil && !r.Done && r.Settings[h] != nil { // the configuration may be set aside
		values = r.Settings[h]
	} else if v.IsRebuilt(h) {
		values = v.DiscoveryOn(h).Values
	}
	pairs := []KeyPair{{h, ServerRole, in.Cert, in.Key}}
	for _, role := range SeparateRoles {
		cert, key := role.SettingNames()
		p := KeyPair{h, role, values[cert], values[key]}
		if path.IsAbs(p.Cert) && path.IsAbs(p.Key) && !slices.ContainsFunc(pairs, func(o KeyPair) bool { return o.Cert == p.Cert }) {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

// PlannedPairs returns the pairs of the member on a host. A member that is not configured yet
// gets those that its siblings have from the cluster's CA.
func PlannedPairs(v View, h string) []KeyPair {
	pairs := ConfiguredPairs(v, h)
	if len(pairs) == 1 && (!v.HasOwnTLSFiles(h) || InstallationOn(v, h).Next.Values["cert-file"] == "") {
		for _, sibling := range certSiblings(v, h) {
			own := func(file string) string {
				return append(v.CertOwner(sibling).Translate(file, v.CertOwner(h)), file)[0]
			}
			for _, p := range ConfiguredPairs(v, sibling) {
				if !slices.ContainsFunc(pairs, func(o KeyPair) bool { return o.Role == p.Role }) && pki.SignedBy(p.CertOnHost(v), v.Admin.CACert) {
					pairs = append(pairs, KeyPair{h, p.Role, own(p.Cert), own(p.Key)})
				}
			}
		}
	}
	return pairs
}

// ManagedPairs returns the pairs that etcdrill issues for a host. It omits separate pairs from
// another CA.
func (v View) ManagedPairs(h string) []KeyPair {
	return slices.DeleteFunc(PlannedPairs(v, h), func(p KeyPair) bool {
		return p.Role != ServerRole && !slices.ContainsFunc(append(p.Siblings(v), p), func(o KeyPair) bool { return pki.SignedBy(o.CertOnHost(v), v.Admin.CACert) })
	})
}

// HasOwnTLSFiles reports whether the TLS files on a host are those of its member, and not
// what an earlier member has left there.
func (v View) HasOwnTLSFiles(h string) bool {
	m, _ := v.At(h)
	return m.Started() || v.Recovering || v.IsRebuilt(h)
}

// IsRebuilt reports whether the run creates a cluster, and a host has the files of a former member.
func (v View) IsRebuilt(h string) bool { return v.CreatesCluster && v.HasFormerMember(h) }

// certSiblings returns the hosts whose TLS files are the model for those of h.
func certSiblings(v View, h string) (hosts []string) {
	for _, other := range v.Wanted.Hosts {
		if other.Name != h && v.HasOwnTLSFiles(other.Name) {
			hosts = append(hosts, other.Name)
		}
	}
	return hosts
}

// CertOwner returns the names and addresses that identify the member on a host in a certificate.
func (v View) CertOwner(h string) certs.Owner {
	return certs.Owner{Member: v.MemberName(h), Hostname: v.HostOrZero(h).Facts.System.Hostname, InventoryName: h,
		PeerAddress: HostOfURL(v.PeerURL(h)), ClientAddress: HostOfURL(v.ClientURL(h))}
}

// Siblings returns the other members' pairs for the same role, if they name their hosts.
func (p KeyPair) Siblings(v View) (all []KeyPair) {
	for _, h := range certSiblings(v, p.Host) {
		for _, o := range ConfiguredPairs(v, h) {
			if o.Role == p.Role && o.MatchesHost(v, o.CertOnHost(v)) {
				all = append(all, o)
			}
		}
	}
	return all
}

// FileName returns the name of the pair's files in files/pki/etcd.
func (p KeyPair) FileName(v View) string {
	return strings.TrimSuffix(v.MemberName(p.Host)+"-"+string(p.Role), "-")
}

// CertOnHost returns the content of the certificate file.
func (p KeyPair) CertOnHost(v View) []byte { return v.HostOrZero(p.Host).Facts.Files[p.Cert].Content }

// StoredCert returns the certificate in files/pki, if its key is there too.
func (p KeyPair) StoredCert(v View) []byte { return v.Admin.Issued[p.FileName(v)] }

// RequiredNamesAndUsages returns the addresses and usages that the certificate has to be valid for.
func (p KeyPair) RequiredNamesAndUsages(v View) (addresses []string, usages []x509.ExtKeyUsage) {
	if p.Role == clientRole || p.Role == PeerClientRole {
		return nil, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	pairs := PlannedPairs(v, p.Host)
	has := func(r certRole) bool { return slices.ContainsFunc(pairs, func(o KeyPair) bool { return o.Role == r }) }
	usages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if p.Role == ServerRole {
		addresses = append(addresses, HostOfURL(v.ClientURL(p.Host)))
	}
	if p.Role == PeerRole || !has(PeerRole) {
		addresses = append(addresses, HostOfURL(v.PeerURL(p.Host)))
		if !has(PeerClientRole) {
			usages = append(usages, x509.ExtKeyUsageClientAuth)
		}
	}
	return slices.Compact(addresses), usages
}

// MatchesHost reports whether a certificate was issued for the pair's host.
func (p KeyPair) MatchesHost(v View, cert []byte) bool {
	addresses, _ := p.RequiredNamesAndUsages(v)
	c := certs.Leaf(cert)
	return c != nil && (len(addresses) == 0 || slices.ContainsFunc(addresses, func(a string) bool { return c.VerifyHostname(a) == nil }))
}

// CheckCert says why a certificate cannot serve as this pair's for some more time.
func (p KeyPair) CheckCert(v View, cert, ca []byte, left time.Duration) error {
	addresses, usages := p.RequiredNamesAndUsages(v)
	return pki.CheckLeafFor(pki.Pair{CertPEM: cert}, ca, addresses, usages, v.Taken, left)
}

// CheckFiles says why etcd cannot load the pair. A key that was not read is assumed to match.
func (p KeyPair) CheckFiles(v View) error {
	facts := v.HostOrZero(p.Host).Facts
	if err := CheckReadableIn(p.Host, facts, p.Cert); err != nil {
		return err
	}
	cert := certs.Leaf(p.CertOnHost(v))
	sum, exists := facts.Sums[p.Key]
	switch key, known := PublicKeyOf(v, sum); {
	case cert == nil:
		return fmt.Errorf("%s: %w", p.Cert, ErrTLSFileMissing)
	case !exists:
		return fmt.Errorf("%s: %w", p.Key, ErrTLSFileMissing)
	case known && !certs.HasKey(cert, key), !known && sum != "" && bytes.Equal(p.CertOnHost(v), p.StoredCert(v)):
		return fmt.Errorf("%s: %w", p.Key, pki.ErrKeyMismatch)
	}
	return nil
}

// checkAccepted says why peers or clients reject the pair. It returns nil if they accept it, or if
// the files cannot be read from here.
func (p KeyPair) checkAccepted(v View) error {
	if f, asked := v.HostOrZero(p.Host).Facts.Files[p.Cert]; !asked || f.Problem != "" {
		return nil
	}
	if err := p.CheckFiles(v); err != nil || !v.IsOwnCAInUse() {
		return err
	}
	if err := p.CheckCert(v, p.CertOnHost(v), v.Admin.CACert, 0); err != nil {
		return fmt.Errorf("%s: %w", p.Cert, err)
	}
	return nil
}

// CertProblem returns the first problem of the pairs that the member on a host uses.
func CertProblem(v View, name string) (err error) {
	if v.usesTLSFile(name, v.LayoutOn(name).Cert) {
		for _, p := range v.ManagedPairs(name) {
			err = cmp.Or(err, p.checkAccepted(v))
		}
	}
	return err
}
