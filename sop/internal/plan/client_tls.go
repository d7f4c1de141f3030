package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

// ParseClientTLS parses the TLS settings from a client's configuration file.
func ParseClientTLS(name string, kind view.File, from string, content []byte) (ClientTLS, bool) {
	c := ClientTLS{Host: name, From: from, Kind: kind}
	if kind == view.EnvFile {
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return c, false
		}
		c.CA, c.Cert, c.Key = env.CAFile, env.CertFile, env.KeyFile
	} else {
		s := ClientHandshake(kind, content, "https://any")
		c.CA, c.Cert, c.Key = s.CA, s.Cert, s.Key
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
		for _, a := range ClientTLSConfigs(view.HostOrZero(v, name)) {
			f := facts.Files[RefreshPath(a)]
			if !f.Exists || f.Problem != "" {
				continue
			}
			if own, _ := EndpointsIn(a.File, f.Content); !ListsThisCluster(v, name, a.File, f.Content) && !(IsMemberHost(v, name) && listsOnlyLoopback(v, name, own)) {
				if s, _ := ListStatusOf(v, Refresh{Host: name, File: a.File, At: a.At}); s != ListOverridden {
					continue
				}
			}
			c, ok := ParseClientTLS(name, a.File, RefreshPath(a), f.Content)
			if !ok {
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

// A PEMFile is a certificate file on a host.
type PEMFile struct{ Host, Path string }

// IsMemberFile reports whether f is the CA file or a managed certificate of the member on its host.
func IsMemberFile(v view.View, f PEMFile) bool {
	return IsMemberHost(v, f.Host) && (f.Path == view.LayoutOn(v, f.Host).CA || IsManagedCert(v, f.Host, f.Path))
}
