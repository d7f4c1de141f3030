package step

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A user gives a member another name by putting a certificate with that name into files/pki. A renewal
// installs it, and issues none.

// SuppliedCert returns the certificate in files/pki if the user has put it there to replace the host's, and
// why it cannot be installed. One that is merely out of date is older than the host's, and has no other names.
func SuppliedCert(p view.KeyPair, v view.View) (cert []byte, unfit error) {
	stored, current := certs.Leaf(p.StoredCert(v)), certs.Leaf(p.CertOnHost(v))
	if stored == nil || current == nil || stored.Equal(current) {
		return nil, nil
	}
	cert = pki.First(p.StoredCert(v))
	last := view.AdminExtrasOf(&v.Admin).RecordedCerts.Renewed[p.FileName(v)]
	isOwn := bytes.Equal(last.Cert, cert) && last.Replaces == ""
	addsNames := KeyIsInPKI(p, v) && len(missingFrom(certs.Names(current), certs.Names(stored))) > 0
	switch {
	case isOwn || !stored.NotBefore.After(current.NotBefore) && !addsNames:
		return nil, nil
	case !KeyIsInPKI(p, v):
		return cert, errors.New("it is not for the key that the member has")
	case stored.Subject.CommonName != current.Subject.CommonName:
		return cert, errors.New("it has another common name, which peers and etcd's authentication may check")
	case !pki.SignedBy(cert, v.Admin.Signer):
		return cert, fmt.Errorf("it is not signed by the CA %s", CAName(v.Admin.Signer))
	}
	if err := p.CheckCert(v, cert, v.Admin.CACert, guard.MinCertValidity); err != nil {
		return cert, err
	}
	for _, url := range urlsInUse(p, v) {
		if name := view.HostOfURL(url); current.VerifyHostname(name) == nil && stored.VerifyHostname(name) != nil {
			return cert, fmt.Errorf("it lacks the name %s, and %s is in use", name, url)
		}
	}
	return cert, nil
}

// urlsInUse returns the URLs at which a pair may be presented: the member's own, and the known clients' endpoints.
func urlsInUse(p view.KeyPair, v view.View) []string {
	values := view.InstallationOn(v, p.Host).Next.Values
	urls := settings.Items(values["listen-peer-urls"])
	if p.Role == view.PeerRole {
		return urls
	}
	if p.Role != view.ServerRole {
		return nil
	}
	urls = slices.Concat(urls, settings.Items(values["listen-client-urls"]), settings.Items(values["listen-metrics-urls"]))
	for _, h := range v.Hosts {
		urls = append(urls, slices.DeleteFunc(clientEndpointsOn(h), func(url string) bool {
			return h.Name != p.Host && view.IsHostLocal(url)
		})...)
	}
	return slices.DeleteFunc(urls, func(url string) bool { return strings.HasPrefix(url, "http://") })
}

func clientEndpointsOn(h view.HostView) (all []string) {
	for _, c := range view.HostExtrasOf(&h).FoundClients {
		all = append(all, plan.ClientEndpoints(h, c)...)
	}
	for _, a := range plan.ClientTLSConfigs(h) {
		listed, _ := plan.EndpointsIn(a.File, h.Facts.Files[plan.RefreshPath(a)].Content) // status reports the error
		all = append(all, listed...)
	}
	return all
}

// IsOnlyCopy reports whether a renewal would overwrite a certificate in files/pki that exists nowhere else.
func IsOnlyCopy(p view.KeyPair, v view.View) bool {
	stored := certs.Leaf(p.StoredCert(v))
	last := view.AdminExtrasOf(&v.Admin).RecordedCerts.Renewed[p.FileName(v)]
	isRecorded := last.Replaces == "" && stored.Equal(certs.Leaf(last.Cert))
	return KeyIsInPKI(p, v) && !isRecorded && !stored.Equal(certs.Leaf(p.CertOnHost(v)))
}

func missingFrom(have, wanted []string) []string {
	return slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return slices.Contains(have, name) })
}

// HasSuppliedCerts reports whether files/pki has a certificate to install for each pair of a host.
func HasSuppliedCerts(v view.View, h string) bool {
	pairs := view.ManagedPairs(v, h)
	return len(pairs) > 0 && !slices.ContainsFunc(pairs, func(p view.KeyPair) bool {
		cert, unfit := SuppliedCert(p, v)
		return cert == nil || unfit != nil
	})
}

func canSignUnlessSupplied(h string) plan.Safeguard {
	s := guard.CanSignLocally()
	canSign := s.Holds
	s.Holds = func(v view.View) error {
		if HasSuppliedCerts(v, h) {
			return nil
		}
		return canSign(v)
	}
	return s
}

// WarnOfSuppliedCerts says what a renewal does with the certificates that were supplied for a host. The
// end of the run repeats it, unless a certificate is installed and loses no name.
func WarnOfSuppliedCerts(pl *plan.Plan, v view.View, h string) {
	for _, p := range view.ManagedPairs(v, h) {
		cert, unfit := SuppliedCert(p, v)
		file := "files/pki/etcd/" + p.FileName(v) + ".crt"
		if cert == nil && IsOnlyCopy(p, v) {
			cert, unfit = p.StoredCert(v), errors.New("it is not newer than the member's, and adds no name")
		}
		if cert == nil {
			continue
		}
		text := fmt.Sprintf("%s was supplied, and is installed on %s in place of a renewed certificate", file, h)
		lost := missingFrom(certs.Names(certs.Leaf(cert)), certs.Names(certs.Leaf(p.CertOnHost(v))))
		switch {
		case unfit != nil && KeyIsInPKI(p, v):
			text = fmt.Sprintf("%s is replaced, and kept as %s.supplied-TIME: %v", file, file, unfit)
		case unfit != nil:
			text = fmt.Sprintf("%s is not installed: %v", file, unfit)
		case len(lost) > 0:
			text += "; it lacks these names of the present one: " + strings.Join(lost, ", ")
		default:
			pl.Warnings = append(pl.Warnings, text)
			continue
		}
		plan.WarnOfFollowUp(pl, text)
	}
}
