package lifecycle

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A rebuild cannot be tried on one member, and the former cluster is gone before a client can try the new one.
// So the clients are judged by their files, before the first change.

// clientSafeguards require that the new cluster accepts each known client that the former one accepted.
func (p CreateCluster) clientSafeguards(v view.View, data procedure.MemberData) []plan.Safeguard {
	token := data.Record.Token
	former, _ := plan.FormerMemberConfigs(v) // same-settings reports the errors
	former = slices.DeleteFunc(former, func(m plan.MemberConfig) bool { return m.Values["initial-cluster-token"] == token })
	if len(former) == 0 {
		return nil
	}
	name := former[0].Host
	before := admissionOn(v, name, former[0].Values)
	after := admissionOn(v, name, plan.WithOverrides(plan.FoundingSettings(v, name, token).Values,
		settings.Values{"advertise-client-urls": v.ClientURL(name)}))
	var refusals plan.RefusalList
	for _, c := range knownClients(v) {
		if why := after.whyRejected(c); why != "" && before.whyRejected(c) == "" {
			const hint = "correct the client's file, or the inventory's settings for etcd"
			refusals = append(refusals, procedure.RefuseRejectedClient(c.host, c.Path, why, hint))
		}
	}
	return []plan.Safeguard{procedure.ClientsAreAccepted(refusals)}
}

// A knownClient is a Patroni or a vip-manager of this cluster whose files could be read.
type knownClient struct {
	clients.Client
	host    string
	request probe.Request // to its first endpoint
	cert    []byte        // nil if it has none, or that was not read
}

func knownClients(v view.View) (all []knownClient) {
	for _, h := range v.Hosts {
		for _, c := range h.FoundClients {
			a := c.Access(h.Facts)
			isKnown := c.Kind != clients.Other && a.Unknown == nil && len(a.Endpoints) > 0
			if isKnown && plan.ListsThisCluster(v, h.Name, plan.EndpointChange{}.RefreshFor(h.Name, c).File, h.Facts.Files[c.Path].Content) {
				a.Request.URL = a.URL(a.Endpoints[0])
				all = append(all, knownClient{c, h.Name, a.Request, h.Facts.Files[a.Request.Cert].Content})
			}
		}
	}
	return all
}

// An admission is what a member requires of a connection.
type admission struct {
	values settings.Values
	trust  []byte // the CAs for client certificates; nil if unknown
}

func admissionOn(v view.View, name string, values settings.Values) admission {
	return admission{values, v.HostOrZero(name).Facts.Files[values[plan.ClientCASetting]].Content}
}

// whyRejected returns "" if nothing is known to keep a client out.
func (a admission) whyRejected(c knownClient) string {
	servesTLS := strings.Contains(a.values["advertise-client-urls"], "https:")
	needsCert := servesTLS && (a.values[plan.ClientCASetting] != "" || a.values["client-cert-auth"] == "true")
	canJudgeCert := certs.Leaf(c.cert) != nil && len(a.trust) > 0
	switch {
	case servesTLS && !c.request.UsesTLS():
		return "it does not use TLS"
	case !servesTLS && c.request.UsesTLS() && c.Kind == clients.Patroni: // vip-manager goes by the endpoint
		return "it uses TLS, and the members would not"
	case needsCert && c.request.Cert == "":
		return "it has no client certificate"
	case needsCert && canJudgeCert && !pki.SignedBy(c.cert, a.trust):
		return "no CA in " + a.values[plan.ClientCASetting] + " has signed its certificate"
	case c.request.API == probe.V2 && a.values["enable-v2"] != "true":
		return "it needs enable-v2"
	case c.request.API == probe.Gateway && a.values["enable-grpc-gateway"] == "false":
		return "it needs enable-grpc-gateway"
	}
	return ""
}
