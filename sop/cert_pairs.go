package sop

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A certRole is the prefix of the settings that name a certificate and its key. Most members
// have only the server's pair, and use it in every role.
type certRole string

const (
	serverRole     certRole = ""
	peerRole       certRole = "peer-"
	clientRole     certRole = "client-"
	peerClientRole certRole = "peer-client-"
)

func (r certRole) settings() (cert, key string) {
	return string(r) + "cert-file", string(r) + "key-file"
}

// separateRoles are the roles that may have a pair of their own.
var separateRoles = []certRole{peerRole, clientRole, peerClientRole}

// A keyPair is the location of a member's certificate and its private key.
type keyPair struct {
	host      string
	role      certRole
	cert, key string
}

func serverPair(v View, h string) keyPair {
	l := v.layout(h)
	return keyPair{h, serverRole, l.Cert, l.Key}
}

// configuredPairs returns the distinct pairs in a member's settings, the server's first.
func configuredPairs(v View, h string) []keyPair {
	in := v.installation(h)
	if !in.TLS {
		return nil
	}
	values := in.Next.Values
	if r := v.Admin.Restoring; r != nil && !r.Done && r.Settings[h] != nil { // the configuration may be set aside
		values = r.Settings[h]
	}
	pairs := []keyPair{{h, serverRole, in.Cert, in.Key}}
	for _, role := range separateRoles {
		cert, key := role.settings()
		p := keyPair{h, role, values[cert], values[key]}
		if path.IsAbs(p.cert) && path.IsAbs(p.key) && !slices.ContainsFunc(pairs, func(o keyPair) bool { return o.cert == p.cert }) {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

// plannedPairs returns the pairs of the member on a host. A member that is not configured yet
// gets those that its siblings have from the cluster's CA.
func plannedPairs(v View, h string) []keyPair {
	pairs := configuredPairs(v, h)
	if len(pairs) == 1 && (!keepsIdentity(v, h) || v.installation(h).Next.Values["cert-file"] == "") {
		for _, sibling := range certSiblings(v, h) {
			own := func(file string) string {
				return append(certOwner(v, sibling).Translate(file, certOwner(v, h)), file)[0]
			}
			for _, p := range configuredPairs(v, sibling) {
				if !slices.ContainsFunc(pairs, func(o keyPair) bool { return o.role == p.role }) && pki.SignedBy(p.onHost(v), v.Admin.CACert) {
					pairs = append(pairs, keyPair{h, p.role, own(p.cert), own(p.key)})
				}
			}
		}
	}
	return pairs
}

// managedPairs returns the pairs that etcdrill issues for a host. It omits separate pairs from
// another CA.
func managedPairs(v View, h string) []keyPair {
	return slices.DeleteFunc(plannedPairs(v, h), func(p keyPair) bool {
		return p.role != serverRole && !slices.ContainsFunc(append(p.siblings(v), p), func(o keyPair) bool { return pki.SignedBy(o.onHost(v), v.Admin.CACert) })
	})
}

func isManagedCert(v View, h, file string) bool {
	return slices.ContainsFunc(managedPairs(v, h), func(p keyPair) bool { return p.cert == file })
}

// separatePairSettings returns the settings for a host's separate pairs: those that etcdrill
// issues, and those in model that the host has already. Another member's key is never copied.
func separatePairSettings(v View, h string, model map[string]string) map[string]string {
	values, sums := map[string]string{}, v.hostView(h).Facts.Sums
	for _, role := range separateRoles {
		if cert, key := role.settings(); model[cert] != v.layout(h).Cert && sums[model[cert]] != "" && sums[model[key]] != "" {
			values[cert], values[key] = model[cert], model[key]
		}
	}
	for _, p := range managedPairs(v, h) {
		if cert, key := p.role.settings(); p.role != serverRole {
			values[cert], values[key] = p.cert, p.key
		}
	}
	return values
}

// pairOf returns the pair that an Install writes a file of.
func pairOf(v View, a Install) keyPair {
	for _, p := range managedPairs(v, a.Host) {
		if a.path() == p.cert || a.path() == p.key {
			return p
		}
	}
	return serverPair(v, a.Host)
}

// keepsIdentity reports whether the TLS files on a host are those of its member, and not
// what an earlier member has left there.
func keepsIdentity(v View, h string) bool {
	m, _ := v.At(h)
	return m.Started() || v.recovering
}

// certSiblings returns the hosts whose TLS files are the model for those of h.
func certSiblings(v View, h string) (hosts []string) {
	for _, other := range v.Wanted.Hosts {
		if other.Name != h && keepsIdentity(v, other.Name) {
			hosts = append(hosts, other.Name)
		}
	}
	return hosts
}

func certOwner(v View, h string) certs.Owner {
	return certs.Owner{Member: v.MemberName(h), Hostname: v.hostView(h).Facts.System.Hostname, InventoryName: h,
		PeerAddress: hostPart(v.PeerURL(h)), ClientAddress: hostPart(v.ClientURL(h))}
}

// siblings returns the other members' pairs for the same role, if they name their hosts.
func (p keyPair) siblings(v View) (all []keyPair) {
	for _, h := range certSiblings(v, p.host) {
		for _, o := range configuredPairs(v, h) {
			if o.role == p.role && o.isNamedIn(v, o.onHost(v)) {
				all = append(all, o)
			}
		}
	}
	return all
}

// name returns the name of the pair's files in files/pki/etcd.
func (p keyPair) name(v View) string {
	return strings.TrimSuffix(v.MemberName(p.host)+"-"+string(p.role), "-")
}

// onHost returns the content of the certificate file.
func (p keyPair) onHost(v View) []byte { return v.hostView(p.host).Facts.Files[p.cert].Content }

// stored returns the certificate in files/pki, if its key is there too.
func (p keyPair) stored(v View) []byte { return v.Admin.Issued[p.name(v)] }

// purpose returns the addresses and usages that the certificate has to be valid for.
func (p keyPair) purpose(v View) (addresses []string, usages []x509.ExtKeyUsage) {
	if p.role == clientRole || p.role == peerClientRole {
		return nil, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	pairs := plannedPairs(v, p.host)
	has := func(r certRole) bool { return slices.ContainsFunc(pairs, func(o keyPair) bool { return o.role == r }) }
	usages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if p.role == serverRole {
		addresses = append(addresses, hostPart(v.ClientURL(p.host)))
	}
	if p.role == peerRole || !has(peerRole) {
		addresses = append(addresses, hostPart(v.PeerURL(p.host)))
		if !has(peerClientRole) {
			usages = append(usages, x509.ExtKeyUsageClientAuth)
		}
	}
	return slices.Compact(addresses), usages
}

// isNamedIn reports whether a certificate was issued for the pair's host.
func (p keyPair) isNamedIn(v View, cert []byte) bool {
	addresses, _ := p.purpose(v)
	c := certs.Leaf(cert)
	return c != nil && (len(addresses) == 0 || slices.ContainsFunc(addresses, func(a string) bool { return c.VerifyHostname(a) == nil }))
}

// check says why a certificate cannot serve as this pair's for some more time.
func (p keyPair) check(v View, cert, ca []byte, left time.Duration) error {
	addresses, usages := p.purpose(v)
	return pki.CheckLeafFor(pki.Pair{CertPEM: cert}, ca, addresses, usages, v.Taken, left)
}

// predecessor returns the certificate whose identity a new one has to keep, or nil.
func (p keyPair) predecessor(v View) *x509.Certificate {
	cert := p.onHost(v)
	if !keepsIdentity(v, p.host) || !p.isNamedIn(v, cert) &&
		(p.isNamedIn(v, p.stored(v)) || slices.ContainsFunc(p.siblings(v), func(o keyPair) bool { return o.isNamedIn(v, cert) })) {
		return nil // it is another member's
	}
	return certs.Leaf(cert)
}

// template returns the subject, names and usages of a new certificate.
func (p keyPair) template(v View) *x509.Certificate {
	var siblings []certs.Sibling
	for _, o := range p.siblings(v) {
		siblings = append(siblings, certs.Sibling{Owner: certOwner(v, o.host), Cert: certs.Leaf(o.onHost(v))})
	}
	t, owner := p.predecessor(v), certOwner(v, p.host)
	switch {
	case t != nil:
	case p.isNamedIn(v, p.stored(v)):
		t = certs.Leaf(p.stored(v))
	case len(siblings) > 0:
		t = certs.Following(siblings, owner)
	default:
		t = certs.Default(owner.Member, owner.PeerAddress)
	}
	addresses, usages := p.purpose(v)
	return certs.Completed(t, addresses, usages)
}

// filesProblem says why etcd cannot load the pair. A key that was not read is assumed to match.
func (p keyPair) filesProblem(v View) error {
	facts := v.hostView(p.host).Facts
	if err := hiddenIn(p.host, facts, p.cert); err != nil {
		return err
	}
	cert := certs.Leaf(p.onHost(v))
	sum, exists := facts.Sums[p.key]
	switch key, known := publicKeyOf(v, sum); {
	case cert == nil:
		return fmt.Errorf("%s: %w", p.cert, errTLSFileMissing)
	case !exists:
		return fmt.Errorf("%s: %w", p.key, errTLSFileMissing)
	case known && !certs.HasKey(cert, key), !known && sum != "" && bytes.Equal(p.onHost(v), p.stored(v)):
		return fmt.Errorf("%s: %w", p.key, pki.ErrKeyMismatch)
	}
	return nil
}

// problem says why peers or clients reject the pair. It returns nil if they accept it, or if
// the files cannot be read from here.
func (p keyPair) problem(v View) error {
	if f, asked := v.hostView(p.host).Facts.Files[p.cert]; !asked || f.Problem != "" {
		return nil
	}
	if err := p.filesProblem(v); err != nil || !v.ownCAInUse() {
		return err
	}
	if err := p.check(v, p.onHost(v), v.Admin.CACert, 0); err != nil {
		return fmt.Errorf("%s: %w", p.cert, err)
	}
	return nil
}

// certProblem returns the first problem of the pairs that the member on a host uses.
func (v View) certProblem(name string) (err error) {
	if v.usesTLSFile(name, v.layout(name).Cert) {
		for _, p := range managedPairs(v, name) {
			err = cmp.Or(err, p.problem(v))
		}
	}
	return err
}
