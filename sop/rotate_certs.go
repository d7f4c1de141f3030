package sop

import (
	"cmp"
	"fmt"
	"os"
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
			"so run the command without -plan for that")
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
		fresh := All(issued(h), issuedSince(h, p.Since))
		plan.Stages = append(plan.Stages, Stage{"renew the certificate of " + v.MemberName(h), renewMember(v, m, fresh, len(plan.Stages) > 0, p.Soak)})
	}
	return plan.ifOpen(v), nil
}

// ended returns the hosts whose certificate has expired. Their members keep running, but new
// connections to them fail.
func (v View) ended() []string {
	return slices.DeleteFunc(v.reachableNames(), func(name string) bool {
		text, err := v.pem(pemFile{name, v.layout(name).Cert})
		return err != nil || v.Taken.Before(pki.NotAfter(text))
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
		fresh, cert := All(issued(h), issuedSince(h, p.Since)), Install{Host: h, File: ServerCert, At: v.at(h, ServerCert)}
		steps = append(steps,
			Step{ID: StepIssueCert, Title: "issue the certificate", Host: h, Act: RenewCert{h}, Until: fresh, Needs: []Safeguard{signsHere(), ownKey(h)}},
			Step{ID: StepWriteCert, Title: "write " + string(ServerCert), Host: h, Act: cert, Until: All(fresh, inPlace(cert)), Needs: []Safeguard{ownKey(h)}})
	}
	steps = append(steps, Step{ID: StepWaitCluster, Title: "wait until the members answer", Until: All(quorate().Holds, hasLeader), Patience: Starting, Etcd: true})
	plan.Stages = []Stage{{"renew all certificates", steps}}
	return plan
}

// renewMember returns the steps that renew one member's certificate. A new one is issued only
// if the last one does not satisfy fresh.
func renewMember(v View, m Member, fresh Condition, another bool, soak time.Duration, needs ...Safeguard) []Step {
	h := v.HostOf(m)
	cert := Install{Host: h, File: ServerCert, At: v.at(h, ServerCert)}
	steps := []Step{{ID: StepIssueCert, Title: "issue the certificate", Host: h, Act: RenewCert{h}, Until: fresh, Needs: append([]Safeguard{sameCA(), signsHere(), ownKey(h)}, needs...)}}
	if another && soak > 0 {
		steps = append(steps, Step{ID: StepSoak, Title: "soak", Host: h, Until: All(fresh, inPlace(cert)), Rest: soak, Patience: Settling, Longer: soak})
	}
	return append(steps,
		Step{ID: StepWriteCert, Title: "write " + string(ServerCert), Host: h, Act: cert, Until: All(fresh, inPlace(cert)),
			Needs: append([]Safeguard{quorate(), oneCluster(), sameList(), everyVoterAnswers(), ownKey(h)}, needs...)},
		Step{ID: StepWaitCertServed, Title: "wait until the member presents it", Host: h, Until: All(fresh, serves(h), answers(h), hasLeader), Patience: Starting, Etcd: true},
	)
}

// clients returns a warning for each certificate that this procedure does not renew.
func (p RotateCerts) clients(v View) []string {
	const not = "is not renewed by this command; renew it with its issuer"
	var all []string
	name := func(host, cert string) {
		if cert != "" && cert != v.layout(anyHost).Cert {
			all = append(all, fmt.Sprintf("%s on %s %s", cert, host, not))
		}
	}
	for _, r := range []struct {
		f    File
		cert func([]byte) string
	}{
		{PatroniConf, func(b []byte) string { c, _ := config.ParsePatroni(b); return c.Cert }},
		{VIPConf, func(b []byte) string { c, _ := config.ParseVIPManager(b); return c.Cert }},
	} {
		for _, pg := range v.Wanted.Postgres {
			a := Refresh{Host: pg.Host, File: r.f}
			if s, _ := v.standingOf(a); s == editable || s == neighbour || s == overridden {
				name(pg.Host, r.cert(v.hostView(pg.Host).Facts.Files[a.path()].Content))
			}
		}
	}
	for _, m := range v.Members {
		if conf, err := v.installation(v.HostOf(m)).Configured(); err == nil && conf.PeerTLS != nil {
			name(v.HostOf(m), conf.PeerTLS.CertFile)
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

// issuedSince holds when the certificate of a host was issued after since.
func issuedSince(name string, since time.Time) Condition {
	return func(v View) error {
		at, ok := v.Admin.IssuedAt[v.MemberName(name)]
		if !ok || at.Before(since.Truncate(time.Second)) {
			return fmt.Errorf("the certificate of %s was issued before %s", name, since.Format(time.TimeOnly))
		}
		return nil
	}
}

// serves holds when the member on a host presents the certificate that was most recently
// issued for it.
func serves(name string) Condition {
	return func(v View) error {
		want, err := pki.Fingerprint(v.Admin.Issued[v.MemberName(name)])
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

// ownKey requires that the key on a host is the one that its certificate is issued for.
func ownKey(name string) Safeguard {
	return Safeguard{Name: "own-key", Show: "sha256sum /etc/etcd/server.key",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			path := v.at(name, ServerKey)
			if path == "" {
				path = ServerKey.Path()
			}
			if err := hiddenIn(name, facts, path); err != nil {
				return err
			}
			member := v.MemberName(name)
			if want := v.Admin.KeySums[member]; want == "" || facts.Sums[path] != want {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s on this host is not the key of %s in files/pki%s", path, member, because(v.Admin.Unusable[member])),
					Needed: "a copy of the member's current key in files/pki", Hint: "copy files/pki from the admin host that created the cluster"}
			}
			return nil
		}}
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

// RenewCert issues a new certificate for the existing key of the member on a host.
type RenewCert struct{ Host string }

func (a RenewCert) String() string { return "issue a new certificate for " + a.Host }

// ByHand implements Act.
func (a RenewCert) ByHand(v View) []string {
	return []string{v.signByHand(v.MemberName(a.Host))}
}

// signByHand returns the manual command that signs a member's certificate request. Without
// -days, openssl issues a certificate for 30 days.
func (v View) signByHand(member string) string {
	days := cmp.Or(v.Wanted.CertValidity, pki.DefaultValidity) / (24 * time.Hour)
	return shell.Sprintf("openssl x509 -req -copy_extensions copy -days %d -CA files/pki/ca/ca.crt -CAkey files/pki/ca/ca.key -in files/pki/csr/%[2]s.csr -out files/pki/etcd/%[2]s.crt", max(days, 1), member)
}

func (s *Site) renewCert(a RenewCert, v View) (string, error) {
	ca, err := s.PKI.Load()
	if err != nil {
		return "", err
	}
	name := v.MemberName(a.Host)
	old, err := s.PKI.LoadPair(name)
	if err != nil {
		return "", err
	}
	p, err := ca.Renew(s.Random, s.Now(), pki.Leaf{Name: name, Host: a.Host, Validity: v.Wanted.CertValidity}, old)
	if err != nil {
		return "", err
	}
	if err := s.PKI.SavePair(name, p); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s, until %s", name, pki.NotAfter(p.CertPEM).Format(time.DateOnly)), s.datedNow(name)
}

// datedNow sets the modification time of a certificate file from the run's clock.
func (s *Site) datedNow(name string) error {
	now := s.Now()
	if err := os.Chtimes(s.PKI.CertPath(name), now, now); err != nil {
		return fmt.Errorf("set the modification time of the certificate of %s: %w", name, err)
	}
	return nil
}
