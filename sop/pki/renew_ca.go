package pki

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
)

// RenewCA gives a self-signed CA a certificate that is valid for CAValidity from now. The key,
// name and extensions stay, so the certificates that it has signed remain valid. The old file
// is kept as ca.crt.expired-STAMP.
func (d Dir) RenewCA(random io.Reader, now time.Time, stamp string) error {
	ca, err := d.Load()
	if err != nil {
		return err
	}
	if !SelfIssued(ca.SigningPEM()) {
		return errors.New("renew the CA: it is not self-signed")
	}
	t := *ca.Cert
	t.NotAfter, t.ExtraExtensions, t.SignatureAlgorithm = now.Add(CAValidity), t.Extensions, x509.UnknownSignatureAlgorithm
	// The serial number stays too: OpenSSL's authority key identifiers may refer to it.
	der, err := x509.CreateCertificate(random, &t, &t, ca.key.Public(), ca.key)
	if err != nil {
		return fmt.Errorf("renew the CA: %w", err)
	}
	return d.rewrite(func(old []byte) ([]byte, error) {
		if err := atomicfile.Write(d.CACertPath()+".expired-"+stamp, old, 0o644); err != nil {
			return nil, err
		}
		return RemoveCerts(append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), old...), ca.SigningPEM())
	})
}
