package rotation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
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

// Traits implements plan.HasTraits.
func (p RotateCerts) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{CertPurpose: plan.RenewsCerts}
}

// Asks implements ScopeWidener: it needs the certificate that each member presents.
func (p RotateCerts) Asks(s *view.Scope) { s.ServedCerts = true }

// Plan implements Procedure. It does not refuse for certificates that expire soon, because
// it is the remedy for them.
func (p RotateCerts) Plan(v view.View) (plan.Plan, error) {
	if err := step.CheckSuppliedCerts(v); err != nil { // it may be the reason why no member answers
		return plan.Plan{}, err
	}
	if procedure.UsesTLS(v) && len(HostsWithExpiredCerts(v)) > 0 {
		return p.planExpired(v), nil
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint().Add("; only root can check whether "+
			"the certificates have expired, so a dry run needs -sudo for that"))
	}
	if !procedure.UsesTLS(v) {
		return plan.OnlyWarning(v, advice.NewNote("this cluster has no TLS, so there is nothing to renew")), nil
	}
	pl := plan.Plan{
		Needs:   slices.Concat(p.safeguards(), procedure.AllMembersReachable()),
		Reached: procedure.AllMembersReachable(),
	}
	plan.Warn(&pl, v, p.unrenewedWarnings(v)...)
	members := slices.DeleteFunc(procedure.RollingOrder(v), func(m view.Member) bool { return !p.installsSupplied(v, v.HostOf(m)) })
	if !v.Admin.External || len(members) == 0 {
		canSign := signingSafeguards(guard.ReachableHostNames(v))
		members, pl.Needs = procedure.RollingOrder(v), slices.Insert(pl.Needs, len(p.safeguards()), canSign...)
	}
	for i, m := range members {
		procedure.AddStages(&pl, renewMember(v, m, step.RenewedSince(p.Since), i > 0, p.Soak))
		step.WarnOfSuppliedCerts(&pl, v, v.HostOf(m))
	}
	if len(members) < len(v.Members) && v.Admin.External {
		plan.Warn(&pl, v, advice.NewNote(othersKeepTheirCerts))
	}
	return step.UnlessDone(pl, v), nil
}

const othersKeepTheirCerts = "the CA's key is not in files/pki, so the other members keep their certificates"

func (p RotateCerts) safeguards() []plan.Safeguard {
	return guard.ClusterServes(
		guard.NothingPending(),
		guard.InventoryAgrees(),
		guard.ClocksAgree(),
		guard.SameCA(),
	)
}

// signingSafeguards are those of a run that issues the certificates of some hosts.
func signingSafeguards(hosts []string) []plan.Safeguard {
	return []plan.Safeguard{step.CanSignUnlessSupplied(hosts...), step.VariablesEqual(varname.CertValidity)}
}

// installsSupplied reports whether a host gets certificates that the user has supplied, or has got them.
func (p RotateCerts) installsSupplied(v view.View, h string) bool {
	return step.HasSuppliedCerts(v, h) || slices.ContainsFunc(v.ManagedPairs(h), func(pair view.KeyPair) bool {
		last := step.LastRenewal(pair, v)
		return last.Replaces != "" && !last.At.Before(p.Since)
	})
}

// HostsWithExpiredCerts returns the hosts whose certificate has expired. Their members keep running, but new
// connections to them fail.
func HostsWithExpiredCerts(v view.View) []string {
	return slices.DeleteFunc(guard.ReachableHostNames(v), func(name string) bool {
		return !slices.ContainsFunc(v.ManagedPairs(name), func(p view.KeyPair) bool {
			text, err := step.PEMContent(v, plan.PEMFile{Host: name, Path: p.Cert})
			return err == nil && !v.Taken.Before(pki.NotAfter(text))
		})
	})
}

// planExpired renews the certificates of a cluster in which some or all have expired. It renews all
// at once, because a rolling renewal checks each member before the next, and a member with an
// expired certificate accepts no connections.
func (p RotateCerts) planExpired(v view.View) plan.Plan {
	names := guard.ReachableHostNames(v)
	pl := plan.Plan{
		NoCluster: true,
		Needs: []plan.Safeguard{
			guard.InventoryValid(),
			guard.NotManagedByKubeadm(),
			guard.AllHostsReachable(),
			guard.ClocksAgree(),
			procedure.CaForCreate(),
		},
	}
	plan.Warn(&pl, v, advice.Notef("certificates have expired on %s: all are renewed at once, "+
		"and the members load them without a restart", strings.Join(HostsWithExpiredCerts(v), ", ")))
	needsSigning := func(h string) bool { return !p.installsSupplied(v, h) }
	switch {
	case !v.Admin.External || slices.ContainsFunc(HostsWithExpiredCerts(v), needsSigning):
		pl.Needs = append(pl.Needs, signingSafeguards(names)...)
	case slices.ContainsFunc(names, needsSigning):
		names = slices.DeleteFunc(names, needsSigning)
		plan.Warn(&pl, v, advice.NewNote(othersKeepTheirCerts))
	}
	var steps []plan.Step
	for _, h := range names {
		step.WarnOfSuppliedCerts(&pl, v, h)
		issue, writes := step.RenewCerts(v, h, step.RenewedSince(p.Since))
		steps = append(append(steps, issue), writes...)
	}
	steps = append(steps, plan.Step{
		ID:           plan.StepWaitCluster,
		Title:        "wait until the members answer",
		Until:        plan.All(guard.QuorumHolds().Holds, guard.HasLeader),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	})
	pl.Stages = []plan.Stage{{Title: "renew all certificates", Steps: steps}}
	return pl
}

// renewMember returns the stage that renews one member's certificates. New ones are issued only
// if the last ones do not satisfy fresh.
func renewMember(v view.View, m view.Member, fresh func(view.KeyPair) plan.Condition,
	followsAnother bool, soak time.Duration, needs ...plan.Safeguard) plan.Stage {
	h := v.HostOf(m)
	issue, writes := step.RenewCerts(v, h, fresh)
	issue.Needs = slices.Concat([]plan.Safeguard{guard.SameCA()}, issue.Needs, needs)
	steps := []plan.Step{issue}
	if followsAnother && soak > 0 && len(writes) > 0 {
		steps = append(steps, procedure.SoakBeforeChange(h, soak, writes[0].Until))
	}
	for _, write := range writes {
		write.Needs = slices.Concat(procedure.VotersAgree(guard.EveryVoterAnswers()), write.Needs, needs)
		steps = append(steps, write)
	}
	return procedure.Stage("renew the certificate of "+v.MemberName(h),
		append(steps, waitUntilPresented(h, issue.Until))...)
}

func waitUntilPresented(h string, issued plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitCertServed,
		Title:        "wait until the member presents it",
		Host:         h,
		Until:        plan.All(issued, presentsIssuedCert(h), guard.MemberAnswers(h), guard.HasLeader),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// unrenewedWarnings returns a warning for each certificate that this procedure does not renew.
func (p RotateCerts) unrenewedWarnings(v view.View) []advice.Note {
	const not = "is not renewed by this command; renew it with its issuer"
	var all []advice.Note
	name := func(host, cert string) {
		if cert != "" && !(plan.IsMemberHost(v, host) && plan.IsManagedCert(v, host, cert)) {
			all = append(all, advice.NoteOn(host, "%s on %s %s", cert, host, not))
		}
	}
	for _, a := range plan.FoundClientFiles(v.Hosts...) {
		if c, ok := plan.ClientTLSOf(v.HostOrZero(a.Host), a); ok && plan.UsesCluster(v, a) {
			name(a.Host, c.Cert)
			if a.File == view.VIPConf && plan.IsMemberFile(v, plan.PEMFile{Host: a.Host, Path: c.Cert}) {
				all = append(all, advice.NoteOn(a.Host, "vip-manager on %s uses %s and reads it only at its start; "+
					"restart it before the old certificate expires", a.Host, c.Cert))
			}
		}
	}
	for _, m := range v.Members {
		for _, pair := range view.ConfiguredPairs(v, v.HostOf(m)) {
			name(pair.Host, pair.Cert)
		}
	}
	for _, h := range plan.InfraHosts(v) {
		if _, member := v.At(h); member {
			continue
		}
		if f := v.HostOrZero(h).Facts.Files[config.EnvPath]; f.Exists {
			name(h, config.InfraCertPath)
		}
	}
	slices.SortFunc(all, advice.CompareNotes)
	return all
}

// presentsIssuedCert holds when the member on a host presents the certificate that was most recently
// issued for it.
func presentsIssuedCert(name string) plan.Condition {
	return func(v view.View) error {
		want, err := pki.Fingerprint(step.LastRenewal(guard.ServerPair(v, name), v).Cert)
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
