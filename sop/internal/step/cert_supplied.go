package step

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A user supplies a certificate for a member's key by putting it into files/pki. A renewal installs it and
// issues none, or is refused.

var errNotPEM = errors.New("it has no certificate in PEM form")

// SuppliedCert returns the certificate in files/pki, with its chain, if the user has put it there to replace
// the host's, and why it cannot be installed.
func SuppliedCert(p view.KeyPair, v view.View) (cert []byte, unfit error) {
	file, current := v.Admin.CertFiles[p.FileName(v)], certs.Leaf(p.CertOnHost(v))
	if len(file) == 0 || current == nil {
		return nil, nil
	}
	chain := certs.All(certs.Chain(file, current.PublicKey, slices.Concat(v.Admin.CACert, p.CertOnHost(v))))
	if len(chain) == 0 {
		return file, errNotPEM
	}
	if !isMeantToReplace(p, v, chain[0], current) {
		return nil, nil
	}
	cert = certs.Encode(chain...)
	return cert, checkReplacement(p, v, cert, current)
}

// isMeantToReplace distinguishes a supplied certificate from one that etcdrill has issued, or that is out of date.
func isMeantToReplace(p view.KeyPair, v view.View, stored, current *x509.Certificate) bool {
	last := v.Admin.RecordedCerts.Renewed[p.FileName(v)]
	isOwnRenewal := last.Replaces == "" && stored.Equal(certs.Leaf(last.Cert))
	if isOwnRenewal || stored.Equal(current) {
		return false
	}
	isNewer := stored.NotBefore.After(current.NotBefore)
	addsNames := len(textfmt.Without(certs.Names(stored), certs.Names(current))) > 0
	if certs.HasKey(stored, current.PublicKey) && (isNewer || addsNames) {
		return true
	}
	storedAt, isKnown := v.Admin.IssuedAt[p.FileName(v)]
	isSuperseded := isKnown && !storedAt.After(v.HostOrZero(p.Host).Facts.Files[p.Cert].Changed)
	mayBeBackdated := v.Admin.External && stored.NotAfter.After(current.NotAfter)
	return !isSuperseded && (isNewer || mayBeBackdated)
}

// checkReplacement says why a member cannot present a certificate in place of its current one.
func checkReplacement(p view.KeyPair, v view.View, cert []byte, current *x509.Certificate) error {
	stored, accepted := certs.Leaf(cert), certs.Encode(certs.Lineage(v.Admin.Signer, v.Admin.CACert)...)
	if OtherCA(v.Admin) != nil { // the two CAs of a rotation may have one root
		accepted = v.Admin.Signer
	} else if certs.SameIssuer(current, stored, v.Admin.CACert) { // the members may use another CA of the bundle
		accepted = v.Admin.CACert
	}
	switch {
	case !certs.HasKey(stored, current.PublicKey):
		return errors.New("it is not for the key that the member has, and a renewal keeps that key")
	case !pki.SignedBy(cert, accepted):
		return fmt.Errorf("no chain leads from its issuer %q to the CA %s; if that is an issuing CA, "+
			"append its certificate to the file", stored.Issuer.CommonName, CAName(v.Admin.Signer))
	}
	if err := p.CheckCert(v, cert, v.Admin.CACert, min(guard.MinCertValidity, guard.HalfCertValidity(v))); err != nil {
		return err
	}
	for _, h := range guard.ReachableHostNames(v) {
		file := v.LayoutOn(h).CA
		trusted := v.HostOrZero(h).Facts.Files[file].Content
		if pki.SignedBy(p.CertOnHost(v), trusted) && !pki.SignedBy(cert, trusted) {
			return fmt.Errorf("the member on %s would reject it: %s has no CA of its chain", h, file)
		}
	}
	return guard.CheckNamesKept(v, p, current, stored)
}

// IsOnlyCopy reports whether a renewal would overwrite a certificate in files/pki that exists nowhere else.
func IsOnlyCopy(p view.KeyPair, v view.View) bool {
	stored := certs.Leaf(p.StoredCert(v))
	last := v.Admin.RecordedCerts.Renewed[p.FileName(v)]
	isRecorded := last.Replaces == "" && stored.Equal(certs.Leaf(last.Cert))
	return KeyIsInPKI(p, v) && !isRecorded && !stored.Equal(certs.Leaf(p.CertOnHost(v)))
}

// HasSuppliedCerts reports whether files/pki has a certificate to install for each pair of a host.
func HasSuppliedCerts(v view.View, h string) bool {
	pairs := v.ManagedPairs(h)
	return len(pairs) > 0 && !slices.ContainsFunc(pairs, func(p view.KeyPair) bool {
		cert, unfit := SuppliedCert(p, v)
		return cert == nil || unfit != nil
	})
}

// CanSignUnlessSupplied requires the CA's key, unless all certificates of some hosts were supplied. Its
// refusal has the signing requests for the others.
func CanSignUnlessSupplied(hosts ...string) plan.Safeguard {
	s := guard.CanSignLocally()
	canSign := s.Holds
	s.Holds = func(v view.View) error {
		if !slices.ContainsFunc(hosts, func(h string) bool { return !HasSuppliedCerts(v, h) }) {
			return nil
		}
		err := canSign(v)
		if r, isRefused := errors.AsType[*plan.Refusal](err); isRefused {
			requestRenewals(r, v, hosts)
		}
		return err
	}
	return s
}

// requestRenewals adds to a refusal the requests for the certificates that an external CA has yet to renew.
func requestRenewals(r *plan.Refusal, v view.View, hosts []string) {
	for _, h := range hosts {
		for _, p := range v.ManagedPairs(h) {
			cert, unfit := SuppliedCert(p, v)
			isSupplied := cert != nil && unfit == nil
			if !v.Admin.External || isSupplied || p.CheckFiles(v) != nil {
				continue
			}
			request := plan.SigningRequest{Name: p.FileName(v), Template: RenewalTemplate(p, v)}
			if !KeyIsInPKI(p, v) {
				request.KeyHost, request.KeyFile = h, p.Key
			}
			r.SigningRequests = append(r.SigningRequests, request)
		}
	}
}

// CheckSuppliedCerts refuses a renewal that would not install every certificate that was supplied.
func CheckSuppliedCerts(v view.View) error {
	var found, hosts []string
	for _, h := range guard.ReachableHostNames(v) {
		if problems := suppliedCertProblems(v, h); len(problems) > 0 {
			found, hosts = append(found, problems...), append(hosts, h)
		}
	}
	if len(found) == 0 || v.Admin.Signer == nil { // the safeguard ca reports that
		return nil
	}
	r := &plan.Refusal{
		Safeguard: safeguard.CertificateGiven,
		Host:      hosts[0],
		Found:     strings.Join(found, "; "),
		Needed:    "a certificate that can replace the member's",
		Hint:      correctionHint(v, hosts),
		Show:      show.Shell("openssl x509 -in %s -noout -text", show.IssuedCert()).On(v, hosts[0]),
	}
	requestRenewals(r, v, hosts)
	return r
}

func correctionHint(v view.View, hosts []string) advice.Text {
	hint := advice.Say("correct the file, or move it away if it is not meant to be installed")
	for _, h := range hosts {
		for _, p := range v.ManagedPairs(h) {
			if _, unfit := SuppliedCert(p, v); errors.Is(unfit, errNotPEM) {
				file := v.Admin.PKIDir.CertPath(p.FileName(v))
				return hint.Add(". To print a DER file as PEM: %s, or a PKCS 7 file: %s",
					advice.RunLocal("openssl", "x509", "-inform", "der", "-in", file),
					advice.RunLocal("openssl", "pkcs7", "-print_certs", "-in", file))
			}
		}
	}
	return hint
}

func suppliedCertProblems(v view.View, h string) (problems []string) {
	var given, missing []string
	for _, p := range v.ManagedPairs(h) {
		switch cert, unfit := SuppliedCert(p, v); {
		case unfit != nil:
			problems = append(problems, fmt.Sprintf("%s cannot be installed: %v", suppliedFile(p, v), unfit))
		case cert != nil:
			given = append(given, suppliedFile(p, v))
		case LastRenewal(p, v).Replaces == "": // otherwise an interrupted run may have installed it
			missing = append(missing, suppliedFile(p, v))
		}
	}
	if v.Admin.External && len(given) > 0 && len(missing) > 0 {
		problems = append(problems, fmt.Sprintf("%s cannot be installed without a renewed %s: "+
			"a member's certificates are renewed together", given[0], missing[0]))
	}
	return problems
}

func suppliedFile(p view.KeyPair, v view.View) string {
	return "files/pki/etcd/" + p.FileName(v) + ".crt"
}

// WarnOfSuppliedCerts says what a renewal does with the certificates in files/pki for a host. The end of
// the run repeats what may lock a client out.
func WarnOfSuppliedCerts(pl *plan.Plan, v view.View, h string) {
	for _, p := range v.ManagedPairs(h) {
		cert, _ := SuppliedCert(p, v) // see CheckSuppliedCerts
		file := suppliedFile(p, v)
		if cert == nil && IsOnlyCopy(p, v) {
			plan.WarnOfFollowUp(pl, v, advice.Notef("%s is replaced, and kept as %[1]s.supplied-TIME: "+
				"it is not newer than the member's, and adds no name", file))
		}
		if cert == nil {
			continue
		}
		supplied, current := certs.Leaf(cert), certs.Leaf(p.CertOnHost(v))
		var changes string
		if lost := textfmt.Without(certs.Names(current), certs.Names(supplied)); len(lost) > 0 {
			changes = "; it lacks these names of the present one: " + strings.Join(lost, ", ")
		}
		if !bytes.Equal(supplied.RawIssuer, current.RawIssuer) {
			changes += fmt.Sprintf("; its issuer is %q, so a client that trusts only %q rejects it",
				supplied.Issuer.CommonName, current.Issuer.CommonName)
		}
		note := advice.NoteOn(h, "%s was supplied, and is installed on %s in place of a renewed certificate%s",
			file, h, changes)
		if changes != "" {
			note = note.As(advice.FollowUp)
		}
		plan.Warn(pl, v, note)
	}
}
