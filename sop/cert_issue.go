package sop

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A member keeps a valid pair that is on its host. Otherwise a pair is issued in files/pki and
// then written to the host.

// certify returns the step that issues a host's certificates, if etcdrill is the issuer.
func certify(v View, h string) []Step { return issueStep(v, h, sameCA()) }

func issueStep(v View, h string, needs ...Safeguard) []Step {
	if !v.layout(h).TLS || v.Admin.External {
		return nil
	}
	return []Step{{ID: StepIssueCert, Title: "issue the certificate", Host: h, Act: IssueCert{h}, Until: issued(h), Needs: needs}}
}

// installTLS returns the steps that give a host the CA file and the pairs that it lacks.
func installTLS(v View, h string) []Step {
	if !v.layout(h).TLS {
		return nil
	}
	steps := []Step{writeTLS(h, CACert, v.layout(h).CA)}
	for _, p := range managedPairs(v, h) {
		steps = append(steps, p.write()...)
	}
	return steps
}

// repairTLS replaces the TLS files that are wrong. etcd reads its certificate and key at
// each handshake, but its CA only at its start: restart says that the CA is replaced.
func repairTLS(v View, s memberState) (steps []Step, restart bool) {
	h := s.host
	var writes []Step
	if restart = v.trustProblem(h) != nil; restart {
		writes = append(writes, writeTLS(h, CACert, v.layout(h).CA))
	}
	if v.certProblem(h) != nil || s.crash.kind == crashKey {
		steps = issueStep(v, h, namesFree(h))
		for _, p := range managedPairs(v, h) {
			writes = append(writes, p.write()...)
		}
	}
	for _, w := range writes {
		steps = append(steps, guarded(w, clusterCA(), certificatesGiven(h)))
	}
	return steps, restart
}

func (p keyPair) write() []Step {
	steps := []Step{writeTLS(p.host, ServerKey, p.key), writeTLS(p.host, ServerCert, p.cert)}
	for i, s := range steps {
		steps[i].Until = either(p.kept, All(s.Until, p.issued))
	}
	return steps
}

// kept holds when the pair on the host is valid and stays. On the host of a new member, that
// applies to a separate pair, and to one that etcdrill has no replacement for.
func (p keyPair) kept(v View) error {
	if !keepsIdentity(v, p.host) && p.role == serverRole && (!v.Admin.External || p.stored(v) != nil) {
		return fmt.Errorf("%s has no member yet", p.host)
	}
	return cmp.Or(p.filesProblem(v), p.check(v, p.onHost(v), v.Admin.CACert, 0))
}

// issued holds when files/pki has a valid pair that can replace the one on the host.
func (p keyPair) issued(v View) error {
	cert := p.stored(v)
	if cert == nil {
		return fmt.Errorf("no certificate was issued for %s", p.name(v))
	}
	if old := p.predecessor(v); old != nil && !v.Admin.External && !certs.Covers(certs.Leaf(cert), old) {
		return fmt.Errorf("the certificate of %s in files/pki lacks the subject or names of %s on %s", p.name(v), p.cert, p.host)
	}
	// A new certificate does not outlive its CA.
	return p.check(v, cert, v.Admin.CACert, min(certificatesLast, v.halfLife(), pki.NotAfter(v.Admin.Signer).Sub(v.Taken)))
}

// pairsToIssue returns a host's pairs that are valid neither on the host nor in files/pki.
func pairsToIssue(v View, h string) []keyPair {
	return slices.DeleteFunc(managedPairs(v, h), func(p keyPair) bool { return either(p.kept, p.issued)(v) == nil })
}

// issued holds when no pair has to be issued for a host.
func issued(h string) Condition {
	return func(v View) error {
		missing := pairsToIssue(v, h)
		if len(missing) == 0 {
			return nil
		}
		if err := missing[0].kept(v); isHidden(err) && keepsIdentity(v, h) {
			return err
		}
		return missing[0].issued(v)
	}
}

// peerCertificate returns the certificate that a new member will present to its peers.
func peerCertificate(v View, h string) *x509.Certificate {
	p := serverPair(v, h)
	for _, o := range managedPairs(v, h) {
		if o.role == peerRole || o.role == peerClientRole {
			p = o
		}
	}
	if p.kept(v) == nil {
		return certs.Leaf(p.onHost(v))
	}
	return p.template(v)
}

func (s *Site) issue(a IssueCert, v View) (string, error) {
	ca, err := s.PKI.Load()
	if err != nil {
		return "", err
	}
	var names []string
	for _, p := range pairsToIssue(v, a.Host) {
		if err := s.issuePair(ca, p, v); err != nil {
			return "", fmt.Errorf("issue the certificate of %s: %w", p.name(v), err)
		}
		names = append(names, p.name(v))
	}
	return strings.Join(names, ", "), nil
}

func (s *Site) issuePair(ca *pki.CA, p keyPair, v View) error {
	if p.cert == p.key {
		return fmt.Errorf("%s is both the certificate and the key; put a valid file there, or configure two files", p.cert)
	}
	t := p.template(v)
	pair, err := s.PKI.LoadPair(p.name(v))
	var key crypto.Signer
	if err == nil && p.isNamedIn(v, p.stored(v)) { // the member's key in files/pki is not replaced
		key, err = certs.ParseKey(pair.KeyPEM)
	} else if key, err = certs.NewKey(s.Random, t.PublicKey); err == nil {
		pair.KeyPEM, err = certs.EncodeKey(key)
	}
	if err != nil {
		return err
	}
	t.PublicKey = key.Public()
	if pair.CertPEM, err = ca.Sign(s.Random, s.Now(), t, v.Wanted.CertValidity); err != nil {
		return err
	}
	if pair.CSRPEM, err = certs.Request(s.Random, t, key); err != nil {
		return err
	}
	return s.PKI.SavePair(p.name(v), pair)
}

// ByHand implements Act.
func (a IssueCert) ByHand(v View) (lines []string) {
	for _, p := range managedPairs(v, a.Host) {
		t := p.template(v)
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
			subject, strings.Join(names, ","), p.name(v)), v.signByHand("files/pki/csr/"+p.name(v)+".csr", p.name(v)))
	}
	return lines
}
