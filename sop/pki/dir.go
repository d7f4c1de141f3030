package pki

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/internal/secretdir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
)

// Dir is the directory of the CA and the certificates: files/pki next to the inventory.
type Dir struct {
	Root string
	// CACert and CAKey are the files of a CA that another tool keeps elsewhere. They are only read.
	CACert, CAKey string
}

// DirAt returns a directory that has its CA in the subdirectory ca.
func DirAt(root string) Dir { return Dir{Root: root} }

func (d Dir) String() string { return d.Root }

// HasCAElsewhere reports whether the CA belongs to another tool.
func (d Dir) HasCAElsewhere() bool { return d.CACert != "" }

// checkNamedFiles returns an error if a file of a CA that is kept elsewhere is missing. That must not pass for a
// site without a CA, which gets a new one.
func (d Dir) checkNamedFiles() error {
	for _, path := range []string{d.CACert, d.CAKey} {
		if _, err := os.Stat(path); path != "" && err != nil {
			return fmt.Errorf("read the CA that the inventory names: %w", err)
		}
	}
	return nil
}

var (
	// ErrNoCA means that the directory contains no CA.
	ErrNoCA = errors.New("no CA")
	// ErrHalfCA means that only the CA's key or only its certificate exists.
	ErrHalfCA = errors.New("incomplete CA")
	// ErrExists means that a CA already exists and was not overwritten.
	ErrExists = errors.New("a CA already exists")
	// ErrTaken means that a certificate with this name exists for another host.
	ErrTaken = errors.New("it is for another host")
)

// CAKeyPath returns the path of the CA's private key.
func (d Dir) CAKeyPath() string { return cmp.Or(d.CAKey, filepath.Join(d.Root, "ca", "ca.key")) }

// CACertPath returns the path of the CA's certificate.
func (d Dir) CACertPath() string { return cmp.Or(d.CACert, filepath.Join(d.Root, "ca", "ca.crt")) }

// KeyPath returns the path of a member's private key.
func (d Dir) KeyPath(name string) string { return filepath.Join(d.Root, "etcd", name+".key") }

// CertPath returns the path of a member's certificate.
func (d Dir) CertPath(name string) string { return filepath.Join(d.Root, "etcd", name+".crt") }

// CSRPath returns the path of a member's certificate signing request.
func (d Dir) CSRPath(name string) string { return filepath.Join(d.Root, "csr", name+".csr") }

// Load reads the CA. It returns ErrNoCA if both files are missing, and ErrHalfCA if one is.
// Neither error justifies creating a new CA for a running cluster.
func (d Dir) Load() (*CA, error) {
	if err := d.checkNamedFiles(); err != nil {
		return nil, err
	}
	keyPEM, noKey, err := readFile(d.CAKeyPath())
	if err != nil {
		return nil, fmt.Errorf("read the CA's key: %w", err)
	}
	certPEM, noCert, err := readFile(d.CACertPath())
	if err != nil {
		return nil, fmt.Errorf("read the CA's certificate: %w", err)
	}
	switch {
	case noKey && noCert:
		return nil, fmt.Errorf("%w in %s: for an existing cluster, put its files/pki beside the inventory; for a new cluster, createCluster creates it", ErrNoCA, filepath.Dir(d.CAKeyPath()))
	case noKey:
		return nil, fmt.Errorf("%w: %s exists but %s is missing, so nothing can be signed; copy the key from where the cluster was created (if no member has ever started, remove the certificate instead)", ErrHalfCA, d.CACertPath(), d.CAKeyPath())
	case noCert:
		return nil, fmt.Errorf("%w: %s exists but %s is missing; copy it from /etc/etcd/ca.crt on a member (if no member has ever started, remove the key instead)", ErrHalfCA, d.CAKeyPath(), d.CACertPath())
	}
	ca, err := readCA(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("read the CA in %s: %w", filepath.Dir(d.CAKeyPath()), err)
	}
	return ca, nil
}

// LoadCert reads only the CA's certificate, for an external CA whose key is not available. It
// returns ErrNoCA if the certificate is missing.
func (d Dir) LoadCert() ([]byte, error) {
	certPEM, missing, err := readFile(d.CACertPath())
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the CA's certificate: %w", err)
	case missing:
		return nil, fmt.Errorf("%w: %s does not exist", ErrNoCA, d.CACertPath())
	}
	parsed, err := parseCerts(certPEM)
	if err != nil {
		return nil, fmt.Errorf("read the CA's certificate: %s: %w", d.CACertPath(), err)
	}
	if !parsed[0].IsCA {
		return nil, fmt.Errorf("read the CA's certificate: %s: %q is not a CA", d.CACertPath(), parsed[0].Subject.CommonName)
	}
	return certPEM, nil
}

// RequestLike is like Request, with the subject, names and key type of a certificate.
func (d Dir) RequestLike(random io.Reader, name string, like *x509.Certificate) (string, error) {
	path, err := d.request(random, name, like)
	if err != nil {
		return "", fmt.Errorf("request a certificate for %s: %w", name, err)
	}
	return path, nil
}

// MakeMemberDirs creates the directories for the members' keys, certificates and signing requests.
func (d Dir) MakeMemberDirs() error {
	if err := secretdir.Make(filepath.Join(d.Root, "etcd"), 0o755); err != nil {
		return err
	}
	return os.MkdirAll(filepath.Join(d.Root, "csr"), 0o755)
}

// makeCADir returns a new directory in parent, which is to be renamed once it has the files of a CA.
func makeCADir(parent string) (string, error) {
	made, err := os.MkdirTemp(parent, ".ca-*")
	if err != nil {
		return "", err
	}
	return made, secretdir.Make(made, 0o700)
}

func (d Dir) request(random io.Reader, name string, like *x509.Certificate) (string, error) {
	if err := checkName(name); err != nil {
		return "", err
	}
	if err := d.MakeMemberDirs(); err != nil {
		return "", err
	}
	keyPEM, missing, err := readFile(d.KeyPath(name))
	if err != nil {
		return "", err
	}
	var key crypto.Signer
	if missing {
		fresh, err := certs.NewKey(random, like.PublicKey)
		if err != nil {
			return "", err
		}
		if keyPEM, err = certs.EncodeKey(fresh); err != nil {
			return "", err
		}
		if err := writeNew(d.KeyPath(name), keyPEM, 0o600); err != nil {
			return "", err
		}
		key = fresh
	} else if key, err = certs.ParseKey(keyPEM); err != nil {
		return "", fmt.Errorf("%s: %w", d.KeyPath(name), err)
	}
	csr, err := certs.Request(random, like, key)
	if err != nil {
		return "", err
	}
	if err := atomicfile.Write(d.CSRPath(name), csr, 0o644); err != nil {
		return "", err
	}
	return d.CSRPath(name), atomicfile.SyncDir(filepath.Dir(d.KeyPath(name)))
}

// readFile reads a file. If the file does not exist, missing is true and err is nil.
func readFile(path string) (content []byte, missing bool, err error) {
	content, err = os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, true, nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, false, fmt.Errorf("%w; run as the user who owns it", err)
	}
	return content, false, err
}

// Save stores a new CA, atomically unless the directory ca has other files or is a link. It
// never overwrites a CA: if either CA file exists, it returns ErrExists.
func (d Dir) Save(ca *CA) error {
	if err := d.save(ca); err != nil {
		return fmt.Errorf("save the CA: %w", err)
	}
	return nil
}

func (d Dir) save(ca *CA) error {
	if err := os.MkdirAll(d.Root, 0o755); err != nil {
		return err
	}
	home := filepath.Dir(d.CAKeyPath())
	for _, path := range []string{d.CAKeyPath(), d.CACertPath()} {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%w: %s", ErrExists, path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// Both files are created in a temporary directory, which is then renamed to ca. A rename
	// can replace only an empty directory, so only one of two concurrent calls succeeds, and a
	// crash leaves no partial CA.
	made, err := makeCADir(d.Root)
	if err != nil {
		return err
	}
	defer os.RemoveAll(made)
	if err := writeNew(filepath.Join(made, "ca.key"), ca.keyPEM, 0o600); err != nil {
		return err
	}
	if err := writeNew(filepath.Join(made, "ca.crt"), ca.CertPEM, 0o644); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(made); err != nil {
		return err
	}
	err = os.Rename(made, home)
	if err == nil {
		return atomicfile.SyncDir(d.Root)
	}
	entries, readErr := os.ReadDir(home)
	if readErr != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "ca.key" || e.Name() == "ca.crt" }) {
		return fmt.Errorf("%w: %s", ErrExists, home)
	}
	// The directory ca contains other files, or is a link. A crash between the two writes
	// leaves a partial CA, which Load reports.
	if err := os.Chmod(home, 0o700); err != nil {
		return err
	}
	if err := writeNew(d.CACertPath(), ca.CertPEM, 0o644); err != nil {
		return err
	}
	if err := writeNew(d.CAKeyPath(), ca.keyPEM, 0o600); err != nil {
		return err
	}
	return atomicfile.SyncDir(home)
}

// writeNew writes a file that must not exist yet.
func writeNew(path string, content []byte, mode fs.FileMode) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: %s", ErrExists, path)
	}
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
		if err != nil {
			_ = os.Remove(path)
		}
	}()
	if err := f.Chmod(mode); err != nil { // regardless of the umask
		return err
	}
	if _, err := f.Write(content); err != nil {
		return err
	}
	return f.Sync()
}

// SavePair stores a member's key, certificate and signing request, replacing older ones of the
// same member. Files are named after the member. If a certificate for another host has that
// name, SavePair returns ErrTaken and writes nothing.
func (d Dir) SavePair(name string, pair Pair) error {
	if err := d.savePair(name, pair); err != nil {
		return fmt.Errorf("save certificate of %s: %w", name, err)
	}
	return nil
}

func (d Dir) savePair(name string, pair Pair) error {
	if err := checkName(name); err != nil {
		return err
	}
	parsed, err := parseCerts(pair.CertPEM)
	if err != nil {
		return err
	}
	key, err := certs.ParseKey(pair.KeyPEM)
	if err != nil {
		return err
	}
	if !fits(parsed[0], key) {
		return ErrKeyMismatch
	}
	if old, missing, err := readFile(d.CertPath(name)); err != nil {
		return err
	} else if !missing {
		if err := taken(old, parsed[0].IPAddresses, parsed[0].DNSNames, name); err != nil {
			return fmt.Errorf("%s: %w; an etcd_seq must not be reused: give the new member another, or move the old files away", d.CertPath(name), err)
		}
	}
	if err := d.MakeMemberDirs(); err != nil {
		return err
	}
	if len(pair.CSRPEM) > 0 {
		if err := atomicfile.Write(d.CSRPath(name), pair.CSRPEM, 0o644); err != nil {
			return err
		}
	}
	// If the run is interrupted between these two writes, CheckLeaf finds that the key does
	// not match, and a new pair is issued.
	if err := atomicfile.Write(d.KeyPath(name), pair.KeyPEM, 0o600); err != nil {
		return err
	}
	return atomicfile.Write(d.CertPath(name), pair.CertPEM, 0o644)
}

// LoadPair reads a member's certificate and key. If either is missing, the error is
// fs.ErrNotExist. The signing request is optional.
func (d Dir) LoadPair(name string) (Pair, error) {
	if err := checkName(name); err != nil {
		return Pair{}, fmt.Errorf("read certificate: %w", err)
	}
	var p Pair
	var err error
	if p.CertPEM, err = os.ReadFile(d.CertPath(name)); err != nil {
		return Pair{}, fmt.Errorf("read certificate of %s: %w", name, err)
	}
	if p.KeyPEM, err = os.ReadFile(d.KeyPath(name)); err != nil {
		return Pair{}, fmt.Errorf("read key of %s: %w", name, err)
	}
	if p.CSRPEM, _, err = readFile(d.CSRPath(name)); err != nil {
		return Pair{}, fmt.Errorf("read request of %s: %w", name, err)
	}
	return p, nil
}
