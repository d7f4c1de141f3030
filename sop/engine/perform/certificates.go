package perform

import (
	"crypto"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func issueCerts(s *observe.Observer, a plan.IssueCert, v view.View) error {
	ca, err := v.Admin.PKIDir.Load()
	if err != nil {
		return err
	}
	for _, p := range guard.PairsToIssue(v, a.Host) {
		if err := issuePair(s, ca, p, v); err != nil {
			return fmt.Errorf("issue the certificate of %s: %w", p.FileName(v), err)
		}
	}
	return nil
}

func issuePair(s *observe.Observer, ca *pki.CA, p view.KeyPair, v view.View) error {
	if p.Cert == p.Key {
		return fmt.Errorf("%s is both the certificate and the key; put a valid file there, or configure two files",
			p.Cert)
	}
	t := plan.CertTemplate(p, v)
	pair, err := v.Admin.PKIDir.LoadPair(p.FileName(v))
	var key crypto.Signer
	if err == nil && p.MatchesHost(v, p.StoredCert(v)) { // the member's key in files/pki is not replaced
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
	return v.Admin.PKIDir.SavePair(p.FileName(v), pair)
}

func renewCert(s *observe.Observer, a plan.RenewCert, v view.View) (string, error) {
	var done []string
	renewed := map[string]view.RenewedCert{}
	for _, p := range v.ManagedPairs(a.Host) {
		if err := p.CheckFiles(v); err != nil {
			return "", err
		}
		name := p.FileName(v)
		r, err := renewPair(s, p, v)
		if err != nil {
			return "", fmt.Errorf("renew the certificate of %s: %w", name, err)
		}
		renewed[name] = r
		done = append(done, fmt.Sprintf("%s, until %s", name, pki.NotAfter(r.Cert).Format(time.DateOnly)))
	}
	return strings.Join(done, "; "), s.StateDir().UpdateCertRecord(func(r *view.CertRecord) { r.Renewed = view.MergeFacts(r.Renewed, renewed) })
}

// renewPair takes the certificate that the user has supplied, or issues one.
func renewPair(s *observe.Observer, p view.KeyPair, v view.View) (view.RenewedCert, error) {
	supplied, unfit := step.SuppliedCert(p, v)
	if supplied != nil && unfit == nil {
		replaced, err := pki.Fingerprint(p.CertOnHost(v))
		return view.RenewedCert{Cert: supplied, At: s.Now(), Replaces: replaced}, err
	}
	ca, err := v.Admin.PKIDir.Load()
	if err != nil {
		return view.RenewedCert{}, err
	}
	t := step.RenewalTemplate(p, v)
	if supplied != nil && step.KeyIsInPKI(p, v) && pki.SignedBy(supplied, v.Admin.CACert) { // as by the old CA of a rotation
		t = certs.Completed(t, certs.Leaf(supplied).DNSNames, nil)
	}
	cert, err := ca.Sign(s.Random, s.Now(), t, v.Wanted.CertValidity)
	if err != nil {
		return view.RenewedCert{}, err
	}
	cert = certs.Chain(cert, t.PublicKey, ca.CertPEM)
	name := p.FileName(v)
	if pair, missing := v.Admin.PKIDir.LoadPair(name); missing == nil && step.KeyIsInPKI(p, v) { // Pigsty installs this copy
		if step.IsOnlyCopy(p, v) {
			err = atomicfile.Write(v.Admin.PKIDir.CertPath(name)+".supplied-"+plan.Stamp(s.Now()), pair.CertPEM, 0o644)
		}
		if pair.CertPEM = cert; err == nil {
			err = v.Admin.PKIDir.SavePair(name, pair)
		}
	}
	return view.RenewedCert{Cert: cert, At: s.Now()}, err
}

func changeCA(s *observe.Observer, a plan.ChangeCA) (string, error) {
	keys := pki.DirAt(s.PKI)
	switch a.Do {
	case plan.MakeNext:
		ca, err := pki.NewCANamed(s.Random, s.Now(), pki.CAName+"-"+plan.Stamp(s.Now()))
		if err != nil {
			return "", err
		}
		return ca.String(), keys.SaveNext(ca)
	case plan.RenewCAVerb:
		return "", keys.RenewCA(s.Random, s.Now(), a.Stamp)
	case plan.TrustNext:
		return "", keys.TrustNext()
	case plan.SignWithNext:
		return "", keys.SignWithNext()
	case plan.TrustOldNoMore:
		return "", keys.TrustOldNoMore()
	case plan.TrustNextNoMore:
		return "", keys.TrustNextNoMore()
	case plan.PutOldAside:
		return keys.RetireOld(a.Stamp)
	case plan.PutNextAside:
		return keys.RetireNext(a.Stamp)
	}
	return "", fmt.Errorf("unknown CA change %q", a.Do)
}
