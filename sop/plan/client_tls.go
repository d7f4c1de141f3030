package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A client's configuration file names the files with its trusted CAs and its certificate.
// Programs read these at different times. Patroni and etcdctl read them for each connection.
// etcd reads its certificate at each handshake and its trusted CAs at startup. vip-manager
// reads all of them at startup.

// A ClientTLS holds the TLS files with which a known client connects to etcd.
type ClientTLS struct {
	Host string
	From string // the configuration file that names them
	Kind view.File

	CA, Cert, Key string // paths; empty if not configured
}

// ClientTLSOf returns the TLS settings of the client that reads a file on a host.
func ClientTLSOf(h view.HostView, a Refresh) (ClientTLS, bool) {
	c := ClientTLS{Host: h.Name, From: RefreshPath(a), Kind: a.File}
	switch a.File {
	case view.EnvFile:
		if env, err := config.ParseClientEnv(h.Facts.Files[c.From].Content); err == nil {
			c.CA, c.Cert, c.Key = env.CAFile, env.CertFile, env.KeyFile
		}
	case view.PatroniConf, view.PatronictlConf:
		e := PatroniReading(h, c.From).Etcd
		mayUseTLS := e.TLS || (e.CA != "" && !e.ByURL) // the members that it discovers have their own scheme
		if mayUseTLS {
			c.CA, c.Cert, c.Key = e.CA, e.Cert, e.Key
		}
	case view.VIPConf:
		if m, err := config.ParseVIPManager(h.Facts.Files[c.From].Content); err == nil {
			c.CA, c.Cert, c.Key = m.CA, m.Cert, m.Key
		}
	}
	return c, c.CA != "" || c.Cert != ""
}

// ClientTLSConfigs returns the configuration files that hold clients' TLS settings, each with its
// kind.
func ClientTLSConfigs(h view.HostView) []Refresh {
	return slices.Concat(FoundClientFiles(h), PatronictlFiles(h.Name), []Refresh{{Host: h.Name, File: view.EnvFile}})
}

// KnownClients returns this cluster's clients whose files can be read, on PostgreSQL, infra
// and admin hosts. A member's own TLS files are omitted, except for vip-manager, which has to
// be restarted when they change.
func KnownClients(v view.View) []ClientTLS {
	var all []ClientTLS
	for _, name := range EndpointListHosts(v) {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			continue // a safeguard reports this
		}
		for _, a := range ClientTLSConfigs(v.HostOrZero(name)) {
			f := facts.Files[RefreshPath(a)]
			if !f.Exists || f.Problem != "" {
				continue
			}
			c, ok := ClientTLSOf(v.HostOrZero(name), a)
			if !ok || !hasTLSWithMembers(v, c, a, facts.Files) {
				continue
			}
			for _, p := range []*string{&c.CA, &c.Cert} {
				if f, asked := facts.Files[*p]; asked && !f.Exists || c.Kind != view.VIPConf && IsMemberFile(v, PEMFile{name, *p}) {
					*p = "" // it is missing, or is rotated with the member
				}
			}
			all = append(all, c)
		}
	}
	return all
}

// hasTLSWithMembers is false for a client of another cluster, and for one whose proxy has a CA of its own.
func hasTLSWithMembers(v view.View, c ClientTLS, a Refresh, files map[string]host.File) bool {
	content := files[c.From].Content
	own, _ := EndpointsIn(a.File, content) // an invalid file lists nothing
	usesOwnMember := IsMemberHost(v, c.Host) && listsOnlyLoopback(v, c.Host, own)
	if usesOwnMember || ListsThisCluster(v, c.Host, a.File, content) {
		return true
	}
	s, _ := ListStatusOf(v, Refresh{Host: c.Host, File: a.File, At: a.At})
	if s == ListProxied {
		return pki.HoldsCerts(files[c.CA].Content, v.Admin.Signer)
	}
	return s == ListOverridden
}

// A PEMFile is a certificate file on a host.
type PEMFile struct{ Host, Path string }

// IsMemberFile reports whether f is the CA file or a managed certificate of the member on its host.
func IsMemberFile(v view.View, f PEMFile) bool {
	return IsMemberHost(v, f.Host) && (f.Path == v.LayoutOn(f.Host).CA || IsManagedCert(v, f.Host, f.Path))
}
