package step

import (
	"crypto/x509"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CertSafeguards returns the rule for certificates as it can be checked before a run: on the
// certificate that an action is expected to write. The engine checks the real one at the action.
func CertSafeguards(a plan.Act, purpose plan.CertPurpose) []plan.Safeguard {
	switch a := a.(type) {
	case plan.InstallRenewedCert:
		renewal := func(v view.View) guard.CertReplacement {
			return expectedRenewal(v, guard.InstalledPair(v, a.Install), purpose)
		}
		return []plan.Safeguard{certsMatchKeys(a.Host), guard.SameCertificate(renewal)}
	case plan.Install:
		if a.File != view.ServerCert {
			return nil
		}
		issued := func(v view.View) guard.CertReplacement {
			return expectedIssue(v, guard.InstalledPair(v, a), purpose)
		}
		return []plan.Safeguard{guard.SameCertificate(issued)}
	}
	return nil
}

func expectedRenewal(v view.View, p view.KeyPair, purpose plan.CertPurpose) guard.CertReplacement {
	r := guard.CertReplacement{Pair: p, Purpose: purpose}
	switch supplied, unfit := SuppliedCert(p, v); {
	case supplied != nil && unfit == nil:
		r.New, r.IsSupplied = certs.Leaf(supplied), true
	case canSign(v) && certs.Leaf(p.CertOnHost(v)) != nil:
		r.New, r.IsTemplate = RenewalTemplate(p, v), true
	}
	return r
}

func expectedIssue(v view.View, p view.KeyPair, purpose plan.CertPurpose) guard.CertReplacement {
	r := guard.CertReplacement{Pair: p, Purpose: purpose}
	switch {
	case guard.PairIsIssued(p, v) == nil:
		r.New = certs.Leaf(p.StoredCert(v))
	case canSign(v):
		r.New, r.IsTemplate = plan.CertTemplate(p, v), true
	}
	return r
}

func canSign(v view.View) bool { return !v.Admin.External && v.Admin.Signer != nil }

// WasSupplied reports whether a renewal has taken a certificate from the user.
func WasSupplied(v view.View, p view.KeyPair, cert *x509.Certificate) bool {
	last := v.Admin.RecordedCerts.Renewed[p.FileName(v)]
	return last.Replaces != "" && cert.Equal(certs.Leaf(last.Cert))
}
