package clientadvice

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A rejection is a failed request of a client, and the finding that explains it.
type rejection struct {
	site    SiteClients
	client  SiteClient
	probe   view.ClientProbe
	finding *advice.Finding
	repair  *ClientRepair
}

// advise gives the finding the advice for the stage at which the request has failed.
func (r rejection) advise() (cause string) {
	switch p := r.probe; {
	case p.KeyDenied:
		cause = r.adviseFileAccess()
	case p.Stage == probe.StageFiles:
		cause = "the client cannot load them"
		r.adviseEdit("Restore that file, or correct %s, %s and %s", r.names().CA, r.names().Cert, r.names().Key)
	case p.Stage == probe.StageScheme:
		cause = "only one side uses TLS"
		r.adviseEdit("To agree with %s, correct %s", r.ofMember("listen-client-urls"), r.names().Scheme)
	case p.Stage == probe.StageHandshake:
		cause = "the two sides have no TLS version or cipher in common"
		r.adviseRollout("Allow more with tls-min-version and " + r.ofMember("cipher-suites"))
	case p.Stage == probe.StageServerCert:
		cause = r.adviseTrust()
	case p.Stage == probe.StageClientCert:
		cause = r.adviseClientCert()
	case p.Stage == probe.StageLogin, p.Stage == probe.StagePermission:
		cause = r.adviseLogin()
	case p.Stage == probe.StageMemberList:
		cause = r.adviseMemberList()
	case p.MemberHost == "" && p.API != probe.V2:
		cause = "the proxy does not serve it"
		r.adviseEdit("Make the proxy forward the %s to the members' client ports, or list the members in its place", p.API)
	case p.API == probe.V2:
		cause = r.adviseV3()
	default:
		cause = "the member's HTTP gateway does not serve it"
		r.adviseRollout("Patroni needs true for " + r.ofMember("enable-grpc-gateway") +
			", and a certificate there that also allows client authentication")
	}
	return cause
}

func (r rejection) names() clients.SettingNames { return r.probe.Kind.SettingNames() }

// memberHost takes any voter for a request through a proxy.
func (r rejection) memberHost() string {
	return cmp.Or(r.probe.MemberHost, r.site.view.HostOf(r.site.view.Voters()[0]))
}

func (r rejection) ofMember(key string) string {
	return key + " in " + health.SettingFile(r.site.view, r.memberHost(), key) + " on " + r.memberHost()
}

// adviseEdit asks for an edit of the client's file, and makes the client load it.
func (r rejection) adviseEdit(format string, names ...any) {
	r.finding.Instruct(fmt.Sprintf(format, names...) + " in " + r.probe.File + ".")
	if changed, _ := r.client.ChangedFile(); changed != "" && r.client.usesEtcd() {
		r.finding.Add("Patroni still works with its earlier settings, and needs no restart if you put those back.")
		r.finding.Advise(advice.Do(EditFile(r.probe.Host, r.probe.File)).Afterwards())
		return
	}
	r.restart()
}

func (r rejection) restart() { r.repair.needsRestart = true }

// replaceTLSFile advises commands that change a TLS file. Patroni reads it for each connection.
func (r rejection) replaceTLSFile(commands ...advice.Command) {
	r.finding.Advise(advice.Do(commands...).Afterwards())
	if r.probe.Kind != clients.Patroni {
		r.restart()
	}
}

func (r rejection) adviseRollout(manual string) {
	r.finding.Instruct(manual + ". Set that in etcd_extra_config in the inventory.")
	r.finding.Advise(advice.Do(advice.RollOut()).Afterwards())
}

func (r rejection) adviseV3() (cause string) {
	switch prefix := r.client.Row.Config.Prefix; {
	case r.probe.Kind == clients.Patroni && NobodyLeadsOnV2(r.site.view, prefix):
		r.adviseEdit("No member serves the v2 API, so no pause is needed or possible. Rename the section etcd to etcd3")
	case r.probe.Kind == clients.Patroni:
		r.finding.Instruct("etcd 3.6 and later have no v2 API.")
		r.finding.AddText(leaveV2Hint(r.site.view, prefix))
	default:
		r.finding.Instruct("Install vip-manager 2 or newer, which uses etcd's v3 API. " +
			"If Patroni still uses v2, move both together: docs/tasks/patroni-v3-api.md.")
		r.restart()
	}
	return "the client uses the v2 API"
}

// adviseFileAccess changes the owner only of a file that etcd does not use.
func (r rejection) adviseFileAccess() (cause string) {
	p, user := r.probe, r.client.Row.Config.RunsAs
	r.finding.Instruct("Let Patroni's user read that file before any member is restarted. " +
		"A running Patroni works only as long as its open connections last.")
	obstacle := probe.Obstacle(p.Reason)
	line := shell.Sprintf("setfacl -m %s %s", "u:"+user+":rX", obstacle)
	if slices.Contains([]string{p.CA, p.Cert, p.Key}, obstacle) && !plan.IsMemberHost(r.site.view, p.Host) {
		line = shell.Sprintf("chown %s %s && chmod u+r %s", user, obstacle, obstacle)
	}
	r.replaceTLSFile(advice.RunOnHost(p.Host, line))
	return "the client's user may not read one"
}

func (r rejection) adviseTrust() (cause string) {
	v, p, f := r.site.view, r.probe, r.finding
	caFile := fmt.Sprintf("%s (%s in %s)", cmp.Or(p.CA, "the system's CA store"), r.names().CA, p.File)
	hasFlaw := func(ca *x509.Certificate) bool { return certs.StrictViolation(ca) != "" }
	hasReason := strings.Contains(p.Reason, bareVerifyFailure+":") || !strings.Contains(p.Reason, bareVerifyFailure)
	mayBeUntrusted := view.HostFailedWith(p.Reason, view.FailedUntrusted) || !hasReason
	missingIssuer := certs.MissingIssuer(v.Admin.Signer, v.Admin.CACert)
	usesOtherName := view.HostOfURL(p.Endpoint) != view.HostOfURL(v.ClientURL(r.memberHost()))
	switch {
	case view.HostFailedWith(p.Reason, view.FailedWrongName) && p.MemberHost == "":
		f.Instruct("Add " + view.HostOfURL(p.Endpoint) + " to the certificate that the proxy presents. " +
			"If it passes TLS through, those are the members': docs/tasks/certificates.md#add-a-name.")
		f.Advise(advice.Do(advice.Run(advice.TargetRotateCerts)).OnlyIf("you have supplied such certificates for the members"))
		return "it does not have the name of the proxy"
	case view.HostFailedWith(p.Reason, view.FailedWrongName) && usesOtherName:
		r.adviseEdit("%s on %s is not valid for %s. Put %s into %s", v.LayoutOn(p.MemberHost).Cert, p.MemberHost,
			view.HostOfURL(p.Endpoint), view.WithoutScheme(v.ClientURL(p.MemberHost)), r.names().Endpoints)
		return "it does not have the name that the client uses"
	case mayBeUntrusted && p.CA != "" && p.ByPatronictl && missingIssuer != "":
		f.Instruct(caFile + " needs the whole chain up to the root CA. Add the certificate of " + missingIssuer +
			", which files/pki does not have either.")
		r.replaceTLSFile(EditFile(p.Host, p.CA))
	case view.HostFailedWith(p.Reason, view.FailedUntrusted) && p.CA != "" && v.IsOwnCAInUse():
		f.Instruct(caFile + " needs the members' CA, with its root.")
		add := appendTo(plan.PEMFile{Host: p.Host, Path: p.CA}, adminCAFile(v))
		r.repair.addsMembersCA = []advice.Command{add}
		r.replaceTLSFile(add)
	case p.ByPatronictl && slices.ContainsFunc(certs.Lineage(v.Admin.Signer, v.Admin.CACert), hasFlaw):
		f.Instruct("The members' CA in " + caFile + " has to be replaced.")
		f.Advise(advice.Do(advice.RotateCA(view.Trust),
			advice.RotateCA(view.Sign).With(advice.FlagClients), advice.RotateCA(view.Retire)).Afterwards())
		return "its CA fails OpenSSL's strict checks"
	default:
		f.Instruct(fmt.Sprintf("Check that %s has the CA of the members with its root, and that the clocks are right.", caFile))
		f.Recommend(advice.Run(advice.TargetRotateCerts))
		f.Advise(f.Remedy().OnlyIf("the fault is in " + v.LayoutOn(r.memberHost()).Cert + " on the members"))
	}
	return "the client does not accept it"
}

// adviseClientCert names what is wrong with the client's certificate, and advises once for all such reasons.
func (r rejection) adviseClientCert() (cause string) {
	v, p := r.site.view, r.probe
	var foreign *foreignCA
	if p.Link != probe.LinkWorks {
		foreign = foreignIssuer(v, p, r.memberHost())
	}
	switch {
	case p.Cert == "":
		cause = "the member requires one, and the client sends none"
	case isAboutCommonName(p):
		cause = "it has a common name, which etcd's HTTP gateway rejects while authentication is enabled"
	case foreign != nil:
		cause = "it is from a CA that the members do not trust (" + foreign.name() + ")"
	case r.hasExpiredCert():
		cause = "it has expired"
	default:
		cause = "the member does not accept it"
	}
	if !r.repair.hasCertAdvice {
		r.repair.hasCertAdvice = true
		r.adviseOtherCert(foreign)
	}
	return cause
}

// isAboutCommonName is true for the only objection to a certificate that comes after the handshake.
func isAboutCommonName(p view.ClientProbe) bool {
	return p.Stage == probe.StageClientCert && p.Link == probe.LinkWorks
}

func (r rejection) hasExpiredCert() bool {
	chain := r.probe.Files.Chain
	return len(chain) > 0 && r.site.view.Taken.After(chain[0].NotAfter)
}

// adviseOtherCert installs a new pair beside the old one, which PostgreSQL may use too. If that needs a key that
// is not here, the members can trust a foreign CA instead; offerTrust adds the commands for that.
func (r rejection) adviseOtherCert(foreign *foreignCA) {
	v, p, f := r.site.view, r.probe, r.finding
	check := fmt.Sprintf("%s (%s in %s) does not fit client-cert-auth and %s.",
		p.Cert, r.names().Cert, p.File, r.ofMember("trusted-ca-file"))
	if p.Cert == "" {
		check = fmt.Sprintf("%s has no %s.", p.File, r.names().Cert)
	}
	hasCommonName := slices.ContainsFunc(r.client.Results.Reasons(), isAboutCommonName)
	needsOnlyTrust := foreign != nil && !hasCommonName && !r.hasExpiredCert()
	switch {
	case p.Cert == "" && p.Key != "":
		r.adviseEdit("The client's file has %s but no %s: look for a misspelt name. Set %[2]s to the certificate of %[3]s",
			r.names().Key, r.names().Cert, p.Key)
	case canIssueCertificates(v):
		pair := path.Join(path.Dir(p.File), string(p.Kind)+"-etcd.pem")
		owner := cmp.Or(r.client.Row.Config.RunsAs, r.client.Host.Facts.Files[p.File].Owner, "root")
		f.Advise(advice.Do(issueClientPair(v, p.Host, owner, pair)...).Afterwards())
		f.Instruct(fmt.Sprintf("%s In %s on the client's host, set both %s and %s to %s, which the commands create.",
			check, p.File, r.names().Cert, r.names().Key, pair))
		r.restart()
		if needsOnlyTrust && foreign.position > 0 {
			r.repair.untrustedCA = foreign
		}
	case needsOnlyTrust:
		r.repair.untrustedCA = foreign
		if foreign.position == 0 && len(foreign.additions(v)) > 0 {
			f.Add("Save the certificate of " + foreign.name() + " as " + foreign.copy + ".")
		}
		f.Add("The commands make the members trust both CAs, so every certificate from that CA gets access to etcd.")
	case hasCommonName:
		r.adviseEdit("%s Have one issued without a common name, and set %s and %s", check, r.names().Cert, r.names().Key)
	default:
		r.adviseEdit("%s Have one issued by the members' CA, and set %s and %s", check, r.names().Cert, r.names().Key)
	}
}

// issueClientPair makes a file with a key and its certificate. That has no common name, which etcd's gateway rejects.
func issueClientPair(v view.View, name, owner, file string) []advice.Command {
	dir := v.Admin.PKIDir
	local := path.Join(path.Dir(dir.CAKeyPath()), "new-client.pem")
	issue := shell.Sprintf("(umask 077; openssl req -new -newkey rsa:2048 -nodes -subj /O=etcd-client -keyout %s | "+
		"openssl x509 -req -days 365 -set_serial %d -CA %s -CAkey %s >> %s)",
		local, v.Taken.Unix(), dir.CACertPath(), dir.CAKeyPath(), local)
	install := advice.RunOnHost(name, shell.Sprintf("umask 077; cat > %s && chown %s %s", file, owner, file))
	install.Input = local
	return []advice.Command{advice.Shell(issue), install, advice.RunLocal("rm", local)}
}
