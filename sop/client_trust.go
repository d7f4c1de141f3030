package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A client's configuration file names the files with its trusted CAs and its certificate.
// Programs read these at different times. Patroni and etcdctl read them for each connection.
// etcd reads its certificate at each handshake and its trusted CAs at startup. vip-manager
// reads all of them at startup.

// A clientTLS holds the TLS files with which a known client connects to etcd.
type clientTLS struct {
	Host string
	From string // the configuration file that names them
	Kind File

	CA, Cert, Key string // paths; empty if not configured
}

// clientTLSIn parses the TLS settings from a client's configuration file.
func clientTLSIn(name string, kind File, from string, content []byte) (clientTLS, bool) {
	c := clientTLS{Host: name, From: from, Kind: kind}
	if kind == EnvFile {
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return c, false
		}
		c.CA, c.Cert, c.Key = env.CAFile, env.CertFile, env.KeyFile
	} else {
		s := handshake(kind, content, "https://any")
		c.CA, c.Cert, c.Key = s.CA, s.Cert, s.Key
	}
	return c, c.CA != "" || c.Cert != ""
}

// clientPaths returns the configuration files that hold clients' TLS settings, each with its
// kind.
func clientPaths(h HostView) []Refresh {
	return slices.Concat(foundFiles(h), patronictlFiles(h.Name), []Refresh{{Host: h.Name, File: EnvFile}})
}

// knownClients returns this cluster's clients whose files can be read, on PostgreSQL, infra
// and admin hosts. A member's own TLS files are omitted, except for vip-manager, which has to
// be restarted when they change.
func (v View) knownClients() []clientTLS {
	var all []clientTLS
	for _, name := range v.referenceHosts() {
		facts, err := v.facts(name)
		if err != nil {
			continue // a safeguard reports this
		}
		for _, a := range clientPaths(v.hostView(name)) {
			f := facts.Files[a.path()]
			if !f.Exists || f.Problem != "" {
				continue
			}
			if own, _ := endpointsIn(a.File, f.Content); !v.meets(name, a.File, f.Content) && !(v.isMemberHost(name) && v.byLoopback(name, own)) {
				if s, _ := v.standingOf(Refresh{Host: name, File: a.File, At: a.At}); s != overridden {
					continue
				}
			}
			c, ok := clientTLSIn(name, a.File, a.path(), f.Content)
			if !ok {
				continue
			}
			for _, p := range []*string{&c.CA, &c.Cert} {
				if f, asked := facts.Files[*p]; asked && !f.Exists || c.Kind != VIPConf && isMemberFile(v, pemFile{name, *p}) {
					*p = "" // it is missing, or is rotated with the member
				}
			}
			all = append(all, c)
		}
	}
	return all
}

// askTrust adds the TLS files of a host's clients to q. It takes their paths from the previous
// observation.
func askTrust(q *host.Question, name string, known HostView) {
	for _, a := range clientPaths(known) {
		f := known.Facts.Files[a.path()]
		if !f.Exists || f.Problem != "" {
			continue
		}
		c, _ := clientTLSIn(name, a.File, a.path(), f.Content)
		for _, p := range []string{c.CA, c.Cert} {
			if p != "" && !slices.Contains(q.Files, p) {
				q.Files = append(q.Files, p)
			}
		}
	}
}

// A pemFile is a certificate file on a host.
type pemFile struct{ Host, Path string }

// trustFiles returns the trust bundles with which known clients verify members, without
// duplicates.
func (v View) trustFiles() []pemFile {
	return filesOf(v, func(c clientTLS) string { return c.CA })
}

// certFiles returns the certificates that known clients present.
func (v View) certFiles() []pemFile {
	return filesOf(v, func(c clientTLS) string { return c.Cert })
}

func isMemberFile(v View, f pemFile) bool {
	return v.isMemberHost(f.Host) && (f.Path == v.layout(f.Host).CA || isManagedCert(v, f.Host, f.Path))
}

func filesOf(v View, path func(clientTLS) string) []pemFile {
	var all []pemFile
	for _, c := range v.knownClients() {
		if f := (pemFile{c.Host, path(c)}); f.Path != "" && !isMemberFile(v, f) && !slices.Contains(all, f) {
			all = append(all, f)
		}
	}
	return all
}

// pem returns the content of a certificate file on a host, or an error that says why it is
// unavailable.
func (v View) pem(f pemFile) ([]byte, error) {
	facts, err := v.facts(f.Host)
	if err != nil {
		return nil, err
	}
	if err := hiddenIn(f.Host, facts, f.Path); err != nil {
		return nil, err
	}
	switch got := facts.Files[f.Path]; {
	case !got.Exists:
		return nil, fmt.Errorf("%s does not exist on %s", f.Path, f.Host)
	case got.Problem != "":
		return nil, fmt.Errorf("%s on %s cannot be read: %s", f.Path, f.Host, got.Problem)
	case pki.NotAfter(got.Content).IsZero():
		return nil, fmt.Errorf("%s on %s contains no readable certificate", f.Path, f.Host)
	default:
		return got.Content, nil
	}
}

// trustsAll holds when a file contains both the signing CA and the other CA, which is the next
// or the previous one.
func trustsAll(f pemFile) Condition {
	return func(v View) error {
		if v.Admin.otherCA() == nil {
			return fmt.Errorf("the new CA has not been created yet")
		}
		text, err := v.pem(f)
		if err != nil {
			return err
		}
		for _, ca := range [][]byte{v.Admin.Signer, v.Admin.otherCA()} {
			if !pki.HoldsCerts(text, ca) {
				return fmt.Errorf("%s on %s does not contain the CA %s", f.Path, f.Host, caName(ca))
			}
		}
		return nil
	}
}

// trustsNone holds when a file does not contain the non-signing CA, or when that CA no longer
// exists.
func trustsNone(f pemFile) Condition {
	return func(v View) error {
		ca := v.Admin.otherCA()
		if ca == nil {
			return nil
		}
		text, err := v.pem(f)
		if err != nil {
			return err
		}
		if !pki.HoldsNone(text, ca) {
			return fmt.Errorf("%s on %s still contains the CA %s", f.Path, f.Host, caName(ca))
		}
		return nil
	}
}

// startedSince holds when a unit on a host was started after the given files last changed, or
// is not running. In both cases it has read the files or will read them.
func startedSince(name, unit string, paths ...string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		u := facts.Units[unit]
		if !u.Runs() {
			return nil
		}
		for _, p := range paths {
			if f := facts.Files[p]; p != "" && f.Exists && !u.Since.After(f.Changed) {
				return fmt.Errorf("%s on %s was started before %s was changed, and reads that file only at startup", strings.TrimSuffix(unit, ".service"), name, p)
			}
		}
		return nil
	}
}

// readsTrust holds when the member on a host has loaded its current trust bundle.
func readsTrust(name string) Condition {
	return func(v View) error { return startedSince(name, v.unit(name), v.layout(name).CA)(v) }
}

// hasRead holds when a client has loaded the current content of the given files.
func (c clientTLS) hasRead(paths ...string) Condition {
	return func(v View) error {
		if c.Kind != VIPConf {
			return nil // it reads them for each connection
		}
		return startedSince(c.Host, v.hostView(c.Host).clientAt(c.From).Unit, paths...)(v)
	}
}

func caName(certPEM []byte) string {
	name, print := pki.Named(certPEM)
	return fmt.Sprintf("%s (%s)", name, print)
}
