package pki

import (
	"bytes"
	"crypto/x509"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// A chainQuery has all that decides whether a certificate is trusted. The certificates are in DER.
type chainQuery struct {
	presented   string // the leaf, then its issuing CAs
	authorities string
	usage       x509.ExtKeyUsage
}

func joinDER(all ...*x509.Certificate) (der string) {
	for _, c := range all {
		der += string(c.Raw)
	}
	return der
}

var chainsOf = memo.Of(verifyChains)

// verifyChains takes its time from the certificates, so its result does not depend on a clock.
func verifyChains(q chainQuery) ([][]*x509.Certificate, error) {
	presented, err := x509.ParseCertificates([]byte(q.presented))
	if err != nil {
		return nil, err
	}
	authorities, err := x509.ParseCertificates([]byte(q.authorities))
	if err != nil {
		return nil, err
	}
	leaf, between := presented[0], presented[1:]
	roots, intermediates := x509.NewCertPool(), x509.NewCertPool()
	latest := leaf.NotBefore
	for _, c := range authorities {
		roots.AddCert(c)
	}
	for _, c := range slices.Concat(authorities, between) {
		if c.NotBefore.After(latest) && c.NotBefore.Before(leaf.NotAfter) {
			latest = c.NotBefore
		}
	}
	for _, c := range between {
		intermediates.AddCert(c)
	}
	return leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: latest, KeyUsages: []x509.ExtKeyUsage{q.usage},
	})
}

// SignedBy reports whether one of the authorities signed a certificate, directly or through
// the intermediates that follow it in certPEM. Validity periods and names are ignored.
func SignedBy(certPEM, authorities []byte) bool {
	isSigned, _ := signatureOf(signatureQuery{string(certPEM), string(authorities)}) // it has no error
	return isSigned
}

type signatureQuery struct{ certPEM, authorities string }

var signatureOf = memo.Of(func(q signatureQuery) (bool, error) {
	return isSignedBy([]byte(q.certPEM), []byte(q.authorities)), nil
})

func isSignedBy(certPEM, authorities []byte) bool {
	certs, err := parseCerts(certPEM)
	if err != nil {
		return false
	}
	cas, err := parseCerts(authorities)
	if err != nil {
		return false
	}
	for i, at := range certs {
		if i > 0 && certs[i-1].CheckSignatureFrom(at) != nil {
			return false
		}
		if slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return vouches(ca, at) }) {
			return true
		}
	}
	return false
}

// vouches reports whether other programs would find ca as the issuer of c. They look up the
// issuer by name and, if both certificates have one, by key identifier. A valid signature
// alone is not enough, for example if the CA was created again with the same key.
func vouches(ca, c *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, ca.RawSubject) &&
		(len(c.AuthorityKeyId) == 0 || len(ca.SubjectKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, ca.SubjectKeyId)) &&
		c.CheckSignatureFrom(ca) == nil
}
