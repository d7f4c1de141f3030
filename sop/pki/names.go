package pki

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/hostlocal"
)

// subjectAltNames returns the addresses and DNS names that a member's certificate is valid
// for.
func subjectAltNames(leaf Leaf) ([]net.IP, []string, error) {
	if err := checkHost(leaf.Host); err != nil {
		return nil, nil, err
	}
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	ips := []net.IP{loopback.AsSlice()}
	names := []string{"localhost"}
	if ip, err := netip.ParseAddr(leaf.Host); err == nil {
		if ip.Unmap() != loopback {
			ips = append(ips, ip.Unmap().AsSlice())
		}
	} else if !slices.Contains(names, leaf.Host) {
		names = append(names, leaf.Host)
	}
	if !slices.Contains(names, leaf.Name) {
		names = append(names, leaf.Name)
	}
	return ips, names, nil
}

// parseCerts parses all certificates in a PEM text. It fails if there is none.
func parseCerts(text []byte) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("not a readable certificate: %w", err)
		}
		certs = append(certs, cert)
	}
	if len(certs) == 0 {
		return nil, errors.New("it contains no certificate (-----BEGIN CERTIFICATE-----)")
	}
	return certs, nil
}

// parseKey parses a private key: RSA, ECDSA or Ed25519, in PKCS 8, PKCS 1 or SEC 1 form. Its
// errors never include the content.
func parseKey(text []byte) (crypto.Signer, error) {
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			return nil, errors.New("it contains no private key (-----BEGIN PRIVATE KEY-----)")
		}
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, errors.New("the key is encrypted, and etcdrill does not ask for a passphrase; decrypt it for this run: openssl pkey -in KEY -out PLAIN")
		}
		var key any
		var err error
		switch block.Type {
		case "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		case "RSA PRIVATE KEY":
			key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
		case "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		default:
			continue // such as EC PARAMETERS
		}
		if err != nil {
			return nil, errors.New("the key is damaged or of an unknown type; check it with: openssl pkey -noout -check -in KEY")
		}
		signer, ok := key.(crypto.Signer)
		if !ok {
			return nil, errors.New("the key cannot sign: RSA, ECDSA or Ed25519 is expected")
		}
		return signer, nil
	}
}

// encodeKey encodes a private key in PKCS 8 form.
func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// fits reports whether key belongs to the certificate.
func fits(cert *x509.Certificate, key crypto.Signer) bool {
	public, ok := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(key.Public())
}

// Fingerprint returns the SHA-256 fingerprint of the first certificate, as openssl x509 -noout
// -fingerprint -sha256 prints it: "AB:CD:...".
func Fingerprint(certPEM []byte) (string, error) {
	certs, err := parseCerts(certPEM)
	if err != nil {
		return "", fmt.Errorf("take fingerprint: %w", err)
	}
	return fingerprint(certs[0]), nil
}

func fingerprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.Raw)
	parts := make([]string, len(sum))
	for i, b := range sum {
		parts[i] = fmt.Sprintf("%02X", b)
	}
	return strings.Join(parts, ":")
}

// Taken returns ErrTaken if the certificate that is stored under a member's name is for a
// different host than leaf. The error names that host.
func Taken(certPEM []byte, leaf Leaf) error {
	ips, names, err := subjectAltNames(leaf)
	if err != nil {
		return err
	}
	return taken(certPEM, ips, names, leaf.Name)
}

func taken(certPEM []byte, ips []net.IP, names []string, member string) error {
	was, err := parseCerts(certPEM)
	if err != nil || shareHost(was[0].IPAddresses, was[0].DNSNames, ips, names, member) {
		return nil // an unparsable certificate belongs to no host
	}
	return fmt.Errorf("%w: %s", ErrTaken, cmp.Or(strings.Join(ownHosts(was[0].IPAddresses, was[0].DNSNames, member), ", "), "localhost only"))
}

// shareHost reports whether two certificates with the same name are for the same host. They
// are if they share an address or DNS name other than those that every member certificate has.
func shareHost(oldIPs []net.IP, oldNames []string, newIPs []net.IP, newNames []string, name string) bool {
	old, now := ownHosts(oldIPs, oldNames, name), ownHosts(newIPs, newNames, name)
	if len(old)+len(now) == 0 { // both are only for the loopback address or the member name
		return true
	}
	return slices.ContainsFunc(old, func(h string) bool { return slices.Contains(now, h) })
}

// ownHosts returns the addresses and DNS names of a certificate, without those that every
// member certificate has.
func ownHosts(ips []net.IP, names []string, member string) []string {
	var own []string
	for _, ip := range ips {
		if !hostlocal.Is(ip.String()) {
			own = append(own, ip.String())
		}
	}
	for _, s := range names {
		if s != "localhost" && s != member {
			own = append(own, s)
		}
	}
	return own
}

// Named returns the common name of the first certificate and a prefix of its fingerprint,
// which distinguishes certificates with the same name.
func Named(certPEM []byte) (name, print string) {
	certs, err := parseCerts(certPEM)
	if err != nil {
		return "", ""
	}
	const enough = len("AB:CD:EF:01")
	return certs[0].Subject.CommonName, fingerprint(certs[0])[:enough]
}

// First returns only the first certificate, or nil if there is none.
func First(certsPEM []byte) []byte {
	certs, err := parseCerts(certsPEM)
	if err != nil {
		return nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certs[0].Raw})
}

// SelfIssued reports whether a certificate is its own issuer, like that of a root CA. OpenSSL
// accepts only such a certificate as the end of a chain.
func SelfIssued(certPEM []byte) bool {
	certs, err := parseCerts(certPEM)
	return err == nil && bytes.Equal(certs[0].RawIssuer, certs[0].RawSubject)
}

// Serves reports whether a certificate's extended key usage allows a server to present it.
func Serves(certPEM []byte) bool {
	certs, err := parseCerts(certPEM)
	return err == nil && (len(certs[0].ExtKeyUsage) == 0 && len(certs[0].UnknownExtKeyUsage) == 0 ||
		slices.ContainsFunc(certs[0].ExtKeyUsage, func(u x509.ExtKeyUsage) bool {
			return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny
		}))
}
