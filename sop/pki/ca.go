package pki

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
)

// CAName is the common name of the CA that Pigsty creates.
const CAName = "pigsty-ca"

// Pigsty's validity periods: the default of cert_validity, and that of its CA.
const (
	DefaultValidity = 7300 * 24 * time.Hour
	CAValidity      = 36500 * 24 * time.Hour
)

// backdate is how long before its creation a certificate becomes valid. It allows for hosts
// whose clocks are behind.
const backdate = time.Hour

// A CA is a certificate authority that can sign certificates.
type CA struct {
	Cert    *x509.Certificate
	CertPEM []byte // content of ca.crt, for the hosts
	key     crypto.Signer
	keyPEM  []byte
}

// String identifies the CA without revealing its key.
func (ca CA) String() string {
	return fmt.Sprintf("CA %s %s", ca.Cert.Subject.CommonName, fingerprint(ca.Cert))
}

// GoString returns String, so that printing never reveals the key.
func (ca CA) GoString() string { return ca.String() }

// Format prints String for every verb.
func (ca CA) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, ca.String()) }

// A Leaf describes the member that a certificate is issued to.
type Leaf struct {
	Name     string        // member name; used as the common name, a DNS name and the file name
	Host     string        // IP address or DNS name at which the member is reached
	Validity time.Duration // DefaultValidity if zero; capped at the CA's expiry
}

// Pair is a certificate and its private key, in PEM.
type Pair struct {
	CertPEM []byte
	KeyPEM  []byte `json:"-"` // secret
	CSRPEM  []byte // certificate signing request; nil if missing
}

// String returns the certificate's fingerprint without revealing the key.
func (p Pair) String() string {
	fp, err := Fingerprint(p.CertPEM)
	if err != nil {
		return "no certificate"
	}
	return "certificate " + fp
}

// GoString returns String, so that printing never reveals the key.
func (p Pair) GoString() string { return p.String() }

// Format prints String for every verb.
func (p Pair) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, p.String()) }

// NewCA creates a CA named pigsty-ca, with an ECDSA P-256 key, valid for 100 years. It is
// meant for a cluster that does not exist yet, on hosts without etcd.
//
// random provides the serial number. Go always generates keys from the system's random source,
// whatever reader it is given.
func NewCA(random io.Reader, now time.Time) (*CA, error) { return NewCANamed(random, now, CAName) }

// NewCANamed is like NewCA, with a different common name. Two CAs with the same name can be
// distinguished only by their keys, and not every program does that.
func NewCANamed(random io.Reader, now time.Time, name string) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), random)
	if err != nil {
		return nil, fmt.Errorf("generate the CA's key: %w", err)
	}
	serial, err := newSerial(random)
	if err != nil {
		return nil, fmt.Errorf("create the CA: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: name, Organization: []string{"pigsty"}, OrganizationalUnit: []string{"ca"}},
		NotBefore:             now.Add(-backdate).UTC(),
		NotAfter:              now.Add(CAValidity).UTC(),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLen:            1,
	}
	der, err := x509.CreateCertificate(random, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("sign the CA's certificate: %w", err)
	}
	keyPEM, err := certs.EncodeKey(key)
	if err != nil {
		return nil, fmt.Errorf("write the CA's key: %w", err)
	}
	return readCA(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), keyPEM)
}

// readCA builds a CA from its certificate and key, and checks that they match.
func readCA(certPEM, keyPEM []byte) (*CA, error) {
	key, err := certs.ParseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("ca.key: %w", err)
	}
	parsed, err := parseCerts(certPEM)
	if err != nil {
		return nil, fmt.Errorf("ca.crt: %w", err)
	}
	i := slices.IndexFunc(parsed, func(c *x509.Certificate) bool { return fits(c, key) })
	if i < 0 {
		return nil, errors.New("ca.key is not the key of ca.crt; one of them was replaced, so restore the one that belongs to the members' certificates")
	}
	if !parsed[i].IsCA || parsed[i].KeyUsage != 0 && parsed[i].KeyUsage&x509.KeyUsageCertSign == 0 {
		return nil, fmt.Errorf("ca.crt: %q is not a CA, so it cannot sign certificates", parsed[i].Subject.CommonName)
	}
	return &CA{Cert: parsed[i], CertPEM: bytes.Clone(certPEM), key: key, keyPEM: bytes.Clone(keyPEM)}, nil
}

var safeName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// checkName rejects a name that is not valid both as a DNS name and as a file name.
func checkName(name string) error {
	if !safeName.MatchString(name) || len(name) > 200 {
		return fmt.Errorf("member name %q is not valid in a certificate: use letters, digits, dots, dashes and underscores", name)
	}
	return nil
}

// Issue generates a key and signs a certificate for a member. The certificate allows server
// and client authentication, and is valid for 127.0.0.1, localhost, the member's host and its
// name.
func (ca *CA) Issue(random io.Reader, now time.Time, leaf Leaf) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), random)
	if err != nil {
		return Pair{}, fmt.Errorf("issue certificate of %s: make key: %w", leaf.Name, err)
	}
	pair, err := ca.issue(random, now, leaf, key, &x509.Certificate{})
	if err != nil {
		return Pair{}, fmt.Errorf("issue certificate of %s: %w", leaf.Name, err)
	}
	return pair, nil
}

// Renew signs a new certificate for a member's existing key. The certificate file can then be
// replaced in one step, and the key and certificate always match. The new certificate keeps
// all names and addresses of the old one, because clients may connect by names that etcdrill
// does not know.
func (ca *CA) Renew(random io.Reader, now time.Time, leaf Leaf, old Pair) (Pair, error) {
	key, err := certs.ParseKey(old.KeyPEM)
	if err != nil {
		return Pair{}, fmt.Errorf("renew certificate of %s: %w", leaf.Name, err)
	}
	was, err := parseCerts(old.CertPEM)
	if err != nil {
		return Pair{}, fmt.Errorf("renew certificate of %s: %w", leaf.Name, err)
	}
	pair, err := ca.issue(random, now, leaf, key, was[0])
	if err != nil {
		return Pair{}, fmt.Errorf("renew certificate of %s: %w", leaf.Name, err)
	}
	pair.KeyPEM = bytes.Clone(old.KeyPEM) // byte for byte the key on the host
	return pair, nil
}

func (ca *CA) issue(random io.Reader, now time.Time, leaf Leaf, key crypto.Signer, was *x509.Certificate) (pair Pair, err error) {
	t, err := leaf.template()
	if err = cmp.Or(checkName(leaf.Name), err); err != nil {
		return Pair{}, err
	}
	t = certs.Completed(t, certs.Names(was), nil)
	t.PublicKey = key.Public()
	if pair.CertPEM, err = ca.Sign(random, now, t, leaf.Validity); err != nil {
		return Pair{}, err
	}
	if pair.CSRPEM, err = certs.Request(random, t, key); err != nil {
		return Pair{}, err
	}
	pair.KeyPEM, err = certs.EncodeKey(key)
	return pair, err
}

// Sign returns a certificate, in PEM, with the subject, names, usages and public key of like.
// A validity of zero means DefaultValidity. The certificate does not outlive the CA.
func (ca *CA) Sign(random io.Reader, now time.Time, like *x509.Certificate, validity time.Duration) (_ []byte, err error) {
	if validity < 0 {
		return nil, fmt.Errorf("validity of %s is negative", validity)
	}
	if !now.Before(ca.Cert.NotAfter) {
		return nil, fmt.Errorf("the CA expired at %s and cannot sign any more", ca.Cert.NotAfter.UTC().Format(time.RFC3339))
	}
	if now.Before(ca.Cert.NotBefore) {
		return nil, fmt.Errorf("the CA is valid only from %s, so this machine's clock (%s) is probably wrong", ca.Cert.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	t := certs.Like(like)
	t.NotBefore, t.NotAfter = now.Add(-backdate), now.Add(cmp.Or(validity, DefaultValidity))
	if t.NotBefore.Before(ca.Cert.NotBefore) {
		t.NotBefore = ca.Cert.NotBefore
	}
	if t.NotAfter.After(ca.Cert.NotAfter) {
		t.NotAfter = ca.Cert.NotAfter
	}
	if t.SerialNumber, err = newSerial(random); err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(random, t, ca.Cert, t.PublicKey, ca.key)
	if err != nil {
		return nil, fmt.Errorf("sign: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// newSerial returns a positive 127-bit number with 126 random bits.
func newSerial(random io.Reader) (*big.Int, error) {
	var b [16]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return nil, fmt.Errorf("read randomness for a serial number: %w", err)
	}
	b[0] = b[0]&0x7f | 0x40
	return new(big.Int).SetBytes(b[:]), nil
}

var dnsName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$`)

// isAddress matches a string that looks like an IPv4 address: only digits and dots.
var isAddress = regexp.MustCompile(`^[0-9.]+$`)

// checkHost rejects a host that is neither an IP address nor a DNS name.
func checkHost(host string) error {
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.Zone() != "" || ip.IsUnspecified() {
			return fmt.Errorf("host %q: a certificate cannot be issued for such an address", host)
		}
		return nil
	}
	if !dnsName.MatchString(host) || isAddress.MatchString(host) || len(host) > 253 {
		return fmt.Errorf("host %q is neither an address nor a DNS name", host)
	}
	return nil
}
