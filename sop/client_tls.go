package sop

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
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
// each source failed.
func (s *Site) ClientTLS(g *inventory.Group, named ClientFiles, own bool) (*tls.Config, string, error) {
	if files, by := s.told(g, named); by != "" {
		if files.CA == "" {
			files.CA = s.PKI.CACertPath()
		}
		c, err := loadTLS(files)
		if err != nil {
			return nil, "", fmt.Errorf("%w %s: %w", errNamedClientCertificate, by, err)
		}
		return c, by, nil
	}
	var tried []error
	ca, err := s.PKI.Load()
	if err == nil {
		c, err := s.issueForADay(ca, named.CA)
		return c, "issued for a day by the CA in " + string(s.PKI), err
	}
	tried = append(tried, err)
	candidates := []ClientFiles{}
	if errors.Is(err, pki.ErrHalfCA) {
		for _, name := range s.certNames() {
			candidates = append(candidates, ClientFiles{s.PKI.CACertPath(), s.PKI.CertPath(name), s.PKI.KeyPath(name)})
		}
	}
	if own {
		candidates = append(candidates,
			ClientFiles{config.InfraCAPath, config.InfraCertPath, config.InfraKeyPath},
			ClientFiles{config.CAPath, config.ServerCertPath, config.ServerKeyPath})
	}
	for _, f := range candidates {
		if named.CA != "" {
			f.CA = named.CA
		}
		c, err := loadTLS(f)
		if err == nil {
			return c, f.Cert, nil
		}
		tried = append(tried, err)
	}
	var why []string
	for _, err := range tried {
		why = append(why, err.Error())
	}
	return nil, "", fmt.Errorf("%w: %s; or specify a client certificate with ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY, or in the inventory with etcd_client_cert and etcd_client_key", errNoClientCertificate, strings.Join(why, "; "))
}

// InventoryClient returns the client TLS files that the inventory specifies, as absolute
// paths.
func (s *Site) InventoryClient(g *inventory.Group) ClientFiles {
	at := func(p string) string {
		if p == "" || filepath.IsAbs(p) {
			return p
		}
		return filepath.Join(filepath.Dir(s.Inventory), p)
	}
	f := ClientFiles{CA: at(g.ClientCA), Cert: at(g.ClientCert), Key: at(g.ClientKey)}
	if f.CA == "" && f.Cert != "" {
		f.CA = s.PKI.CACertPath()
	}
	return f
}

// told returns the client TLS files that the user specified, and the setting that specified
// them. Both are empty if none were specified.
func (s *Site) told(g *inventory.Group, named ClientFiles) (files ClientFiles, by string) {
	for _, from := range []struct {
		by    string
		files ClientFiles
	}{
		{"ETCDCTL_CERT and ETCDCTL_KEY", named},
		{"etcd_client_cert and etcd_client_key", s.InventoryClient(g)},
	} {
		if from.files.Cert != "" || from.files.Key != "" {
			return from.files, from.by
		}
	}
	return ClientFiles{}, ""
}

// ownFiles reads the CA and client certificate that the user specified for connections to
// members. Those from files/pki do not need to be checked.
func (s *Site) ownFiles(g inventory.Group) OwnFiles {
	files, by := s.told(&g, s.Named)
	if by == "" {
		files = ClientFiles{CA: s.Named.CA}
	}
	o := OwnFiles{Files: files}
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

func loadTLS(f ClientFiles) (*tls.Config, error) {
	if err := f.readable(); err != nil {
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
	c, err := pki.TLSConfig(pem[0], pem[1], pem[2])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	return c, nil
}

func (s *Site) issueForADay(ca *pki.CA, trustFile string) (*tls.Config, error) {
	pair, err := ca.Issue(s.Random, s.Now(), pki.Leaf{Name: "etcdrill", Host: "127.0.0.1", Validity: 24 * time.Hour})
	if err != nil {
		return nil, fmt.Errorf("issue a client certificate: %w", err)
	}
	trust := ca.CertPEM
	if trustFile != "" {
		if trust, err = os.ReadFile(trustFile); err != nil {
			return nil, fmt.Errorf("CA from ETCDCTL_CACERT: %w", err)
		}
	}
	return pki.TLSConfig(trust, pair.CertPEM, pair.KeyPEM)
}

// --- external CA ---

// certificateGiven is the name of the safeguard whose refusal causes signing requests to be
// written.
const certificateGiven = "certificate-given"

// certificatesGiven applies with an external CA. It requires that the hosts' certificates are
// in files/pki, match their keys, and would be accepted by the members.
func certificatesGiven(names ...string) Safeguard {
	return Safeguard{Name: "certificate-given", Show: "ls files/pki/etcd; openssl x509 -in files/pki/etcd/NAME.crt -noout -text",
		Holds: func(v View) error {
			if !v.Admin.External || !v.layout(anyHost).TLS {
				return nil
			}
			var r Refusal
			var found []string
			var missing []keyPair
			for _, name := range names {
				if err := issued(name)(v); isHidden(err) {
					return err
				}
				missing = append(missing, pairsToIssue(v, name)...)
			}
			for _, p := range missing {
				name, member, text := p.host, p.name(v), p.issued(v).Error()
				if problem := v.Admin.Unusable[member]; problem != "" {
					text = fmt.Sprintf("files/pki/etcd/%s.crt and .key: %s", member, problem)
				}
				if r.Host == "" {
					r.Host = name
				}
				found = append(found, text)
				r.missing = append(r.missing, signingRequest{member, p.template(v)})
			}
			if len(found) == 0 {
				return nil
			}
			r.Found = strings.Join(found, "; ") + "; no certificate can be issued, because the CA's key is not in files/pki"
			r.Needed = "files/pki/etcd/NAME.crt and NAME.key for each member, valid for server and client authentication and signed by " +
				"the CA in files/pki/ca/ca.crt"
			r.Hint = "have the certificates signed by the CA; if it is Pigsty's own CA, restore files/pki/ca/ca.key"
			return &r
		}}
}

// namesFree requires that files/pki has no certificate of another host under the name of a new
// member. A former member's etcd_seq must not be reused, and this detects such reuse before
// the member is added.
func namesFree(names ...string) Safeguard {
	return Safeguard{Name: "certificate-name", Show: "openssl x509 -in files/pki/etcd/NAME.crt -noout -text",
		Holds: func(v View) error {
			if v.Admin.External || !v.layout(anyHost).TLS {
				return nil
			}
			for _, name := range names {
				member := v.MemberName(name)
				old, kept := v.Admin.Issued[member]
				if !kept || issued(name)(v) == nil {
					continue
				}
				if err := pki.Taken(old, pki.Leaf{Name: member, Host: hostPart(v.ClientURL(name))}); err != nil {
					return &Refusal{Host: name, Found: fmt.Sprintf("the new member would be named %s, but files/pki/etcd/%s.crt already exists: %v", member, member, err), Needed: "a member name that has not been used before",
						Hint: fmt.Sprintf("give the host a different etcd_seq; or, if the former member is permanently gone, "+
							"move files/pki/etcd/%s.* elsewhere", member)}
				}
			}
			return nil
		}}
}

// A signingRequest describes a certificate that an external CA has to sign.
type signingRequest struct {
	name     string
	template *x509.Certificate
}

// request writes signing requests for the certificates that a refusal reports as missing, and
// adds instructions to the refusal. It writes only to files/pki.
func (s *Site) request(r *Refusal) {
	var paths []string
	for _, m := range r.missing {
		path, err := s.PKI.RequestLike(s.Random, m.name, m.template)
		if err != nil {
			r.Hint += fmt.Sprintf("; the signing request could not be written: %v", err)
			return
		}
		paths = append(paths, path)
	}
	r.Hint = fmt.Sprintf("have the CA sign these requests for server and client authentication, with the requested names: %s. "+
		"Save each certificate as %s, where its key already is, and run the same command again. If it is Pigsty's own CA, "+
		"restore files/pki/ca/ca.key instead",
		strings.Join(paths, ", "), s.PKI.CertPath("NAME"))
}
