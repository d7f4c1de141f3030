package layout

import (
	"context"
	"net/netip"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
)

// runningClients is what the templates need for a Patroni and a vip-manager that really run.
type runningClients struct {
	VIP netip.Prefix
	// ClientTLSDir has copies of the member's TLS files, because the user postgres cannot read its key.
	ClientTLSDir string
}

// HasDatabase reports whether the first members are database hosts.
func (l Layout) HasDatabase() bool { return l.Scope != "" }

// HasVIP reports whether the database hosts have vip-manager.
func (l Layout) HasVIP() bool {
	return slices.ContainsFunc(l.Clients, func(c Client) bool { return c.Service == "vip-manager" })
}

// InstallDatabase adds the units and files that Patroni and vip-manager need to reach etcd, and starts
// nothing. The hosts must have their packages.
func (c *Cluster) InstallDatabase(ctx context.Context, reach func(address string) host.Host, vip netip.Prefix) error {
	site := *c
	site.running = runningClients{VIP: vip, ClientTLSDir: "/etc/patroni/tls/etcd"}
	return parallel.Each(c.Members, func(h Host) error {
		files, err := site.files("database", h)
		if err != nil {
			return err
		}
		copies, err := site.clientCertificates(ctx, reach(h.Address))
		if err != nil {
			return err
		}
		_, err = host.DoAll(ctx, reach(h.Address), append(files, copies...))
		return err
	})
}

// clientCertificates returns the actions that fill ClientTLSDir.
func (c *Cluster) clientCertificates(ctx context.Context, on host.Host) (acts []host.Act, err error) {
	if !c.TLS() {
		return nil, nil
	}
	facts, err := on.Look(ctx, host.Question{Files: []string{c.CA, c.Pairs[0].Cert, c.Pairs[0].Key}})
	for name, f := range facts.Files {
		acts = append(acts, host.WriteFile{
			Path: path.Join(c.running.ClientTLSDir, path.Base(name)), Content: f.Content,
			Owner: "postgres", Group: "postgres", Mode: f.Mode, Secret: true,
		})
	}
	return acts, err
}
