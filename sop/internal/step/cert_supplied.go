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
	return cert, p.CheckCert(v, cert, v.Admin.CACert, guard.MinCertValidity)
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

// SuppliedCertWarnings say what a renewal does with the certificates that were supplied for a host.
func SuppliedCertWarnings(v view.View, h string) (all []string) {
	for _, p := range view.ManagedPairs(v, h) {
		cert, unfit := SuppliedCert(p, v)
		if cert == nil {
			continue
		}
		file := "files/pki/etcd/" + p.FileName(v) + ".crt"
		text := fmt.Sprintf("%s was supplied, and is installed on %s in place of a renewed certificate", file, h)
		lost := missingFrom(certs.Names(certs.Leaf(cert)), certs.Names(certs.Leaf(p.CertOnHost(v))))
		switch {
		case unfit != nil && KeyIsInPKI(p, v):
			text = fmt.Sprintf("%s is replaced, and kept as %s.supplied-TIME: %v", file, file, unfit)
		case unfit != nil:
			text = fmt.Sprintf("%s is not installed: %v", file, unfit)
		case len(lost) > 0:
			text += "; it lacks these names of the present one: " + strings.Join(lost, ", ")
		}
		all = append(all, text)
	}
	return all
}
