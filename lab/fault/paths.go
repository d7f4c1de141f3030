package fault

import (
	"cmp"
	"net/netip"
	"net/url"

	"github.com/etcdrill/etcdrill/sop/config"
)

// Paths says where a member has its files.
type Paths struct {
	DataDir       string
	CA, Cert, Key string // empty without TLS
	WALDir        string // empty if the WAL is in DataDir
	Conf          string // the file with the member's settings, which may be the unit
	Listed        string // the name of the host in the inventory; empty for its address
}

func (g *Ground) paths(host string) Paths {
	if g.Layout == nil {
		return Paths{DataDir: config.DefaultDataDir, CA: config.CAPath, Cert: config.ServerCertPath, Key: config.ServerKeyPath, Conf: config.ConfPath}
	}
	return g.Layout(host)
}

// needsPigsty is the probe of a fault that writes etcd's configuration.
func needsPigsty(g *Ground) error {
	if g.Layout == nil {
		return nil
	}
	return unsupported(g, "the fault needs Pigsty's layout")
}

// hostOf returns the address of the host in a member's URL.
func (g *Ground) hostOf(text string) (string, bool) {
	u, err := url.Parse(text)
	if err != nil {
		return "", false
	}
	a, err := netip.ParseAddr(cmp.Or(g.Addresses[u.Hostname()], u.Hostname()))
	return a.String(), err == nil
}
