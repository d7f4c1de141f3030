package step

import (
	"cmp"
	"crypto/x509"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member keeps a valid pair that is on its host. Otherwise a pair is issued in files/pki and
// then written to the host.

// IssueCerts returns the step that issues a host's certificates, if etcdrill is the issuer.
func IssueCerts(v view.View, h string) []plan.Step { return issueStep(v, h, guard.SameCA()) }

func issueStep(v view.View, h string, needs ...plan.Safeguard) []plan.Step {
	if !v.LayoutOn(h).TLS || v.Admin.External {
		return nil
	}
	return []plan.Step{{
		ID:    plan.StepIssueCert,
		Title: "issue the certificate",
		Host:  h,
		Act:   plan.IssueCert{Host: h},
		Until: guard.CertsIssued(h),
		Needs: needs,
	}}
}

// installTLS returns the steps that give a host the CA file and the pairs that it lacks.
func installTLS(v view.View, h string) []plan.Step {
	if !v.LayoutOn(h).TLS {
		return nil
	}
	steps := []plan.Step{writeTLSFile(h, view.CACert, v.LayoutOn(h).CA)}
	for _, p := range v.ManagedPairs(h) {
		steps = append(steps, writePair(p)...)
	}
	return steps
}

// RepairTLS replaces the TLS files that are wrong. etcd reads its certificate and key at
// each handshake, but its CA only at its start: restart says that the CA is replaced.
func RepairTLS(v view.View, s view.MemberState) (steps []plan.Step, restart bool) {
	h := s.Host
	var writes []plan.Step
	if restart = view.TrustProblem(v, h) != nil; restart {
		writes = append(writes, writeTLSFile(h, view.CACert, v.LayoutOn(h).CA))
	}
	replacesPairs := view.CertProblem(v, h) != nil || s.Crash.Kind == view.CrashKeyMismatch
	if replacesPairs {
		for _, p := range v.ManagedPairs(h) {
			writes = append(writes, writePair(p)...)
		}
	}
	var files []string
	for _, w := range writes {
		if a, ok := w.Act.(plan.Install); ok && w.Until(v) != nil {
			files = append(files, plan.InstallPath(a))
		}
	}
	oneUse := guard.TLSFilesHaveOneUse(h, files...)
	// A certificate under the member's name is then its own, even if it is for a former address.
	ownsName := s.Listed && s.Member.Name == v.MemberName(h) && !v.SharesName(s.Member)
	switch {
	case replacesPairs && ownsName:
		steps = issueStep(v, h, oneUse)
	case replacesPairs:
		steps = issueStep(v, h, oneUse, guard.CertNamesFree(h))
	}
	for _, w := range writes {
		steps = append(steps, WithSafeguards(w, oneUse, guard.CASignedMember(), guard.CertificatesProvided(h)))
	}
	return steps, restart
}

func writePair(p view.KeyPair) []plan.Step {
	steps := []plan.Step{writeTLSFile(p.Host, view.ServerKey, p.Key), writeTLSFile(p.Host, view.ServerCert, p.Cert)}
	for i, s := range steps {
		isKept := func(v view.View) error { return guard.PairIsKept(p, v) }
		isIssued := func(v view.View) error { return guard.PairIsIssued(p, v) }
		steps[i].Until = plan.AnyOf(isKept, plan.All(s.Until, isIssued))
	}
	return steps
}

// peerCertificate returns the certificate that a new member will present to its peers.
func peerCertificate(v view.View, h string) *x509.Certificate {
	p := guard.ServerPair(v, h)
	for _, o := range v.ManagedPairs(h) {
		if o.Role == view.PeerRole || o.Role == view.PeerClientRole {
			p = o
		}
	}
	if guard.PairIsKept(p, v) == nil {
		return certs.Leaf(p.CertOnHost(v))
	}
	return plan.CertTemplate(p, v)
}

// writeTLSFile returns the step that writes one TLS file from files/pki.
func writeTLSFile(h string, f view.File, file string) plan.Step {
	a := plan.Install{Host: h, File: f}
	if file != f.Path() {
		a.At = file
	}
	return plan.Step{
		ID:    plan.WriteStepIDs[f],
		Title: "write " + cmp.Or(a.At, string(f)),
		Host:  h,
		Act:   a,
		Until: guard.FileInstalled(a),
	}
}
