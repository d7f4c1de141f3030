package observe

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientTLS finds the client certificate for connections to members. A certificate that
// is specified but unusable is an error. It tries these sources in order:
//
//  1. the environment: ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_CACERT, passed in named
//  2. the inventory: etcd_client_cert, etcd_client_key and etcd_client_ca
//  3. the CA in files/pki, which issues a certificate for one day; it is not stored
//  4. a member's certificate in files/pki/etcd, if the CA's key is missing
//  5. with own, this machine's certificate as an infra host or a member, if this
//     user can read it
//
// It also returns the source of the certificate. If there is none, the error says why
// each source failed. A certificate that is only for servers is never presented.
func (s *Observer) ClientTLS(g *inventory.Group, named view.ClientFiles, own bool) (*tls.Config, string, error) {
	if files, by := s.specifiedTLSFiles(g, named); by != "" {
		files.CA = cmp.Or(files.CA, s.Keys(g).CACertPath())
		c, err := loadTLS(files)
		if err != nil {
			return nil, "", fmt.Errorf("%w %s: %w", view.ErrNamedClientCertificate, by, err)
		}
		if err := checkClientUse(c, files); err != nil {
			if named.Key == config.ServerKeyPath { // a shell profile names it for all users
				return s.ClientTLS(g, view.ClientFiles{CA: named.CA}, own)
			}
			return withoutCertificate(c, fmt.Errorf("%w %s: %w", view.ErrNamedClientCertificate, by, err)), by, nil
		}
		return c, by, nil
	}
	var tried []error
	ca, err := s.Keys(g).Load()
	if err == nil {
		c, err := s.issueOneDayCert(ca, named.CA)
		return c, "issued for a day by the CA in " + s.Keys(g).Root, err
	}
	if errors.Is(err, pki.ErrNoCA) { // the advice below replaces its own
		err = fmt.Errorf("%w in %s", pki.ErrNoCA, filepath.Dir(s.Keys(g).CACertPath()))
	}
	tried = append(tried, err)
	candidates := []view.ClientFiles{}
	if errors.Is(err, pki.ErrHalfCA) {
		for _, name := range s.issuedCertNames() {
			candidates = append(candidates, view.ClientFiles{CA: s.Keys(g).CACertPath(), Cert: s.Keys(g).CertPath(name), Key: s.Keys(g).KeyPath(name)})
		}
	}
	if own {
		candidates = append(candidates,
			view.ClientFiles{CA: config.InfraCAPath, Cert: config.InfraCertPath, Key: config.InfraKeyPath},
			view.ClientFiles{CA: config.CAPath, Cert: config.ServerCertPath, Key: config.ServerKeyPath})
	}
	for i := range candidates {
		candidates[i].CA = cmp.Or(named.CA, candidates[i].CA)
	}
	return s.chooseCertificate(candidates, tried)
}

// chooseCertificate takes the first valid client certificate. Without one it takes an invalid one, such as
// an expired one, so that the members' errors lead to a diagnosis. It never takes one without client use.
func (s *Observer) chooseCertificate(candidates []view.ClientFiles, tried []error) (*tls.Config, string, error) {
	var invalid, serverOnly *tls.Config
	var invalidFile string
	for _, f := range candidates {
		c, err := loadTLS(f)
		if err == nil {
			serverOnly, err = cmp.Or(serverOnly, c), checkClientUse(c, f)
		}
		switch {
		case err != nil:
			tried = append(tried, err)
		case s.isValidClient(c):
			return c, f.Cert, nil
		case invalid == nil:
			invalid, invalidFile = c, f.Cert
		}
	}
	if invalid != nil {
		return invalid, invalidFile, nil
	}
	var why []string
	for _, err := range tried {
		why = append(why, err.Error())
	}
	none := fmt.Errorf("%w: %s", view.ErrNoClientCertificate, strings.Join(why, "; "))
	if serverOnly != nil {
		return withoutCertificate(serverOnly, none), "none", nil
	}
	// Reports show only the first line of an error, and have advice of their own.
	return nil, "", fmt.Errorf("%w\n%s The inventory can name one with etcd_client_cert and etcd_client_key",
		none, facts.ClientCertificateAdvice)
}

func checkClientUse(c *tls.Config, f view.ClientFiles) error {
	if !certs.Allows(c.Certificates[0].Leaf, x509.ExtKeyUsageClientAuth) {
		return fmt.Errorf("%s is not for client authentication (extendedKeyUsage lacks clientAuth)", f.Cert)
	}
	return nil
}

func (s *Observer) isValidClient(c *tls.Config) bool {
	options := x509.VerifyOptions{
		Roots:         c.RootCAs,
		Intermediates: x509.NewCertPool(),
		CurrentTime:   s.Now(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, der := range c.Certificates[0].Certificate[1:] {
		if ca, err := x509.ParseCertificate(der); err == nil {
			options.Intermediates.AddCert(ca)
		}
	}
	_, err := c.Certificates[0].Leaf.Verify(options)
	return err == nil
}

// withoutCertificate returns a configuration that fails only with a member that asks for a certificate.
func withoutCertificate(c *tls.Config, why error) *tls.Config {
	return &tls.Config{
		MinVersion:           c.MinVersion,
		RootCAs:              c.RootCAs,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, why },
	}
}

// Keys returns the admin host's certificates, with the CA that a group's variables name.
func (s *Observer) Keys(g *inventory.Group) pki.Dir {
	return pki.Dir{Root: s.PKI, CACert: s.besideInventory(g.CACertFrom), CAKey: s.besideInventory(g.CAKeyFrom)}
}

// besideInventory returns the path on the admin host that a variable's value stands for, or "" if it is empty.
func (s *Observer) besideInventory(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(s.Inventory), path)
}

// InventoryClient returns the client TLS files that the inventory specifies, as absolute
// paths.
func (s *Observer) InventoryClient(g *inventory.Group) view.ClientFiles {
	f := view.ClientFiles{CA: s.besideInventory(g.ClientCA), Cert: s.besideInventory(g.ClientCert), Key: s.besideInventory(g.ClientKey)}
	if f.CA == "" && f.Cert != "" {
		f.CA = s.Keys(g).CACertPath()
	}
	return f
}

// specifiedTLSFiles returns the client TLS files that the user specified, and the setting that specified
// them. Both are empty if none were specified.
func (s *Observer) specifiedTLSFiles(g *inventory.Group, named view.ClientFiles) (files view.ClientFiles, by string) {
	for _, from := range []struct {
		by    string
		files view.ClientFiles
	}{
		{"ETCDCTL_CERT and ETCDCTL_KEY", named},
		{"etcd_client_cert and etcd_client_key", s.InventoryClient(g)},
	} {
		if from.files.Cert != "" || from.files.Key != "" {
			return from.files, from.by
		}
	}
	return view.ClientFiles{}, ""
}

// readOwnFiles reads the CA and client certificate that the user specified for connections to
// members. Those from files/pki do not need to be checked.
func (s *Observer) readOwnFiles(g inventory.Group) view.OwnFiles {
	files, by := s.specifiedTLSFiles(&g, s.Named)
	if by == "" {
		files = view.ClientFiles{CA: s.Named.CA}
	}
	o := view.OwnFiles{Files: files}
	var err error
	for _, f := range []struct {
		path string
		to   *[]byte
	}{{o.Files.CA, &o.CA}, {o.Files.Cert, &o.Cert}} {
		if f.path == "" {
			continue
		}
		if *f.to, err = os.ReadFile(f.path); err != nil {
			o.Problem = err.Error()
		}
	}
	return o
}

func loadTLS(f view.ClientFiles) (*tls.Config, error) {
	if err := view.CheckKeyReadable(f); err != nil {
		return nil, err
	}
	var pem [3][]byte
	for i, name := range []string{f.CA, f.Cert, f.Key} {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		pem[i] = b
	}
	c, err := pki.TLSConfig(pem[0], certs.Chain(pem[1], nil, pem[0]), pem[2])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	return c, nil
}

func (s *Observer) issueOneDayCert(ca *pki.CA, trustFile string) (*tls.Config, error) {
	now := s.Now()
	from := earliestValidTime(ca, now)
	leaf := pki.Leaf{Name: "etcdrill", Host: "127.0.0.1", Validity: now.Sub(from) + 24*time.Hour}
	pair, err := ca.Issue(s.Random, from, leaf)
	if err != nil {
		return nil, fmt.Errorf("issue a client certificate: %w", err)
	}
	trust := ca.CertPEM
	if trustFile != "" {
		if trust, err = os.ReadFile(trustFile); err != nil {
			return nil, fmt.Errorf("CA from ETCDCTL_CACERT: %w", err)
		}
	}
	return pki.TLSConfig(trust, certs.Chain(pair.CertPEM, nil, ca.CertPEM), pair.KeyPEM)
}

// earliestValidTime returns how far a certificate can be dated back, for members whose clocks are behind.
func earliestValidTime(ca *pki.CA, now time.Time) time.Time {
	if now.Before(ca.Cert.NotBefore) || !now.Before(ca.Cert.NotAfter) {
		return now // the CA then says why it cannot sign
	}
	return now.Add(-min(now.Sub(ca.Cert.NotBefore), pki.DefaultValidity))
}
