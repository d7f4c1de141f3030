package fault

import (
	"cmp"
	"net/netip"
	"net/url"

	"github.com/etcdrill/etcdrill/sop/config"
)

// Paths says where a member has its files. Without TLS, only DataDir is set.
type Paths struct{ DataDir, CA, Cert, Key string }

func (g *Ground) paths(host string) Paths {
	if g.Layout == nil {
		return Paths{config.DefaultDataDir, config.CAPath, config.ServerCertPath, config.ServerKeyPath}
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
