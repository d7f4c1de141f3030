package rules

import (
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Go accepts certificates that Patroni rejects under Python 3.13 and later. Whichever procedure introduces
// such a certificate gets a warning, and a refusal if a Patroni of the site would reject it.

// A flawedCert breaks one of OpenSSL's strict rules.
type flawedCert struct {
	cert      *x509.Certificate
	File      string // where the user has put it
	violation string
}

func (f flawedCert) String() string {
	kind := "certificate"
	if f.cert.IsCA {
		kind = "CA"
	}
	return fmt.Sprintf("the %s %q in %s %s", kind, f.cert.Subject.CommonName, f.File, f.violation)
}

const nextCAFile = "files/pki/ca/next/ca.crt"

// FlawedCerts returns the flawed certificates that a plan would have the members present, and that none presents yet.
func FlawedCerts(pl plan.Plan, v view.View) (all []flawedCert) {
	add := func(file string, chain []*x509.Certificate) {
		for _, c := range chain {
			isListed := slices.ContainsFunc(all, func(f flawedCert) bool { return f.cert.Equal(c) })
			if violation := certs.StrictViolation(c); violation != "" && !isListed && !isPresented(v, c) {
				all = append(all, flawedCert{c, file, violation})
			}
		}
	}
	for _, s := range pl.Steps() {
		switch {
		case s.ID == plan.StepTrustCA, s.ID == plan.StepSwitchCA:
			add(nextCAFile, certs.All(v.Admin.Rotation.Next))
		case s.ID == plan.StepWriteCert && s.Until(v) != nil:
			pair := guard.ServerPair(v, s.Host)
			if v.Admin.Rotation.Next == nil || !switchesCA(pl) {
				add("files/pki/ca/ca.crt", certs.Lineage(v.Admin.Signer, v.Admin.CACert))
			}
			add("files/pki/etcd/"+pair.FileName(v)+".crt", certs.All(certFromUser(pair, v)))
		}
	}
	return all
}

func switchesCA(pl plan.Plan) bool {
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return s.ID == plan.StepSwitchCA })
}

// certFromUser returns the file in files/pki that a host would get as it is, or nil.
func certFromUser(pair view.KeyPair, v view.View) []byte {
	if len(pair.CertOnHost(v)) == 0 {
		return pair.StoredCert(v)
	}
	supplied, _ := step.SuppliedCert(pair, v) // another safeguard reports one that does not fit
	return supplied
}

// isPresented reports whether a certificate is in the chain that some member has now.
func isPresented(v view.View, c *x509.Certificate) bool {
	return slices.ContainsFunc(v.Members, func(m view.Member) bool {
		own := guard.ServerPair(v, v.HostOf(m)).CertOnHost(v)
		return slices.ContainsFunc(certs.Lineage(own, slices.Concat(own, v.Admin.CACert)), c.Equal)
	})
}

// HowToReplace says how to get a certificate without the flaw.
func (f flawedCert) HowToReplace(v view.View) advice.Text {
	const keyUsage = "keyUsage=critical,keyCertSign,cRLSign"
	switch {
	case f.File == nextCAFile:
		create := advice.RunLocal("openssl", "req", "-x509", "-days", "3650", "-subj", "/CN="+f.cert.Subject.CommonName,
			"-key", "ca.key", "-out", "ca.crt", "-addext", keyUsage)
		if trusted := certs.All(v.Admin.CACert); slices.ContainsFunc(trusted, f.cert.Equal) {
			return advice.Say("cancel the rotation: %s; then begin again with a CA from: %s",
				advice.RotateCA(view.Abandon), create)
		}
		create.Shell = "(cd " + advice.QuoteArgument(v.Admin.PKIDir.Root+"/ca/next") +
			" && " + create.Shell + ")"
		return advice.Say("make that CA's certificate again, for the same key: %s", create)
	case f.cert.IsCA:
		extensions := `printf '` + keyUsage + `\nbasicConstraints=critical,CA:true\nsubjectKeyIdentifier=hash\n'`
		return advice.Say("have the CA's certificate signed again with these extensions; for a root CA, where its key is: %s",
			advice.Shell(extensions+" | openssl x509 -in ca.crt -signkey ca.key -days 3650 -extfile /dev/stdin -out new-ca.crt"))
	}
	name := strings.TrimSuffix(path.Base(f.File), ".crt")
	extensions := `printf 'authorityKeyIdentifier=keyid\nkeyUsage=digitalSignature,keyEncipherment\n'`
	return advice.Say("have its request signed again, where the CA's key is: %s", advice.Shell(extensions+
		shell.Sprintf(" | openssl x509 -req -in %s -copy_extensions copy -extfile /dev/stdin"+
			" -CA ca.crt -CAkey ca.key -days 365 -out %s", name+".csr", name+".crt")))
}

// withStrictCertWarning names the flawed certificates of a plan.
func withStrictCertWarning(pl plan.Plan, v view.View) plan.Plan {
	if flawed := FlawedCerts(pl, v); len(flawed) > 0 {
		note := advice.NewNote(strings.Join(textfmt.Strings(flawed), "; ") + ", so clients with OpenSSL's strict checks reject it, " +
			"such as Patroni under Python 3.13 and later")
		plan.Warn(&pl, v, note.Advise("; ").WithAdvice(flawed[0].HowToReplace(v)))
	}
	return pl
}
