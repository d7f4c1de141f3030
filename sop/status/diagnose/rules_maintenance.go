package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// maintenanceRules are about a cluster that serves.
func maintenanceRules() []Rule {
	return []Rule{
		{ID: "tls-expiring", Severity: advice.SeverityWarning, explains: []string{safeguard.Certificates}, detect: certificatesExpiring,
			Cause: advice.KnownCause("A certificate expires soon; after that, no peer or client can connect " +
				"to the member.")},
		{ID: "ca-rotation-unfinished", Severity: advice.SeverityInfo, detect: rotationUnfinished,
			isUnfinishedChange: true,
			Cause:              advice.KnownCause("A CA rotation was started and not finished.")},
		{ID: "versions-mixed", Severity: advice.SeverityInfo, explains: []string{safeguard.Versions}, detect: versionsMixed,
			Cause: advice.KnownCause("etcd supports mixed minor versions only during an upgrade or a downgrade.")},
		{ID: "version-unsupported", Severity: advice.SeverityWarning, detect: versionsUnsupported,
			Cause: advice.KnownCause("etcdrill does not support this version of etcd, so status cannot check everything, " +
				"and only repairs and snapshots run.")},
		{ID: "version-newer", Severity: advice.SeverityInfo, detect: versionsNewerThanKnown,
			Cause: advice.KnownCause("A release of etcd, Patroni or vip-manager may behave in ways that etcdrill does not expect.")},
		{ID: "clock-skew", Severity: advice.SeverityInfo, explains: []string{safeguard.Clocks}, detect: clockSkew,
			Cause: advice.KnownCause("A host's clock is more than a second off, so it may reject a certificate " +
				"that was just issued.")},
		{ID: "unit-disabled", Severity: advice.SeverityInfo, detect: unitsDisabled,
			Cause: advice.KnownCause("The member runs, but will not start after a reboot.")},
		{ID: "voter-count", Severity: advice.SeverityInfo, detect: findingsOfNotes(voterCountNotes, ""),
			Cause: advice.KnownCause("A cluster needs three voters to tolerate one failure, and five to tolerate two.")},
		{ID: "member-name-shared", Severity: advice.SeverityInfo, detect: sharedNames,
			Cause: advice.KnownCause("Several members have the same name, so logs and metrics do not distinguish them.")},
		{ID: "data-set-aside", Severity: advice.SeverityInfo, detect: dataSetAside,
			Cause: advice.KnownCause("Procedures move old data aside instead of deleting it, " +
				"and it takes space until you delete it.")},
	}
}

func certificatesExpiring(v view.View) (all []advice.Finding) {
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return s.Alive }) {
		cert, err := step.PEMContent(v, plan.PEMFile{Host: s.Host, Path: v.LayoutOn(s.Host).Cert})
		if err != nil || !v.LayoutOn(view.AnyHost).TLS || view.CertProblem(v, s.Host) != nil {
			continue
		}
		left := min(guard.MinCertValidity, guard.HalfCertValidity(v))
		ends, f := pki.NotAfter(cert), advice.Finding{Host: s.Host,
			Advice: advice.Steps{advice.Do(advice.Run(advice.TargetRotateCerts))}}
		what := "the certificate on " + s.Host
		if caEnds := pki.NotAfter(v.Admin.Signer); len(v.Admin.Signer) > 0 && caEnds.Sub(v.Taken) < left {
			ends = caEnds
			what = "the CA of " + s.Host
			f.Recommend(advice.Run(advice.TargetRotateCerts).WithValue(advice.FlagCA, "trust"))
		}
		if f.Message = what + " expires on " + ends.UTC().Format("2006-01-02 15:04 MST"); ends.Sub(v.Taken) < left {
			all = append(all, f)
		}
	}
	return all
}

func rotationUnfinished(v view.View) (all []advice.Finding) {
	for _, text := range rotation.RotationFindings(v.Admin) {
		all = append(all, advice.Finding{Message: text,
			Advice: advice.Steps{advice.Say("Run the next phase when the clients are ready for it.")}})
	}
	return all
}

func versionsMixed(v view.View) []advice.Finding {
	r, running := predict.FirstRefusal(v, []plan.Safeguard{guard.SameMinorVersion()}, nil), v.Versions()
	if r == nil || !v.Linear {
		return nil
	}
	slices.SortFunc(running, func(a, b string) int { return version.Etcd(a).Compare(version.Etcd(b)) })
	f := advice.Finding{Message: "the members run etcd " + strings.Join(running, " and "),
		Advice: advice.Steps{advice.Do(advice.Run(advice.TargetUpgrade, running[len(running)-1]))}}
	if i := slices.IndexFunc(v.Looks, func(l view.Look) bool { return l.Downgrading }); i >= 0 {
		f.Message += ", and a downgrade to " + v.Looks[i].DowngradeTo + " is in progress"
		if len(running) > 1 {
			f.Recommend(advice.Run(advice.TargetUpgrade, running[0]).With(advice.FlagDowngrade))
		}
	}
	return []advice.Finding{f}
}

func clockSkew(v view.View) (all []advice.Finding) {
	for _, r := range plan.RefusalsIn(guard.ClocksAgree().Holds(v)) {
		all = append(all, advice.Finding{Host: r.Host, Message: r.Host + ": " + r.Found,
			Advice: advice.Steps{advice.Say("Set up time synchronization on that host and on the admin host.")}})
	}
	return all
}

func unitsDisabled(v view.View) (all []advice.Finding) {
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return s.Alive && s.Unit.Enabled == "disabled" }) {
		all = append(all, advice.Finding{Host: s.Host,
			Message: v.UnitName(s.Host) + " on " + s.Host + " is disabled",
			Advice:  advice.Steps{advice.Do(adviseStart(s)...)}})
	}
	return all
}

// voterCountNotes reports a number of voters that is too small, or even.
func voterCountNotes(v view.View) []advice.Note {
	switch n := len(v.Voters()); {
	case n > 0 && n < 3:
		return []advice.Note{advice.Notef("production needs three voters or more, and there are %d", n)}
	case n > 0 && n%2 == 0:
		return []advice.Note{advice.Notef("%d voters tolerate no more failures than %d", n, n-1)}
	}
	return nil
}

func sharedNames(v view.View) (all []advice.Finding) {
	for _, m := range census.SharingNames(census.MembersWhere(v, func(r census.Member) bool { return r.Listed })) {
		h := m.Host
		all = append(all, advice.Finding{Host: h,
			Message: fmt.Sprintf("the member on %s shares the name %s with another member", h, m.Name),
			Advice:  advice.Steps{advice.Say("If the name is not this member's, correct it in its configuration, and restart it.")}})
	}
	return all
}

func dataSetAside(v view.View) (all []advice.Finding) {
	for _, note := range setAsideNotes(v) {
		all = append(all, advice.FindingOf(note))
	}
	return all
}

func expiredCA(v view.View) []advice.Finding {
	if !health.CAExpired(v) || v.Exists() {
		return nil
	}
	f := advice.Finding{Message: "the CA in files/pki expired at " + pki.NotAfter(v.Admin.Signer).UTC().Format(time.RFC3339),
		Advice: advice.Steps{advice.Say(rotation.ClientsNeedRenewedCA), advice.Do().Afterwards()}}
	for _, h := range guard.ReachableHostNames(v) {
		if cert := guard.ServerPair(v, h).CertOnHost(v); len(cert) > 0 && !v.IsOwnCAInUse() {
			f.Instruct("The members use another CA. Copy its files/pki from the admin host that replaced this one.")
			return []advice.Finding{f}
		}
	}
	if !rotation.CARenewable(v) {
		f.Instruct("Have its issuer renew it for the same key, and put the result in files/pki/ca/ca.crt.")
		f.Add(rotation.ClientsNeedRenewedCA)
		return []advice.Finding{f}
	}
	f.Recommend(advice.Run(advice.TargetRotateCerts).WithValue(advice.FlagCA, string(plan.RenewCAPhase)))
	if members := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Reachable && !s.HasLostData() }); len(members) > 0 {
		f.Recommend(append(f.Commands(), advice.Run(advice.TargetRepairMember, view.JoinHosts(members)))...)
	}
	return []advice.Finding{f}
}
