package engine

import (
	"context"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// patronisAcceptCerts returns a failing safeguard if a Patroni would reject a certificate of the plan. A Patroni
// that cannot be asked counts too, unless the cluster serves nobody yet.
func (cc clientChecker) patronisAcceptCerts(ctx context.Context, pl plan.Plan, v view.View) []plan.Safeguard {
	flawed := rules.FlawedCerts(pl, v)
	if len(flawed) == 0 {
		return nil
	}
	hosts, instances := patronisWithTLS(v)
	var refusals plan.RefusalList
	for i, strictness := range cc.observer.ReadTLSStrictness(ctx, v, hosts, instances) {
		verdict := "Patroni on " + hosts[i] + " would reject it"
		switch {
		case strictness == observe.TLSStrict:
		case strictness == observe.TLSUnknown && v.Linear:
			verdict = "Patroni on " + hosts[i] + " may reject it: its Python could not be asked"
		default:
			continue
		}
		refusals = append(refusals, &plan.Refusal{
			Host:   hosts[i],
			Found:  strings.Join(textfmt.Strings(flawed), "; ") + ", and " + verdict,
			Needed: "certificates that pass OpenSSL's strict checks",
			Hint:   flawed[0].HowToReplace(v),
		})
	}
	if len(refusals) == 0 {
		return nil
	}
	return []plan.Safeguard{plan.Waivable(plan.Safeguard{
		Name:  safeguard.CertificateStrict,
		Show:  show.Shell("openssl x509 -noout -text -in " + advice.QuoteArgument(flawed[0].File)),
		Holds: func(view.View) error { return refusals },
	})}
}

// patronisWithTLS returns the instances that may verify this cluster's certificates, and their hosts.
func patronisWithTLS(v view.View) (hosts []string, instances map[string][]clients.PatroniInstance) {
	instances = map[string][]clients.PatroniInstance{}
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			mayUseTLS := i.Etcd.TLS || i.Etcd.CA != "" || i.Unreadable != nil
			if mayUseTLS && plan.InstanceMayUseCluster(v, h, i) {
				instances[h.Name] = append(instances[h.Name], i)
			}
		}
		if len(instances[h.Name]) > 0 {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts, instances
}
