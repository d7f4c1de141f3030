package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// RotateCerts gives every member a new certificate, from the current CA and for its
// existing key.
//
// etcd reads its certificate at each handshake, so nothing is restarted and no connection
// is closed. The key does not change, so certificate and key always match. Members are
// renewed one at a time, each after the previous one has presented its new certificate.
//
// Its goal is that every member presents a certificate that was issued after Since.
type RotateCerts struct {
	Since time.Time
	Soak  time.Duration // pause between two members
}

// String implements Procedure.
func (p RotateCerts) String() string { return "rotateCerts" }

// Asks implements ScopeWidener: it needs the certificate that each member presents.
func (p RotateCerts) Asks(s *Scope) { s.Serving = true }

// Plan implements Procedure. It does not refuse for certificates that expire soon, because
// it is the remedy for them.
func (p RotateCerts) Plan(v View) (Plan, error) {
	if v.layout(anyHost).TLS && len(v.ended()) > 0 {
		return p.revive(v), nil
	}
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status; only root can check whether the certificates have expired, " +
			"so a dry run needs -sudo for that")
	}
	if !v.layout(anyHost).TLS {
		return Plan{Warnings: []string{"this cluster has no TLS, so there is nothing to renew"}}, nil
	}
	plan := Plan{
		Needs: slices.Concat([]Safeguard{
			inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), nothingPending(), inventoryAgrees(),
			clocksAgree(), sameCA(), signsHere(), everyVoterAnswers(), membersAreHosts(),
		}),
		Reached:  []Safeguard{everyVoterAnswers(), membersAreHosts()},
		Warnings: p.clients(v),
	}
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		plan.Needs = append(plan.Needs, ownKey(h))
		fresh := renewedSince(p.Since)
		plan.Stages = append(plan.Stages, Stage{"renew the certificate of " + v.MemberName(h), renewMember(v, m, fresh, len(plan.Stages) > 0, p.Soak)})
	}
	return plan.ifOpen(v), nil
}

// ended returns the hosts whose certificate has expired. Their members keep running, but new
// connections to them fail.
func (v View) ended() []string {
	return slices.DeleteFunc(v.reachableNames(), func(name string) bool {
		return !slices.ContainsFunc(managedPairs(v, name), func(p keyPair) bool {
			text, err := v.pem(pemFile{name, p.cert})
			return err == nil && !v.Taken.Before(pki.NotAfter(text))
		})
	})
}

// revive renews the certificates of a cluster in which some or all have expired. It renews all
// at once, because a rolling renewal checks each member before the next, and a member with an
// expired certificate accepts no connections.
func (p RotateCerts) revive(v View) Plan {
	names := v.reachableNames()
	plan := Plan{NoCluster: true, Needs: []Safeguard{inventorySound(), notKubeadm(), allReachable(), clocksAgree(), caForCreate(), signsHere()},
		Warnings: []string{"certificates have expired on " + strings.Join(v.ended(), ", ") + ": all are renewed at once, " +
			"and the members load them without a restart"}}
	var steps []Step
	for _, h := range names {
		plan.Needs = append(plan.Needs, ownKey(h))
		issue, writes := renewSteps(v, h, renewedSince(p.Since))
		steps = append(append(steps, issue), writes...)
	}
	steps = append(steps, Step{ID: StepWaitCluster, Title: "wait until the members answer", Until: All(quorate().Holds, hasLeader), Patience: Starting, Etcd: true})
	plan.Stages = []Stage{{"renew all certificates", steps}}
	return plan
}

// renewMember returns the steps that renew one member's certificates. New ones are issued only
// if the last ones do not satisfy fresh.
func renewMember(v View, m Member, fresh func(keyPair) Condition, another bool, soak time.Duration, needs ...Safeguard) []Step {
	h := v.HostOf(m)
	issue, writes := renewSteps(v, h, fresh)
	issue.Needs = slices.Concat([]Safeguard{sameCA()}, issue.Needs, needs)
	steps := []Step{issue}
	for i, write := range writes {
		if i == 0 && another && soak > 0 {
			steps = append(steps, Step{ID: StepSoak, Title: "soak", Host: h, Until: write.Until, Rest: soak, Patience: Settling, Longer: soak})
		}
		write.Needs = slices.Concat([]Safeguard{quorate(), oneCluster(), sameList(), everyVoterAnswers()}, write.Needs, needs)
		steps = append(steps, write)
	}
	return append(steps, Step{ID: StepWaitCertServed, Title: "wait until the member presents it", Host: h, Until: All(issue.Until, serves(h), answers(h), hasLeader), Patience: Starting, Etcd: true})
}

// clients returns a warning for each certificate that this procedure does not renew.
func (p RotateCerts) clients(v View) []string {
	const not = "is not renewed by this command; renew it with its issuer"
	var all []string
	name := func(host, cert string) {
		if cert != "" && !(v.isMemberHost(host) && isManagedCert(v, host, cert)) {
			all = append(all, fmt.Sprintf("%s on %s %s", cert, host, not))
		}
	}
	for _, a := range foundFiles(v.Hosts...) {
		if c, ok := clientTLSIn(a.Host, a.File, a.path(), v.hostView(a.Host).Facts.Files[a.path()].Content); ok && usesCluster(v, a) {
			name(a.Host, c.Cert)
			if a.File == VIPConf && isMemberFile(v, pemFile{a.Host, c.Cert}) {
				all = append(all, fmt.Sprintf("vip-manager on %s uses %s and reads it only at its start; restart it before the old certificate expires", a.Host, c.Cert))
			}
		}
	}
	for _, m := range v.Members {
		for _, pair := range configuredPairs(v, v.HostOf(m)) {
			name(pair.host, pair.cert)
		}
	}
	for _, h := range v.infraHosts() {
		if _, member := v.At(h); member {
			continue
		}
		if f := v.hostView(h).Facts.Files[config.EnvPath]; f.Exists {
			name(h, config.InfraCertPath)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// serves holds when the member on a host presents the certificate that was most recently
// issued for it.
func serves(name string) Condition {
	return func(v View) error {
		want, err := pki.Fingerprint(serverPair(v, name).renewal(v).Cert)
		if err != nil {
			return fmt.Errorf("certificate of %s: %w", name, err)
		}
		m, _ := v.At(name)
		switch l := v.LookOf(m.ID); {
		case l.Served == "":
			return fmt.Errorf("the certificate that %s presents is not known yet", name)
		case l.Served != want:
			return fmt.Errorf("%s still presents a different certificate", name)
		}
		return nil
	}
}

// signsHere requires that the CA's key is on the admin host, so that certificates can be
// signed, and that the CA does not expire soon.
func signsHere() Safeguard {
	return Safeguard{Name: "ca-key", Show: "ls files/pki/ca/ca.key",
		Holds: func(v View) error {
			if v.Admin.External {
				return &Refusal{Found: "the CA's key is not in files/pki, so certificates are signed externally", Needed: "the CA's key",
					Hint: "have the CA sign the requests in files/pki/csr, and copy each certificate to its host; " +
						"etcd loads it at the next TLS handshake"}
			}
			if ends := pki.NotAfter(v.Admin.Signer); v.Admin.Signer != nil && ends.Sub(v.Taken) < certificatesLast {
				return &Refusal{Found: fmt.Sprintf("the CA expires at %s, and new certificates would expire with it", ends.Format(time.RFC3339)), Needed: "a CA that is valid for at least 30 more days",
					Hint: "rotate the CA: rotateCerts -ca=trust, then -ca=sign, then -ca=retire"}
			}
			return nil
		}}
}

// signByHand returns the manual command that signs a member's certificate request. Without
// -days, openssl issues a certificate for 30 days.
func (v View) signByHand(request, member string) string {
	days := cmp.Or(v.Wanted.CertValidity, pki.DefaultValidity) / (24 * time.Hour)
	return shell.Sprintf("openssl x509 -req -copy_extensions copy -days %d -CA files/pki/ca/ca.crt -CAkey files/pki/ca/ca.key -in %s -out files/pki/etcd/%s.crt", max(days, 1), request, member)
}
