package layout

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A Credential is a certificate and its key. Keys are RSA, unlike those that etcdrill makes.
type Credential struct {
	CertPEM, KeyPEM []byte

	cert *x509.Certificate
	key  *rsa.PrivateKey
}

// NewCA returns a CA that is valid from an hour before now.
func NewCA(now time.Time) (*Credential, error) {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "etcd-ca"}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(10, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
}

// sign makes a key and a certificate for it, which is self-signed if ca is nil.
func sign(cert *x509.Certificate, ca *Credential) (*Credential, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	c := &Credential{cert: cert, key: key}
	if ca == nil {
		ca = c
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, ca.cert, key.Public(), ca.key)
	if err != nil {
		return nil, err
	}
	c.CertPEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c.KeyPEM = pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	c.cert, err = x509.ParseCertificate(der)
	return c, err
}

// issue returns a certificate that names every member.
func (c *Cluster) issue(ca *Credential, commonName string) (*Credential, error) {
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, NotBefore: ca.cert.NotBefore, NotAfter: ca.cert.NotBefore.AddDate(2, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    append([]string{"localhost"}, c.ServiceNames...), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	for _, h := range c.Members {
		cert.DNSNames, cert.IPAddresses = append(cert.DNSNames, h.Hostname), append(cert.IPAddresses, net.ParseIP(h.Address))
	}
	return sign(cert, ca)
}

// certificates returns the actions that write each member's certificates and keys.
func (c *Cluster) certificates(ca *Credential) (map[Host][]host.Act, error) {
	acts, issued := map[Host][]host.Act{}, map[string]*Credential{}
	if !c.TLS() {
		return acts, nil
	}
	for i, h := range c.Members {
		write := func(path string, content []byte, secret bool) {
			a := host.WriteFile{Path: h.Expand(path), Content: content, Owner: c.User, Group: c.User, Mode: 0o644, Secret: secret}
			if secret {
				a.Mode = 0o600
			}
			acts[h] = append(acts[h], a)
		}
		write(c.CA, ca.CertPEM, false)
		if c.CAKey != "" && (i == 0 || c.CAKeyEverywhere) {
			write(c.CAKey, ca.KeyPEM, true)
		}
		for _, p := range c.Pairs {
			name := h.Expand(p.CommonName)
			if issued[name] == nil {
				var err error
				if issued[name], err = c.issue(ca, name); err != nil {
					return nil, err
				}
			}
			write(p.Cert, issued[name].CertPEM, false)
			write(p.Key, issued[name].KeyPEM, true)
		}
	}
	return acts, nil
}
