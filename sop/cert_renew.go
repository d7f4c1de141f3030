package sop

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A certificate is renewed from the one on the host, which has the public key. So only the CA's
// key is needed.

// renewSteps returns the step that renews a host's certificates until fresh holds, and the
// steps that write them.
func renewSteps(v View, h string, fresh func(keyPair) Condition) (issue Step, writes []Step) {
	var all []Condition
	for _, p := range managedPairs(v, h) {
		write := writeTLS(h, ServerCert, p.cert)
		write.Act, write.Until, write.Needs = installRenewed{write.Act.(Install)}, All(fresh(p), p.hasRenewal), []Safeguard{ownKey(h)}
		all, writes = append(all, fresh(p)), append(writes, write)
	}
	return Step{ID: StepIssueCert, Title: "issue the certificate", Host: h, Act: RenewCert{h}, Until: All(all...), Needs: []Safeguard{signsHere(), ownKey(h)}}, writes
}

// renewal returns the pair's last renewal, if that can replace the certificate on the host.
// Otherwise it returns the certificate on the host, without a time.
func (p keyPair) renewal(v View) renewal {
	r, current := v.Admin.certs.Renewed[p.name(v)], certs.Leaf(p.onHost(v))
	if c := certs.Leaf(r.Cert); current == nil || !certs.HasKey(c, current.PublicKey) || !certs.Covers(c, current) || p.check(v, r.Cert, v.Admin.CACert, 0) != nil {
		return renewal{Cert: pki.First(p.onHost(v))}
	}
	return r
}

// hasRenewal holds when the host has the renewed certificate.
func (p keyPair) hasRenewal(v View) error {
	text, err := v.pem(pemFile{p.host, p.cert})
	if err == nil && !bytes.Equal(pki.First(text), p.renewal(v).Cert) {
		err = fmt.Errorf("%s on %s is not the renewed certificate", p.cert, p.host)
	}
	return err
}

// renewedSince holds when a certificate was renewed between since and now.
func renewedSince(since time.Time) func(keyPair) Condition {
	return func(p keyPair) Condition {
		return func(v View) error {
			if at := p.renewal(v).At; at.Before(since) || at.After(v.Taken) {
				return fmt.Errorf("the certificate of %s was issued before %s", p.host, since.Format(time.TimeOnly))
			}
			return nil
		}
	}
}

// renewedByNewCA holds when the new CA of a rotation has signed a certificate, and the copy in
// files/pki if there is one.
func renewedByNewCA(p keyPair) Condition {
	return All(otherSigns, func(v View) error {
		if !pki.SignedBy(p.renewal(v).Cert, v.Admin.Signer) || p.hasCopy(v) && !pki.SignedBy(p.stored(v), v.Admin.Signer) {
			return fmt.Errorf("the certificate of %s is not signed by the CA %s", p.host, caName(v.Admin.Signer))
		}
		return nil
	})
}

// hasCopy reports whether files/pki has the key that the host has.
func (p keyPair) hasCopy(v View) bool {
	current := certs.Leaf(p.onHost(v))
	return current != nil && certs.HasKey(certs.Leaf(p.stored(v)), current.PublicKey)
}

// ownKey requires that the certificates on a host are its own and match their keys.
func ownKey(name string) Safeguard {
	return Safeguard{Name: "own-key", Show: "openssl x509 -in /etc/etcd/server.crt -noout -pubkey; openssl pkey -in /etc/etcd/server.key -pubout",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			for _, p := range managedPairs(v, name) {
				if err := hiddenIn(name, facts, p.key, p.cert); err != nil {
					return err
				}
				err := p.filesProblem(v)
				if err == nil && !p.isNamedIn(v, p.onHost(v)) {
					err = fmt.Errorf("%s: %w", p.cert, pki.ErrNotValidFor)
				}
				if err != nil {
					return &Refusal{Host: name, Found: err.Error(), Needed: "the member's certificate and its key on the host", Hint: "replace them: repairMember " + name}
				}
			}
			return nil
		}}
}

// RenewCert issues new certificates for the existing keys of the member on a host.
type RenewCert struct{ Host string }

func (a RenewCert) String() string { return "issue a new certificate for " + a.Host }

// ByHand implements Act.
func (a RenewCert) ByHand(v View) (lines []string) {
	for _, p := range managedPairs(v, a.Host) {
		request := v.onHost(a.Host, shell.Sprintf("openssl x509 -x509toreq -copy_extensions copy -in %s -signkey %s", p.cert, p.key))
		lines = append(lines, request+" > member.csr", v.signByHand("member.csr", p.name(v)))
	}
	return lines
}

func (s *Site) renewCert(a RenewCert, v View) (string, error) {
	ca, err := s.PKI.Load()
	if err != nil {
		return "", err
	}
	var done []string
	renewed := map[string]renewal{}
	for _, p := range managedPairs(v, a.Host) {
		if err := p.filesProblem(v); err != nil {
			return "", err
		}
		name := p.name(v)
		addresses, usages := p.purpose(v)
		cert, err := ca.Sign(s.Random, s.Now(), certs.Completed(certs.Leaf(p.onHost(v)), addresses, usages), v.Wanted.CertValidity)
		if err != nil {
			return "", fmt.Errorf("renew the certificate of %s: %w", name, err)
		}
		if pair, err := s.PKI.LoadPair(name); err == nil && p.hasCopy(v) { // Pigsty installs this copy
			pair.CertPEM = cert
			if err := s.PKI.SavePair(name, pair); err != nil {
				return "", err
			}
		}
		renewed[name] = renewal{cert, s.Now()}
		done = append(done, fmt.Sprintf("%s, until %s", name, pki.NotAfter(cert).Format(time.DateOnly)))
	}
	return strings.Join(done, "; "), s.updateCertRecord(func(r *certRecord) { r.Renewed = kept(r.Renewed, renewed) })
}

// installRenewed writes a renewed certificate to its host.
type installRenewed struct{ Install }

func (a installRenewed) file(v View) (host.WriteFile, error) {
	p := pairOf(v, a.Install)
	r := p.renewal(v)
	if r.At.IsZero() {
		return host.WriteFile{}, fmt.Errorf("%s on %s was replaced during the renewal; run the same command again", p.cert, p.host)
	}
	return host.WriteFile{Path: p.cert, Content: certs.ReplaceLeaf(p.onHost(v), r.Cert)}, nil
}
