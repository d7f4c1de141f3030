package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// Default returns Pigsty's template for a member.
func Default(name, address string) *x509.Certificate {
	t := &x509.Certificate{
		Subject:  pkix.Name{CommonName: name, Organization: []string{"pigsty"}, OrganizationalUnit: []string{"etcd"}},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	addNames(t, "127.0.0.1", "localhost", address, name)
	return t
}

// Like returns a template with the subject, names, usages and public key of c.
func Like(c *x509.Certificate) *x509.Certificate {
	return &x509.Certificate{
		Subject: c.Subject, RawSubject: c.RawSubject, PublicKey: c.PublicKey,
		DNSNames: slices.Clone(c.DNSNames), IPAddresses: slices.Clone(c.IPAddresses), EmailAddresses: c.EmailAddresses, URIs: c.URIs,
		KeyUsage: c.KeyUsage, ExtKeyUsage: slices.Clone(c.ExtKeyUsage), UnknownExtKeyUsage: c.UnknownExtKeyUsage,
		BasicConstraintsValid: c.BasicConstraintsValid,
	}
}

// Completed is Like, with the addresses and usages added that c lacks.
func Completed(c *x509.Certificate, addresses []string, usages []x509.ExtKeyUsage) *x509.Certificate {
	t := Like(c)
	for _, a := range addresses {
		if t.VerifyHostname(a) != nil {
			addNames(t, a)
		}
	}
	for _, u := range usages {
		if !Allows(t, u) {
			t.ExtKeyUsage = append(t.ExtKeyUsage, u)
		}
	}
	return t
}

// Allows reports whether a certificate may be used for a purpose.
func Allows(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// Covers reports whether c has the subject and all names of other.
func Covers(c, other *x509.Certificate) bool {
	have := Names(c)
	return c.Subject.String() == other.Subject.String() && !slices.ContainsFunc(Names(other), func(n string) bool { return !slices.Contains(have, n) })
}

// Names returns the IP addresses and DNS names of a certificate.
func Names(c *x509.Certificate) []string {
	return append(textfmt.Strings(c.IPAddresses), c.DNSNames...)
}

func addNames(t *x509.Certificate, names ...string) {
	for _, name := range names {
		switch ip := net.ParseIP(name); {
		case ip == nil && !slices.Contains(t.DNSNames, name):
			t.DNSNames = append(t.DNSNames, name)
		case ip != nil && !slices.ContainsFunc(t.IPAddresses, ip.Equal):
			t.IPAddresses = append(t.IPAddresses, ip)
		}
	}
}
