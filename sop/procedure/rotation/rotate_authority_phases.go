package rotation

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (p RotateAuthority) planTrust(v view.View) plan.Plan {
	members, clients := memberTrustFiles(v), step.ClientTrustFiles(v)
	pl := plan.Plan{
		Needs: slices.Concat(allHoldCA(members), allHoldCA(clients), clientsReachable(v)),
		Stages: slices.Concat(
			procedure.StageIfAny("create the new CA", createNextCA(), trustOnAdminHost()),
			[]plan.Stage{procedure.Stage("add the new CA on the members", addCA(members)...)},
			p.restartStages(v),
			procedure.StageIfAny("add the new CA on the clients", slices.Concat(addCA(clients),
				unknownClientSteps(v, plan.StepTrustCA, "add the CA to the CA file"), p.vipRestarts(v))...),
		),
	}
	plan.Warn(&pl, v, unknownClientWarnings(v)...)
	if v.Admin.Rotation.Old == nil { // once the new CA signs, it is too late to abandon
		pl.GiveUp = advice.RotateCA(view.Abandon)
	}
	return pl
}

func (p RotateAuthority) planSign(v view.View) plan.Plan {
	clientCerts, warnings := p.clientCertsToReissue(v)
	pl := plan.Plan{
		Needs: slices.Concat(
			[]plan.Safeguard{otherClustersRanPhase(view.Trust), membersTrust(), ownFilesPass(trustsBoth)},
			clientsReachable(v),
			clientsTrust(v),
			[]plan.Safeguard{noUnknownClients(v)},
		),
		Stages: []plan.Stage{procedure.Stage("switch to the new CA", switchSigningCA())},
	}
	plan.Warn(&pl, v, warnings...)
	for i, m := range procedure.RollingOrder(v) {
		renewal := renewMember(v, m, step.RenewedByNewCA, i > 0, p.Soak, membersTrust())
		if i == 0 {
			renewal.Steps = append(renewal.Steps, p.handshakeSteps(v)...)
		}
		procedure.AddStages(&pl, renewal)
	}
	clients := slices.Concat(
		reissueClientCerts(clientCerts),
		unknownReissues(v),
		unknownClientSteps(v, plan.StepReissueClientCert, "reissue the certificate"),
		p.vipRestarts(v, clientCerts...),
	)
	procedure.AddStages(&pl, procedure.StageIfAny("renew the certificates of clients", clients...)...)
	return pl
}

// clientCertsToReissue returns the clients' certificates from the old CA, with warnings about those
// that servers use too.
func (p RotateAuthority) clientCertsToReissue(v view.View) (files []plan.PEMFile, warnings []advice.Note) {
	for _, f := range step.ClientCertFiles(v) {
		text, err := step.PEMContent(v, f)
		switch {
		case err != nil || !signedByOldCA(v.Admin, text):
			continue
		case pki.Serves(text) && !p.Clients:
			kept := advice.NoteOn(f.Host, "%s on %s is also a server certificate, for example of PostgreSQL, "+
				"whose clients would have to trust the new CA, so it is not changed", f.Path, f.Host)
			reissue := advice.RotateCA(view.Sign).With(advice.FlagClients)
			warnings = append(warnings, kept.Advise(". Reissue it yourself, or run: %s", reissue))
			continue
		case pki.Serves(text):
			warnings = append(warnings, advice.NoteOn(f.Host, "%s on %s is also a server certificate: after its next "+
				"reload, that server presents a certificate from the new CA", f.Path, f.Host))
		}
		files = append(files, f)
	}
	return files, warnings
}

// planRetire plans Retire and Abandon. Both stop trusting the CA that is not the signing CA. That is the
// new CA before the Sign phase, and the old CA after it.
func (p RotateAuthority) planRetire(v view.View) plan.Plan {
	if step.OtherCA(v.Admin) == nil {
		return plan.Plan{}
	}
	var pl plan.Plan
	var beforeEdit []plan.Safeguard
	clientFiles := step.ClientTrustFiles(v)
	if p.Phase == view.Retire {
		pl.Needs = slices.Concat(
			[]plan.Safeguard{otherClustersRanPhase(view.Sign), membersRenewed(), ownFilesPass(presentsNewCert)},
			clientsReachable(v),
			clientsRenewed(v),
			[]plan.Safeguard{noUnknownClients(v)},
		)
		plan.Warn(&pl, v, postgresCAWarnings(v, clientFiles)...)
		beforeEdit = []plan.Safeguard{membersRenewed()}
	}
	pl.Needs = append(pl.Needs, allHoldCA(clientFiles)...)
	clients, members := removeCA(clientFiles), removeCA(memberTrustFiles(v), beforeEdit...)
	clients = append(clients, unknownClientSteps(v, plan.StepDistrustCA, "remove the CA from the CA file")...)
	if anyClientUsesMemberCA(v) { // a vip-manager is restarted once its file is edited
		members = append(members, p.vipRestarts(v)...)
	} else {
		clients = append(clients, p.vipRestarts(v)...)
	}
	pl.Stages = slices.Concat(
		procedure.StageIfAny("remove the CA from the clients", clients...),
		[]plan.Stage{procedure.Stage("remove the CA from the members", members...)},
		p.restartStages(v),
		procedure.StageIfAny("archive the CA", p.archiveCA()...),
	)
	return pl
}

func anyClientUsesMemberCA(v view.View) bool {
	return slices.ContainsFunc(plan.KnownClients(v), func(c plan.ClientTLS) bool {
		return plan.IsMemberFile(v, plan.PEMFile{Host: c.Host, Path: c.CA})
	})
}

func postgresCAWarnings(v view.View, files []plan.PEMFile) (warnings []advice.Note) {
	for _, f := range files {
		if slices.ContainsFunc(v.Wanted.Postgres, func(pg inventory.Postgres) bool { return pg.Host == f.Host }) {
			warnings = append(warnings, advice.NoteOn(f.Host, "PostgreSQL may also use %s on %s to verify its "+
				"own clients (ssl_ca_file): after its next reload, "+
				"it rejects client certificates from the old CA", f.Path, f.Host))
		}
	}
	return warnings
}

func memberTrustFiles(v view.View) (files []plan.PEMFile) {
	for _, m := range v.MembersByHost() {
		h := v.HostOf(m)
		files = append(files, plan.PEMFile{Host: h, Path: v.LayoutOn(h).CA})
	}
	return files
}

func allHoldCA(files []plan.PEMFile) (needs []plan.Safeguard) {
	for _, f := range files {
		needs = append(needs, holdsCA(f))
	}
	return needs
}
