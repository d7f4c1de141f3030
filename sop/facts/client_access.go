package facts

import (
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientAccess returns how a client uses etcd. If only root can read its settings, a Patroni is
// assumed to use the gateway of this cluster, and a vip-manager its gRPC API.
func ClientAccess(v view.View, h view.HostView, c clients.Client) (a clients.Access, assumed bool) {
	a = c.Access(h.Facts)
	if c.Kind == clients.VIPManager && vipManagerUsesV2(h) {
		a.Request.API = probe.V2
	}
	if installed := h.InstalledPatronis[c.Path]; installed != "" {
		a.Request.ListsBeforeLogin = a.Discovers && !dcs.Member{Version: installed}.LogsIn()
	}
	if view.CheckReadableIn(h.Name, h.Facts, c.Files(h.Facts)...) == nil {
		a.Request.Anonymous = view.CheckReadableIn(h.Name, h.Facts, h.Facts.Units[c.Unit].EnvFiles...) != nil
		return a, a.Request.Anonymous
	}
	a = clients.Access{Endpoints: v.VoterURLs(), Request: probe.Request{API: probe.Gateway, Reads: "/", Anonymous: true}}
	if c.Kind == clients.VIPManager {
		a.Request.API = probe.GRPC
	}
	return a, true
}

func vipManagerUsesV2(h view.HostView) bool {
	for _, path := range plan.VIPManagerPaths(h) {
		if is, known := version.Parse(h.Facts.Programs[path].Version); known {
			return is.Before(2, 0, 0)
		}
	}
	return false
}

// ClientCertificateAdvice is for an admin host that has no certificate which the members accept.
const ClientCertificateAdvice = "Copy files/pki from the admin host that created the cluster, " +
	"name your installer's CA with etcd_ca_cert_from and etcd_ca_key_from in the inventory, or name a client certificate " +
	"with ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY."
