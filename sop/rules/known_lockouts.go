package rules

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A change to the whole cluster cannot be tried on one member, and an upgrade cannot be rolled
// back once it is complete. So they are refused if they are known to lock a client out.

// WithKnownLockouts puts that refusal before all other safeguards of a plan, whose hints might
// advise turning off what the client uses.
func WithKnownLockouts(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	enablesAuth := slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		return plan.KindOf(s.Act) == plan.ActEnableAuth && s.Until(v) != nil
	})
	target := plan.TraitsOf(p).TargetVersion
	mayServeV2 := func(release string) bool { return version.Etcd(release).Lacks(version.OmitsV2API) }
	dropsV2 := target != "" && !mayServeV2(target) && slices.ContainsFunc(v.Versions(), mayServeV2)
	if !enablesAuth && !dropsV2 {
		return pl
	}
	var refusals plan.RefusalList
	for _, h := range v.Hosts {
		for _, c := range h.FoundClients {
			a, assumed := facts.ClientAccess(v, h, c)
			isListed := func(m view.Member) bool { return plan.ListsMember(v, a.Endpoints, h.Name, m) }
			if assumed || !slices.ContainsFunc(v.Members, isListed) {
				continue
			}
			if dropsV2 && a.Request.API == probe.V2 {
				patroni := show.PatroniOn(v, h.Name)
				if c.Kind == clients.Patroni {
					patroni = show.PatroniWithFile(v, h.Name, c.Path)
				}
				refusals = append(refusals, &plan.Refusal{
					Host: h.Name,
					Found: fmt.Sprintf("the client with %s uses the v2 API, which etcd %s does not have",
						c.Path, target),
					Needed: "clients that use the v3 API",
					Hint:   advice.Say("keep enable-v2 until every client uses v3: ").Join(patroni.MoveToV3()),
				})
			}
			name := commonName(h, a.Request.Cert)
			sendsNameToGateway := a.Request.API == probe.Gateway && name != ""
			if enablesAuth && sendsNameToGateway && checksClientCerts(v) {
				refusals = append(refusals, &plan.Refusal{
					Host: h.Name,
					Found: fmt.Sprintf("Patroni's certificate %s has the common name %s, "+
						"and the members have client-cert-auth; "+
						"with authentication, etcd's HTTP gateway rejects such a certificate", a.Request.Cert, name),
					Needed: "a certificate without a common name",
					Hint:   advice.Say("give Patroni such a certificate, then run the same command again"),
				})
			}
		}
	}
	if len(refusals) > 0 {
		known := ClientsAccepted()
		known.Holds = func(view.View) error { return refusals }
		pl.Needs = slices.Concat([]plan.Safeguard{known}, pl.Needs)
	}
	return pl
}

// commonName returns the common name of a certificate on a host; "" if it has none or was not read.
func commonName(h view.HostView, file string) string {
	if cert := certs.Leaf(h.Facts.Files[file].Content); cert != nil {
		return cert.Subject.CommonName
	}
	return ""
}

// checksClientCerts reports whether any member has client-cert-auth.
func checksClientCerts(v view.View) bool {
	return slices.ContainsFunc(v.Members, func(m view.Member) bool {
		return view.InstallationOn(v, v.HostOf(m)).Next.Values["client-cert-auth"] == "true"
	})
}
