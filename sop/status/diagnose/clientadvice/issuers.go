package clientadvice

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A foreignCA has signed a client's certificate, and the members do not trust it. Its name proves nothing:
// an installer gives each of its CAs the same one.
type foreignCA struct {
	chain []*x509.Certificate // the client's
	// The client's CA file has the CA's certificate at a position, which counts from 1. It is 0 if the file lacks it.
	host, file string
	position   int
	copy       string // where the admin host keeps that certificate
}

// issuerIn returns the position of the CA that has signed a chain, or 0.
func issuerIn(authorities, chain []*x509.Certificate) int {
	return 1 + slices.IndexFunc(authorities, func(ca *x509.Certificate) bool {
		return slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
	})
}

// foreignIssuer returns nil if the member on a host trusts the issuer of a client's certificate, or may do so.
func foreignIssuer(v view.View, p view.ClientProbe, memberHost string) *foreignCA {
	trusted, err := step.PEMContent(v, trustFileOf(v, memberHost))
	if err != nil || len(p.Files.Chain) == 0 {
		return nil
	}
	if issuerIn(certs.All(trusted), p.Files.Chain) > 0 && step.TrustLoaded(memberHost)(v) == nil {
		return nil
	}
	ca := &foreignCA{chain: p.Files.Chain, host: p.Host, file: p.CA, position: issuerIn(p.Files.CAs, p.Files.Chain)}
	identity := slices.Concat(ca.chain[0].RawIssuer, ca.chain[0].AuthorityKeyId)
	if ca.position > 0 {
		identity = p.Files.CAs[ca.position-1].Raw
	}
	sum := sha256.Sum256(identity)
	ca.copy = path.Join(path.Dir(adminCAFile(v)), fmt.Sprintf("client-ca-%x.crt", sum[:4]))
	return ca
}

func trustFileOf(v view.View, memberHost string) plan.PEMFile {
	return plan.PEMFile{Host: memberHost, Path: v.LayoutOn(memberHost).CA}
}

func adminCAFile(v view.View) string { return v.Admin.PKIDir.CACertPath() }

func (ca foreignCA) name() string { return ca.chain[0].Issuer.String() }

// appendTo advises to add a file on the admin host to a file of CAs on a host.
func appendTo(f plan.PEMFile, local string) advice.Command {
	add := advice.RunOnHost(f.Host, shell.Sprintf("{ echo; cat; } >> %s", f.Path))
	add.Input = local
	return add
}

// additions returns the commands that put the CA into the members' files that lack it. files/pki gets it
// too, because new members get their file from there.
func (ca foreignCA) additions(v view.View) (all []advice.Command) {
	lacks := func(file []byte) bool { return issuerIn(certs.All(file), ca.chain) == 0 }
	if len(v.Admin.CACert) > 0 && lacks(v.Admin.CACert) {
		all = append(all, advice.Shell(shell.Sprintf("{ echo; cat %s; } >> %s", ca.copy, adminCAFile(v))))
	}
	for _, m := range v.MembersByHost() {
		file := trustFileOf(v, v.HostOf(m))
		if content, _ := step.PEMContent(v, file); lacks(content) { // one that cannot be read gets it too
			all = append(all, appendTo(file, ca.copy))
		}
	}
	if len(all) == 0 || ca.position == 0 {
		return all
	}
	onlyThatCertificate := fmt.Sprintf("/BEGIN CERT/ { on = ++n == %d } on; /END CERT/ { on = 0 }", ca.position)
	fetch := advice.RunOnHost(ca.host, shell.Join("awk", onlyThatCertificate, ca.file))
	fetch.Output = ca.copy
	return append([]advice.Command{fetch}, all...)
}

// OfferTrust gives the same commands to all clients with a foreign CA, so that they are printed once. The restart
// of the members ends the clients' open connections, so every client must trust the members before it.
func OfferTrust(v view.View, all []advice.Finding, repairs map[ClientFile]ClientRepair) {
	var ofClients, ofMembers []advice.Command
	var added []string
	last := advice.Restart()
	for _, f := range all {
		repair := repairs[ClientFile{f.Host, f.Client.File}]
		if repair.needsOpenConnections { // status advises the restart once that client is repaired
			last = advice.StatusAsRoot()
		}
		for _, c := range repair.addsMembersCA {
			isSame := func(o advice.Command) bool { return o.Host == c.Host && o.Shell == c.Shell }
			if f.Severity != advice.SeverityInfo && !slices.ContainsFunc(ofClients, isSame) {
				ofClients = append(ofClients, c)
			}
		}
		ca := repair.untrustedCA
		if ca != nil && f.Severity != advice.SeverityInfo && !slices.Contains(added, ca.copy) {
			added = append(added, ca.copy)
			ofMembers = append(ofMembers, ca.additions(v)...)
		}
	}
	commands := slices.Clip(slices.Concat(ofClients, ofMembers, []advice.Command{last}))
	for i, f := range all {
		ca := repairs[ClientFile{f.Host, f.Client.File}].untrustedCA
		switch {
		case ca == nil || f.Severity == advice.SeverityInfo:
		case canIssueCertificates(v):
			all[i].AddChoices(advice.Choice{
				Keeps:    "the clients' certificates, and make the members trust both CAs",
				OnlyIf:   "every certificate from that CA may have access to etcd",
				Commands: commands,
			})
		default:
			all[i].Advise(advice.Do(commands...).Afterwards())
		}
	}
}

func canIssueCertificates(v view.View) bool { return !v.Admin.External && v.IsOwnCAInUse() }
