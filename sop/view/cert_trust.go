package view

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
)

var (
	// ErrTLSFileMissing is the problem of a TLS file that a member needs and cannot load.
	ErrTLSFileMissing = errors.New("the file does not exist or has no certificate")
	errCANotTrusted   = errors.New("does not contain the CA in files/pki")
)

// TrustsCA reports whether a CA file has the signing CA of files/pki, or a CA above it.
func (v View) TrustsCA(file []byte) bool {
	trusted := certs.All(file)
	return slices.ContainsFunc(certs.Lineage(v.Admin.Signer, v.Admin.CACert), func(ca *x509.Certificate) bool {
		return slices.ContainsFunc(trusted, ca.Equal)
	})
}

// TrustProblem says why the member on a host rejects the certificates of the others.
func TrustProblem(v View, name string) error {
	path := v.LayoutOn(name).CA
	ca, asked := v.HostOrZero(name).Facts.Files[path]
	if !v.usesTLSFile(name, path) || !asked || ca.Problem != "" || !v.IsOwnCAInUse() || v.TrustsCA(ca.Content) {
		return nil
	}
	if pki.NotAfter(ca.Content).IsZero() {
		return fmt.Errorf("%s: %w", path, ErrTLSFileMissing)
	}
	if needsNoOtherCA(v, ca.Content) {
		return nil
	}
	return fmt.Errorf("%s %w", path, errCANotTrusted)
}

// HasForeignSigningCA reports whether the files show that the signing CA of files/pki is another site's: a member
// does not trust it, and does not need it.
func (v View) HasForeignSigningCA() bool {
	return slices.ContainsFunc(v.Hosts, func(h HostView) bool {
		file := h.Facts.Files[v.LayoutOn(h.Name).CA].Content
		hasTLSFiles := len(file) > 0 && len(h.Facts.Files[v.LayoutOn(h.Name).Cert].Content) > 0
		return hasTLSFiles && !v.TrustsCA(file) && needsNoOtherCA(v, file)
	})
}

// needsNoOtherCA reports whether a CA file accepts every member's certificate, and the signing CA of files/pki has
// issued none of them. Outside of a rotation, that CA is then not the cluster's, and the admin host is wrong.
func needsNoOtherCA(v View, file []byte) bool {
	if v.Admin.Rotation.Next != nil || v.Admin.Rotation.Old != nil {
		return false
	}
	for _, h := range v.Wanted.Hosts {
		cert := v.HostOrZero(h.Name).Facts.Files[v.LayoutOn(h.Name).Cert].Content
		if len(cert) == 0 {
			continue
		}
		if pki.SignedBy(cert, v.Admin.Signer) || !pki.SignedBy(cert, file) {
			return false
		}
	}
	return true
}

// usesTLSFile reports whether the configuration on a host names a file.
func (v View) usesTLSFile(name, path string) bool {
	conf, err := InstallationOn(v, name).Configured()
	return v.LayoutOn(AnyHost).TLS && err == nil && slices.Contains([]string{conf.CAFile, conf.CertFile, conf.KeyFile}, path)
}

// IsOwnCAInUse reports whether the CA in files/pki is the cluster's: it has signed the
// certificate of at least one member. Otherwise the admin host is wrong, not the members.
func (v View) IsOwnCAInUse() bool {
	return len(v.Admin.CACert) > 0 && slices.ContainsFunc(v.Hosts, func(h HostView) bool {
		cert := h.Facts.Files[v.LayoutOn(h.Name).Cert].Content
		return len(cert) > 0 && pki.SignedBy(cert, v.Admin.CACert)
	})
}

// A CertRecord records what this admin host has done to TLS files. Without it, a file is backed
// up needlessly, and an interrupted renewal starts again.
type CertRecord struct {
	Written []string               `json:"written,omitempty"` // Digest of each file that was written to a host
	Renewed map[string]RenewedCert `json:"renewed,omitempty"` // by the pair's name
}

// A RenewedCert is a new certificate for a key that may exist only on the member's host.
type RenewedCert struct {
	Cert []byte    `json:"certificate"`
	At   time.Time `json:"at"`
	// Replaces is set for a certificate that the user has supplied. It is the fingerprint of the host's.
	Replaces string `json:"replaces,omitempty"`
}

// PublicKeyOf returns the public key of the key file with a SHA-256 sum.
func PublicKeyOf(v View, sum string) (key crypto.PublicKey, known bool) {
	for name, stored := range v.Admin.KeySums {
		if stored == sum {
			if c := certs.Leaf(v.Admin.Issued[name]); c != nil {
				return c.PublicKey, true
			}
		}
	}
	key, known = v.PublicKeys[sum]
	return key, known
}
