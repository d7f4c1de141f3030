package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
)

// A CA is replaced in three phases: trust, sign and retire. The CA's directory holds the state:
//
//	ca/next/ca.key, ca.crt      the new CA, until it becomes the signing CA
//	ca/old/ca.key, ca.crt       the previous signing CA, while it is still trusted
//	ca/retired-STAMP/...        the same, once it is no longer trusted
//	ca/ca.crt                   all trusted CAs, the signing CA first
//
// Each change is atomic and idempotent.

// ErrNoRotation means that the new or old CA of a rotation does not exist.
var ErrNoRotation = errors.New("no CA rotation is in progress")

// A Rotation is the state of a CA rotation.
type Rotation struct {
	Next []byte // certificate of the new CA; nil if there is none
	Old  []byte // certificate of the old CA; nil if there is none
}

func (d Dir) nextDir() string { return filepath.Join(d.Root, "ca", "next") }
func (d Dir) oldDir() string  { return filepath.Join(d.Root, "ca", "old") }

// Rotation reads the state of the CA rotation. An incomplete or invalid CA is an error. The
// new CA may have been provided by the user.
func (d Dir) Rotation() (r Rotation, err error) {
	for _, at := range []struct {
		dir string
		to  *[]byte
	}{{d.nextDir(), &r.Next}, {d.oldDir(), &r.Old}} {
		if _, err := os.Lstat(at.dir); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		ca, err := loadIn(at.dir)
		if err != nil {
			return Rotation{}, fmt.Errorf("read the CA in %s: %w", at.dir, err)
		}
		*at.to = ca.SigningPEM()
	}
	return r, nil
}

// LoadNext reads the new CA with its key. It returns ErrNoRotation if that CA is missing.
func (d Dir) LoadNext() (*CA, error) { return loadIn(d.nextDir()) }

// LoadOld is like LoadNext, for the old CA.
func (d Dir) LoadOld() (*CA, error) { return loadIn(d.oldDir()) }

func loadIn(dir string) (*CA, error) {
	keyPEM, noKey, err := readFile(filepath.Join(dir, "ca.key"))
	if err != nil {
		return nil, err
	}
	certPEM, noCert, err := readFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return nil, err
	}
	if noKey || noCert {
		return nil, fmt.Errorf("%w: there is no CA in %s", ErrNoRotation, dir)
	}
	return readCA(certPEM, keyPEM)
}

// SaveNext atomically stores the new CA next to the current one. It returns ErrExists if a new
// CA already exists.
func (d Dir) SaveNext(ca *CA) error {
	if err := d.saveBeside(d.nextDir(), ca.keyPEM, ca.CertPEM); err != nil {
		return fmt.Errorf("save the new CA: %w", err)
	}
	return nil
}

func (d Dir) saveBeside(dir string, keyPEM, certPEM []byte) error {
	made, err := makeCADir(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer os.RemoveAll(made)
	if err := writeNew(filepath.Join(made, "ca.key"), keyPEM, 0o600); err != nil {
		return err
	}
	if err := writeNew(filepath.Join(made, "ca.crt"), certPEM, 0o644); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(made); err != nil {
		return err
	}
	if err := os.Rename(made, dir); err != nil {
		if _, there := os.Lstat(dir); there == nil {
			return fmt.Errorf("%w: %s", ErrExists, dir)
		}
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// TrustNext appends the new CA's certificate to ca.crt.
func (d Dir) TrustNext() error {
	r, err := d.Rotation()
	if err != nil {
		return err
	}
	if r.Next == nil {
		return ErrNoRotation
	}
	return d.rewrite(func(now []byte) ([]byte, error) { return AddCerts(now, r.Next) })
}

// rewrite replaces the content of ca.crt with the result of edit.
func (d Dir) rewrite(edit func(now []byte) ([]byte, error)) error {
	now, err := os.ReadFile(d.CACertPath())
	if err != nil {
		return err
	}
	after, err := edit(now)
	if err != nil {
		return fmt.Errorf("%s: %w", d.CACertPath(), err)
	}
	if bytes.Equal(now, after) {
		return nil
	}
	return atomicfile.Write(d.CACertPath(), after, 0o644)
}

// SignWithNext makes the new CA the signing CA, and keeps the previous one as the old CA. If
// it is interrupted, one of the two is the signing CA, and ca.crt contains both.
func (d Dir) SignWithNext() error {
	if err := d.signWithNext(); err != nil {
		return fmt.Errorf("switch to the new CA: %w", err)
	}
	return nil
}

func (d Dir) signWithNext() error {
	next, err := d.LoadNext()
	if err != nil {
		return err
	}
	now, err := d.Load()
	if err != nil {
		return err
	}
	if !now.Cert.Equal(next.Cert) {
		if err := d.saveBeside(d.oldDir(), now.keyPEM, now.SigningPEM()); err != nil && !errors.Is(err, ErrExists) {
			return err
		}
	}
	// Put the new CA first, because other programs use the first certificate in ca.crt.
	if err := d.rewrite(func(now []byte) ([]byte, error) {
		others, err := RemoveCerts(now, next.CertPEM)
		if err != nil {
			return nil, err
		}
		return AddCerts(next.CertPEM, others)
	}); err != nil {
		return err
	}
	if err := atomicfile.Write(d.CAKeyPath(), next.keyPEM, 0o600); err != nil {
		return err
	}
	return d.drop(d.nextDir())
}

// drop removes a directory. It renames the directory first, so that the removal appears
// atomic.
func (d Dir) drop(dir string) error {
	gone := filepath.Join(filepath.Dir(dir), ".gone-"+filepath.Base(dir))
	if err := os.RemoveAll(gone); err != nil {
		return err
	}
	if err := os.Rename(dir, gone); err != nil {
		return err
	}
	if err := os.RemoveAll(gone); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// TrustOldNoMore removes the old CA's certificate from ca.crt. Other certificates in the file
// are kept.
func (d Dir) TrustOldNoMore() error {
	return d.trustNoMore(func(r Rotation) []byte { return r.Old })
}

// TrustNextNoMore is like TrustOldNoMore, for the new CA of an abandoned rotation.
func (d Dir) TrustNextNoMore() error {
	return d.trustNoMore(func(r Rotation) []byte { return r.Next })
}

func (d Dir) trustNoMore(which func(Rotation) []byte) error {
	r, err := d.Rotation()
	if err != nil {
		return err
	}
	unwanted := which(r)
	if unwanted == nil {
		return ErrNoRotation
	}
	return d.rewrite(func(now []byte) ([]byte, error) { return RemoveCerts(now, unwanted) })
}

// RetireOld archives the old CA with its key, and returns the archive directory.
func (d Dir) RetireOld(stamp string) (string, error) { return putAside(d.oldDir(), stamp) }

// RetireNext is like RetireOld, for the new CA.
func (d Dir) RetireNext(stamp string) (string, error) { return putAside(d.nextDir(), stamp) }

func putAside(dir, stamp string) (string, error) {
	to := filepath.Join(filepath.Dir(dir), "retired-"+stamp)
	err := os.Rename(dir, to)
	if errors.Is(err, fs.ErrNotExist) {
		return "", ErrNoRotation
	}
	if err != nil {
		return "", fmt.Errorf("archive a CA: %w", err)
	}
	return to, atomicfile.SyncDir(filepath.Dir(to))
}

// --- certificate bundles ---

// HoldsCerts reports whether the bundle text contains all certificates in certs.
func HoldsCerts(text, certs []byte) bool {
	have, err := parseCerts(text)
	if err != nil {
		return false
	}
	want, err := parseCerts(certs)
	return err == nil && !slices.ContainsFunc(want, func(c *x509.Certificate) bool { return !holds(have, c) })
}

// HoldsNone reports whether the bundle text contains none of the certificates in certs.
func HoldsNone(text, certs []byte) bool {
	have, err := parseCerts(text)
	if err != nil {
		return false
	}
	unwanted, err := parseCerts(certs)
	return err == nil && !slices.ContainsFunc(unwanted, func(c *x509.Certificate) bool { return holds(have, c) })
}

func holds(all []*x509.Certificate, c *x509.Certificate) bool {
	return slices.ContainsFunc(all, c.Equal)
}

// AddCerts returns the bundle text with the missing certificates from certs appended. All
// existing bytes are preserved.
func AddCerts(text, certs []byte) ([]byte, error) {
	have, err := parseCerts(text)
	if err != nil {
		return nil, err
	}
	more, err := parseCerts(certs)
	if err != nil {
		return nil, err
	}
	out := bytes.Clone(text)
	for _, c := range more {
		if holds(have, c) {
			continue
		}
		if len(out) > 0 && out[len(out)-1] != '\n' {
			out = append(out, '\n')
		}
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
		have = append(have, c)
	}
	return out, nil
}

// RemoveCerts returns the bundle text without the certificates in certs. All other bytes are
// preserved. It fails if no certificate would remain, because an empty bundle trusts no CA.
func RemoveCerts(text, certs []byte) ([]byte, error) {
	unwanted, err := parseCerts(certs)
	if err != nil {
		return nil, err
	}
	var out []byte
	left := 0
	for rest := text; len(rest) > 0; {
		block, after := pem.Decode(rest)
		if block == nil {
			out = append(out, rest...)
			break
		}
		part := rest[:len(rest)-len(after)]
		rest = after
		if block.Type == "CERTIFICATE" {
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("not a readable certificate: %w", err)
			}
			if holds(unwanted, c) {
				out = append(out, part[:bytes.LastIndex(part, []byte("-----BEGIN CERTIFICATE-----"))]...)
				continue
			}
			left++
		}
		out = append(out, part...)
	}
	if left == 0 {
		return nil, errors.New("it would have no certificate left")
	}
	return out, nil
}

// Resign reissues a certificate of another party, with the same public key, subject, addresses
// and usages. It does not need the private key. The new certificate is valid from now for as
// long as the old one's total lifetime, but not beyond the CA's expiry.
func (ca *CA) Resign(random io.Reader, now time.Time, certPEM []byte) ([]byte, error) {
	certs, err := parseCerts(certPEM)
	if err != nil {
		return nil, fmt.Errorf("reissue a certificate: %w", err)
	}
	was := certs[0]
	if was.IsCA {
		return nil, fmt.Errorf("reissue a certificate: %q is a CA", was.Subject.CommonName)
	}
	signed, err := ca.Sign(random, now, was, was.NotAfter.Sub(was.NotBefore))
	if err != nil {
		return nil, fmt.Errorf("reissue the certificate of %q: %w", was.Subject.CommonName, err)
	}
	return signed, nil
}

// SigningPEM returns only the CA's own certificate, without the others in ca.crt.
func (ca *CA) SigningPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Cert.Raw})
}
