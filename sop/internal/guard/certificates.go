package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MinCertValidity is the minimum remaining validity of the members' certificates. If they are
// issued for less than twice that, HalfCertValidity applies instead.
const MinCertValidity = 30 * 24 * time.Hour

// HalfCertValidity is half the validity period of issued certificates.
func HalfCertValidity(v view.View) time.Duration {
	return cmp.Or(v.Wanted.CertValidity, pki.DefaultValidity) / 2
}

// CertsValidFor requires that each voter's certificate is signed by a CA in its host's CA file,
// names that host, and is valid for some more time.
func CertsValidFor(left time.Duration) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Certificates, func(v view.View) error {
		var all plan.RefusalList
		var hidden error
		if !v.LayoutOn(view.AnyHost).TLS {
			return nil
		}
		for _, m := range v.Voters() {
			name := v.HostOf(m)
			h, ok := v.Host(name)
			if !ok || !h.Reachable() {
				continue
			}
			caFile := v.LayoutOn(name).CA
			for _, p := range v.ManagedPairs(name) {
				hidden = cmp.Or(view.CheckReadableIn(name, h.Facts, p.Cert, caFile), hidden)
				crt, ca := h.Facts.Files[p.Cert], h.Facts.Files[caFile]
				if !crt.Exists || crt.Problem != "" || ca.Problem != "" {
					continue // configured differently, or unreadable
				}
				if err := p.CheckCert(v, crt.Content, ca.Content, min(left, HalfCertValidity(v))); err != nil {
					hint := advice.Say(fmt.Sprintf("compare %s and %s on this host with those of the other members, "+
						"and correct them before etcd restarts: with the wrong files the member may not rejoin", caFile, p.Cert))
					if p.CheckCert(v, crt.Content, ca.Content, 0) == nil {
						hint = advice.Say("renew the certificate: %s", advice.Run(advice.TargetRotateCerts))
					}
					all = append(all, &plan.Refusal{
						Host:  name,
						Found: err.Error(),
						Needed: "a certificate that is signed by the cluster's " +
							"CA and does not expire soon",
						Hint: hint,
					})
				}
			}
		}
		return all.OrElse(hidden)
	}))
}

// SameCA requires that the CA in files/pki is the one that the members use. With a second CA,
// every new member would be rejected.
func SameCA() plan.Safeguard {
	return plan.Check(safeguard.CA, func(v view.View) error {
		switch {
		case !v.LayoutOn(view.AnyHost).TLS:
			return nil
		case v.Admin.CAProblem != "":
			return &plan.Refusal{Found: v.Admin.CAProblem, Needed: "the cluster's CA in files/pki",
				Hint: advice.Say("correct the files, or copy files/pki from the admin host that created the cluster")}
		case v.Admin.CA == "":
			return &plan.Refusal{
				Found:  "there is no CA in files/pki next to the inventory",
				Needed: "the CA that signed the members' certificates",
				Hint: advice.Say("copy files/pki from the admin host that created the cluster; " +
					"the members would reject certificates from a new CA"),
			}
		}
		var hidden error
		for _, m := range v.Voters() {
			switch err := CheckCAOn(v, v.HostOf(m)); {
			case plan.IsHiddenError(err):
				hidden = err
			case err != nil:
				return err
			}
		}
		return hidden
	})
}

// sameCAIfPresent is SameCA for a procedure that issues no certificate, and so needs no CA in files/pki.
func sameCAIfPresent() plan.Safeguard {
	s := SameCA()
	s.Holds = func(v view.View) error {
		if v.Admin.CA == "" {
			return nil
		}
		return SameCA().Holds(v)
	}
	return s
}

// CheckCAOn compares the CA on a host, if it is readable, with the one in files/pki.
func CheckCAOn(v view.View, name string) error {
	h, _ := v.Host(name)
	f := h.Facts.Files[v.LayoutOn(name).CA]
	if err := view.CheckReadableOn(v, name, v.LayoutOn(name).CA); err != nil {
		return err
	}
	if !f.Exists || f.Problem != "" {
		return nil
	}
	// The host may trust other CAs too, for example during a CA rotation.
	if !v.TrustsCA(f.Content) {
		return &plan.Refusal{
			Host:   name,
			Found:  "the member does not trust the CA in files/pki",
			Needed: "the same CA on all members and in files/pki",
			Hint:   advice.Say("copy files/pki from the admin host that created the cluster"),
		}
	}
	return nil
}

// --- external CA ---

// CertificatesProvided applies with an external CA. It requires that the hosts' certificates are
// in files/pki, match their keys, and would be accepted by the members.
func CertificatesProvided(names ...string) plan.Safeguard {
	return plan.Check(safeguard.CertificateGiven, func(v view.View) error {
		if !v.Admin.External || !v.LayoutOn(view.AnyHost).TLS {
			return nil
		}
		var r plan.Refusal
		var found []string
		var missing []view.KeyPair
		for _, name := range names {
			if err := CertsIssued(name)(v); plan.IsHiddenError(err) {
				return err
			}
			missing = append(missing, PairsToIssue(v, name)...)
		}
		for _, p := range missing {
			name, member, text := p.Host, p.FileName(v), PairIsIssued(p, v).Error()
			if p.StoredCert(v) != nil {
				text = fmt.Sprintf("files/pki/etcd/%s.crt: %s", member, text)
			} else if problem := v.Admin.Unusable[member]; problem != "" {
				text = fmt.Sprintf("files/pki/etcd/%s.crt and .key: %s", member, problem)
			}
			if r.Host == "" {
				r.Host = name
			}
			found = append(found, text)
			r.SigningRequests = append(r.SigningRequests, plan.SigningRequest{
				Name:     member,
				Template: plan.CertTemplate(p, v),
			})
		}
		if len(found) == 0 {
			return nil
		}
		r.Found = strings.Join(found, "; ") + "; no certificate can be issued, " +
			"because the CA's key is not in files/pki"
		r.Needed = "files/pki/etcd/NAME.crt and NAME.key for each member, " +
			"valid for server and client authentication and signed by " +
			"the CA in files/pki/ca/ca.crt"
		r.Hint = advice.Say("have the certificates signed by the CA; if its key was in files/pki, restore files/pki/ca/ca.key")
		return &r
	})
}

// CertNamesFree requires that files/pki has no certificate of another host under the name of a new
// member. A former member's etcd_seq must not be reused, and this detects such reuse before
// the member is added.
func CertNamesFree(names ...string) plan.Safeguard {
	return plan.Check(safeguard.CertificateName, func(v view.View) error {
		if v.Admin.External || !v.LayoutOn(view.AnyHost).TLS {
			return nil
		}
		for _, name := range names {
			member := v.MemberName(name)
			old, kept := v.Admin.Issued[member]
			if !kept || CertsIssued(name)(v) == nil || v.IsForOldAddress(name, old) {
				continue
			}
			if err := pki.Taken(old, pki.Leaf{Name: member, Host: view.HostOfURL(v.ClientURL(name))}); err != nil {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("the new member would be named %s, "+
						"but files/pki/etcd/%s.crt already exists: %v",
						member, member, err),
					Needed: "a member name that has not been used before",
					Hint: advice.Say(fmt.Sprintf("give the host a different etcd_seq; or, "+
						"if the former member is permanently gone, "+
						"move files/pki/etcd/%s.* elsewhere", member)),
				}
			}
		}
		return nil
	})
}

// PairIsKept holds when the pair on the host is valid and stays. On the host of a new member, that
// applies to a separate pair, and to one that etcdrill has no replacement for.
func PairIsKept(p view.KeyPair, v view.View) error {
	if !v.HasOwnTLSFiles(p.Host) && p.Role == view.ServerRole && (!v.Admin.External || p.StoredCert(v) != nil) {
		return fmt.Errorf("%s has no member yet", p.Host)
	}
	return cmp.Or(p.CheckFiles(v), p.CheckCert(v, p.CertOnHost(v), v.Admin.CACert, 0))
}

// PairIsIssued holds when files/pki has a valid pair that can replace the one on the host.
func PairIsIssued(p view.KeyPair, v view.View) error {
	cert := p.StoredCert(v)
	if cert == nil {
		return fmt.Errorf("no certificate was issued for %s", p.FileName(v))
	}
	if old := plan.PreviousCert(p, v); old != nil && !v.Admin.External && !certs.Covers(certs.Leaf(cert), old) {
		return fmt.Errorf("the certificate of %s in files/pki lacks the subject or names of %s on %s",
			p.FileName(v), p.Cert, p.Host)
	}
	if missing := view.MissingSharedNames(p, v, cert); len(missing) > 0 && !v.Admin.External {
		return fmt.Errorf("the certificate of %s in files/pki does not name %s", p.FileName(v), strings.Join(missing, ", "))
	}
	// A new certificate does not outlive its CA.
	return p.CheckCert(v, cert, v.Admin.CACert, min(MinCertValidity, HalfCertValidity(v), pki.NotAfter(v.Admin.Signer).Sub(v.Taken)))
}

// PairsToIssue returns a host's pairs that are valid neither on the host nor in files/pki.
func PairsToIssue(v view.View, h string) []view.KeyPair {
	return slices.DeleteFunc(v.ManagedPairs(h), func(p view.KeyPair) bool {
		return plan.AnyOf(func(v view.View) error { return PairIsKept(p, v) }, func(v view.View) error { return PairIsIssued(p, v) })(v) == nil
	})
}

// CertsIssued holds when no pair has to be issued for a host.
func CertsIssued(h string) plan.Condition {
	return func(v view.View) error {
		missing := PairsToIssue(v, h)
		if len(missing) == 0 {
			return nil
		}
		if err := PairIsKept(missing[0], v); plan.IsHiddenError(err) && v.HasOwnTLSFiles(h) {
			return err
		}
		return PairIsIssued(missing[0], v)
	}
}

// CanSignLocally requires that the CA's key is on the admin host, so that certificates can be
// signed, and that the CA does not expire soon.
func CanSignLocally() plan.Safeguard {
	return plan.Check(safeguard.CAKey, func(v view.View) error {
		if v.Admin.External {
			return &plan.Refusal{
				Found:  "the CA's key is not in files/pki, so certificates are signed externally",
				Needed: "the CA's key",
				Hint: advice.Say("put renewed certificates from the CA into files/pki/etcd; " +
					"a run that is no dry run writes the signing requests for them"),
			}
		}
		if ends := pki.NotAfter(v.Admin.Signer); v.Admin.Signer != nil && ends.Sub(v.Taken) < MinCertValidity {
			return &plan.Refusal{
				Found: fmt.Sprintf("the CA expires at %s, and new certificates would expire with it",
					ends.Format(time.RFC3339)),
				Needed: "a CA that is valid for at least 30 more days",
				Hint: advice.Say("rotate the CA: %s, then -ca=sign, then -ca=retire",
					advice.RotateCA(view.Trust)),
			}
		}
		return nil
	})
}

// CASignedMember checks that the CA in files/pki has signed the certificate of a member. Unlike
// SameCA, it accepts members whose own files are wrong.
func CASignedMember() plan.Safeguard {
	s := SameCA()
	s.Holds = func(v view.View) error {
		if v.IsOwnCAInUse() && v.Taken.Before(pki.NotAfter(v.Admin.Signer)) {
			return nil
		}
		return &plan.Refusal{
			Found:  "files/pki has no valid CA that signed the certificate of any member",
			Needed: "the cluster's CA in files/pki",
			Hint:   advice.Say("copy files/pki from the admin host that created the cluster"),
		}
	}
	return s
}
