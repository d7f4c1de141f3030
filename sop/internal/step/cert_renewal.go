package step

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A certificate is renewed from the one on the host, which has the public key. So only the CA's
// key is needed.

// RenewCerts returns the step that renews a host's certificates until fresh holds, and the
// steps that write them.
func RenewCerts(v view.View, h string, fresh func(view.KeyPair) plan.Condition) (issue plan.Step, writes []plan.Step) {
	var all []plan.Condition
	for _, p := range v.ManagedPairs(h) {
		write := writeTLSFile(h, view.ServerCert, p.Cert)
		write.Act = plan.InstallRenewedCert{Install: write.Act.(plan.Install)}
		write.Until = plan.All(fresh(p), func(v view.View) error { return renewalInstalled(p, v) })
		all, writes = append(all, fresh(p)), append(writes, write)
	}
	return plan.Step{
		ID:    plan.StepIssueCert,
		Title: "issue the certificate",
		Host:  h,
		Act:   plan.RenewCert{Host: h},
		Until: plan.All(all...),
		Needs: []plan.Safeguard{CanSignUnlessSupplied(h)},
	}, writes
}

// RenewalTemplate returns the certificate on a host, with the names and usages added that it has to have.
func RenewalTemplate(p view.KeyPair, v view.View) *x509.Certificate {
	addresses, usages := p.RequiredNamesAndUsages(v)
	return certs.Completed(certs.Leaf(p.CertOnHost(v)), append(addresses, view.SharedCertNames(p, v)...), usages)
}

// LastRenewal returns the pair's last renewal, if that can replace the certificate on the host.
// Otherwise it returns the certificate on the host, without a time.
func LastRenewal(p view.KeyPair, v view.View) view.RenewedCert {
	r, current := v.Admin.RecordedCerts.Renewed[p.FileName(v)], certs.Leaf(p.CertOnHost(v))
	renewed := certs.Leaf(r.Cert)
	fingerprint, _ := pki.Fingerprint(p.CertOnHost(v)) // current is nil after an error
	canReplace := current != nil && certs.HasKey(renewed, current.PublicKey) &&
		(certs.Covers(renewed, current) || r.Replaces == fingerprint)
	if !canReplace || p.CheckCert(v, r.Cert, v.Admin.CACert, 0) != nil {
		return view.RenewedCert{Cert: pki.First(p.CertOnHost(v))}
	}
	return r
}

// renewalInstalled holds when the host has the renewed certificate.
func renewalInstalled(p view.KeyPair, v view.View) error {
	text, err := PEMContent(v, plan.PEMFile{Host: p.Host, Path: p.Cert})
	if err == nil && !bytes.Equal(pki.First(text), pki.First(LastRenewal(p, v).Cert)) {
		err = fmt.Errorf("%s on %s is not the renewed certificate", p.Cert, p.Host)
	}
	return err
}

// RenewedSince holds when a certificate was renewed between since and now.
func RenewedSince(since time.Time) func(view.KeyPair) plan.Condition {
	return func(p view.KeyPair) plan.Condition {
		return func(v view.View) error {
			if at := LastRenewal(p, v).At; at.Before(since) || at.After(v.Taken) {
				return fmt.Errorf("the certificate of %s was issued before %s", p.Host, since.Format(time.TimeOnly))
			}
			return nil
		}
	}
}

// RenewedByNewCA holds when the new CA of a rotation has signed a certificate, and the copy in
// files/pki if there is one.
func RenewedByNewCA(p view.KeyPair) plan.Condition {
	return plan.All(NewCASigns, func(v view.View) error {
		hasOldStoredCert := KeyIsInPKI(p, v) && !pki.SignedBy(p.StoredCert(v), v.Admin.Signer)
		if !pki.SignedBy(LastRenewal(p, v).Cert, v.Admin.Signer) || hasOldStoredCert {
			return fmt.Errorf("the certificate of %s is not signed by the CA %s", p.Host, CAName(v.Admin.Signer))
		}
		return nil
	})
}

// KeyIsInPKI reports whether files/pki has the key that the host has.
func KeyIsInPKI(p view.KeyPair, v view.View) bool {
	current := certs.Leaf(p.CertOnHost(v))
	return current != nil && certs.HasKey(certs.Leaf(p.StoredCert(v)), current.PublicKey)
}

// certsMatchKeys requires that the certificates on a host are its own and match their keys.
func certsMatchKeys(name string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.OwnKey,
		Show: show.OnHost("openssl x509 -in %s -noout -pubkey; openssl pkey -in %s -pubout", show.Cert(), show.Key()),
		Holds: guard.OnHost(name, func(v view.View, facts host.Facts) error {
			for _, p := range v.ManagedPairs(name) {
				if err := view.CheckReadableIn(name, facts, p.Key, p.Cert); err != nil {
					return err
				}
				err := p.CheckFiles(v)
				if err == nil && !p.MatchesHost(v, p.CertOnHost(v)) {
					err = fmt.Errorf("%s: %w", p.Cert, pki.ErrNotValidFor)
				}
				if err != nil {
					return &plan.Refusal{
						Host:   name,
						Found:  err.Error(),
						Needed: "the member's certificate and its key on the host",
						Hint:   advice.Say("replace them: %s", advice.RepairMember(name)),
					}
				}
			}
			return nil
		}),
	}
}

// NewCASigns holds when the new CA is the signing CA.
func NewCASigns(v view.View) error {
	if r := v.Admin.Rotation; r.Next != nil || r.Old == nil {
		return fmt.Errorf("the new CA is not the signing CA yet")
	}
	return nil
}
