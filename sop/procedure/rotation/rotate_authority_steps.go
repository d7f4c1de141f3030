package rotation

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

func createNextCA() plan.Step {
	return plan.Step{
		ID:    plan.StepMakeCA,
		Title: "create the CA",
		Needs: []plan.Safeguard{guard.SameCA(), adminHostHasCA()},
		Act:   plan.ChangeCA{Do: plan.MakeNext},
		Until: newCAExists,
	}
}

func trustOnAdminHost() plan.Step {
	return plan.Step{
		ID:    plan.StepTrustCALocally,
		Title: "trust the CA on the admin host",
		Act:   plan.ChangeCA{Do: plan.TrustNext},
		Until: adminHostTrustsBoth,
	}
}

// newCAExists holds when the new CA has been created.
func newCAExists(v view.View) error {
	if step.OtherCA(v.Admin) == nil {
		return fmt.Errorf("the new CA has not been created yet")
	}
	return nil
}

// adminHostTrustsBoth holds when files/pki/ca/ca.crt contains both CAs.
func adminHostTrustsBoth(v view.View) error {
	other := step.OtherCA(v.Admin)
	if other == nil || !pki.HoldsCerts(v.Admin.CACert, other) {
		return fmt.Errorf("files/pki/ca/ca.crt does not contain the new CA")
	}
	return nil
}

// addCA adds the other CA to trust bundles.
func addCA(files []plan.PEMFile) (steps []plan.Step) {
	for _, f := range files {
		steps = append(steps, plan.Step{
			ID:    plan.StepTrustCA,
			Title: "add the CA to " + f.Path,
			Host:  f.Host,
			Act:   plan.EditTrust{Host: f.Host, Path: f.Path},
			Until: step.TrustsBothCAs(f),
		})
	}
	return steps
}

// removeCA removes the CA that is no longer trusted from trust bundles.
func removeCA(files []plan.PEMFile, needs ...plan.Safeguard) (steps []plan.Step) {
	for _, f := range files {
		steps = append(steps, plan.Step{
			ID:    plan.StepDistrustCA,
			Title: "remove the CA from " + f.Path,
			Host:  f.Host,
			Needs: slices.Clone(needs),
			Act:   plan.EditTrust{Host: f.Host, Path: f.Path, Retire: true},
			Until: step.OtherCARemoved(f),
		})
	}
	return steps
}

// unknownClientSteps returns a placeholder for each client whose configuration only root can read.
func unknownClientSteps(v view.View, id plan.StepID, title string) (steps []plan.Step) {
	for _, h := range slices.DeleteFunc(plan.EndpointListHosts(v), func(h string) bool { return isLeftToUser(v, h) }) {
		for _, a := range plan.ClientTLSConfigs(v.HostOrZero(h)) {
			file := plan.RefreshPath(a)
			steps = append(steps, plan.UnknownWithoutRoot(v, id, title+" that "+file+" names", h, file)...)
		}
	}
	return steps
}

// unknownReissues returns a placeholder for each certificate of a known client that only root can read.
func unknownReissues(v view.View) (steps []plan.Step) {
	for _, f := range step.ClientCertFiles(v) {
		if !isLeftToUser(v, f.Host) {
			steps = append(steps, plan.UnknownWithoutRoot(v, plan.StepReissueClientCert, "reissue "+f.Path, f.Host, f.Path)...)
		}
	}
	return steps
}

// isLeftToUser reports whether a waiver lets the rotation go on without the clients on a host.
func isLeftToUser(v view.View, h string) bool {
	waived := v.WaivedSafeguards
	return slices.Contains(waived, safeguard.ClientsReachable) ||
		slices.Contains(waived, safeguard.OnHost(safeguard.ClientsReachable, h))
}

// restartStages returns the stages that restart each member that has not read its current trust
// bundle yet.
func (p RotateAuthority) restartStages(v view.View) []plan.Stage {
	var stages []plan.Stage
	for _, m := range procedure.RollingOrder(v) {
		h := v.HostOf(m)
		written := p.bundleWritten(plan.PEMFile{Host: h, Path: v.LayoutOn(h).CA})
		stages = append(stages, procedure.RestartStage(v, h, plan.All(written, step.TrustLoaded(h)), p.Soak))
	}
	return stages
}

// bundleWritten holds when a trust bundle has the content that this phase requires.
func (p RotateAuthority) bundleWritten(f plan.PEMFile) plan.Condition {
	if p.Phase == view.Retire || p.Phase == view.Abandon {
		return step.OtherCARemoved(f)
	}
	return step.TrustsBothCAs(f)
}

// vipRestarts returns the steps that restart vip-managers so that they reread their files:
// replicas first, and the host that holds the VIP last. A vip-manager whose certificate is in
// signed must also read the reissued certificate.
func (p RotateAuthority) vipRestarts(v view.View, signed ...plan.PEMFile) []plan.Step {
	clients := plan.KnownClients(v)
	var steps []plan.Step
	for _, cluster := range step.PostgresClusters(v) {
		pg := health.PostgresState(v, cluster)
		for _, h := range step.VIPOrder(v, pg) {
			conf := plan.EndpointChange{}.RefreshFor(h, plan.VIPManagerClient(v.HostOrZero(h)))
			isOwn := func(c plan.ClientTLS) bool { return c.Host == h && c.From == plan.RefreshPath(conf) }
			i, unit := slices.IndexFunc(clients, isOwn), plan.ClientUnit(v, conf)
			if i < 0 && !isLeftToUser(v, h) {
				steps = append(steps, step.UnknownVIPRestart(v, h)...)
			}
			if i < 0 || !v.UnitRuns(h, unit) {
				continue
			}
			loaded := p.hasLoadedNewFiles(v, clients[i], signed)
			steps = append(steps,
				plan.Step{
					ID:    plan.StepRestartVIPManager,
					Title: "restart vip-manager",
					Host:  h,
					Needs: []plan.Safeguard{
						step.VIPVersionSupported(h, cluster),
						step.VIPConfigValid(h),
						step.VIPManagersRun(pg),
						step.ClientCanConnect(conf, true),
						step.PostgresHealthy(pg),
					},
					Act:   step.RestartVIPManager(v, h),
					Until: loaded,
				}.Reading(fact.OtherHosts(pg.Hosts...)),
				plan.Step{
					ID:    plan.StepWaitVIP,
					Title: "wait for the VIP",
					Host:  h,
					Until: plan.All(loaded, plan.AnyOf(notStartedRecently(h, unit),
						step.VIPHealthy(h, cluster))),
					Patience: plan.Settling,
					Longer:   step.VIPTimeout,
				}.Reading(fact.OtherHosts(pg.Hosts...)),
			)
		}
	}
	return steps
}

// hasLoadedNewFiles holds when a client has loaded its TLS files, as this phase leaves them.
func (p RotateAuthority) hasLoadedNewFiles(v view.View, c plan.ClientTLS, signed []plan.PEMFile) plan.Condition {
	loaded := step.ClientHasLoaded(c, c.CA, c.Cert)
	cert := plan.PEMFile{Host: c.Host, Path: c.Cert}
	switch {
	case p.Phase != view.Sign && c.CA != "":
		return plan.All(p.bundleWritten(plan.PEMFile{Host: c.Host, Path: c.CA}), loaded)
	case p.Phase == view.Sign && (slices.Contains(signed, cert) || plan.IsMemberFile(v, cert)):
		return plan.All(step.NewCASigns, notSignedByOldCA(cert), loaded)
	}
	return loaded
}

// notStartedRecently holds when a unit is running and was not started recently, so that etcdrill did not
// cause its current behavior.
func notStartedRecently(name, unit string) plan.Condition {
	return guard.OnHost(name, func(_ view.View, facts host.Facts) error {
		switch u := facts.Units[unit]; {
		case u.PID == 0:
			return fmt.Errorf("%s on %s is not running", unit, name)
		case facts.Clock.Sub(u.Since) < step.RecheckWindow:
			return fmt.Errorf("%s on %s was started at %s", unit, name, u.Since.Format(time.TimeOnly))
		}
		return nil
	})
}

func switchSigningCA() plan.Step {
	return plan.Step{
		ID:    plan.StepSwitchCA,
		Title: "make the new CA the signing CA",
		Needs: []plan.Safeguard{membersTrust(), guard.SameCA(), adminHostHasCA()},
		Act:   plan.ChangeCA{Do: plan.SignWithNext},
		Until: step.NewCASigns,
	}
}

// handshakeSteps returns the steps that test the known clients against the first member that presents a
// certificate from the new CA. Each test runs on the client's host, with the client's files.
func (p RotateAuthority) handshakeSteps(v view.View) []plan.Step {
	var steps []plan.Step
	for _, c := range plan.KnownClients(v) {
		if c.Kind != view.PatroniConf && c.Kind != view.VIPConf {
			continue
		}
		reaches := step.ClientCanConnect(plan.Refresh{Host: c.Host, File: c.Kind, At: c.From}, false)
		steps = append(steps, plan.Step{
			ID:    plan.StepCheckClientTLS,
			Title: "test TLS with " + string(c.Kind),
			Host:  c.Host,
			Until: plan.All(step.NewCASigns, reaches.Holds),
		}.Reading(fact.Handshakes))
	}
	return steps
}

func reissueClientCerts(files []plan.PEMFile) (steps []plan.Step) {
	for _, f := range files {
		steps = append(steps, plan.Step{
			ID:    plan.StepReissueClientCert,
			Title: "reissue " + f.Path,
			Host:  f.Host,
			Needs: []plan.Safeguard{membersTrust(), adminHostHasCA()},
			Act:   plan.Resign(f),
			Until: plan.All(step.NewCASigns, notSignedByOldCA(f)),
		})
	}
	return steps
}

// notSignedByOldCA holds when a client's certificate is not signed by the old CA.
func notSignedByOldCA(f plan.PEMFile) plan.Condition {
	return func(v view.View) error {
		text, err := step.PEMContent(v, f)
		if err != nil {
			return err
		}
		if goes, _ := oldAndNewCA(v.Admin); signedByOldCA(v.Admin, text) {
			return fmt.Errorf("%s on %s is signed by the CA %s", f.Path, f.Host, step.CAName(goes))
		}
		return nil
	}
}

// signedByOldCA reports whether a certificate is signed by the old CA and not by the new one. A
// certificate can be valid under both, if the CA was renewed with the same key.
func signedByOldCA(a view.AdminView, certPEM []byte) bool {
	goes, comes := oldAndNewCA(a)
	return goes != nil && pki.SignedBy(certPEM, goes) && !pki.SignedBy(certPEM, comes)
}

// archiveCA makes the admin host stop trusting the other CA, and moves that CA's files away.
func (p RotateAuthority) archiveCA() []plan.Step {
	distrust, archive := plan.TrustOldNoMore, plan.PutOldAside
	if p.Phase == view.Abandon {
		distrust, archive = plan.TrustNextNoMore, plan.PutNextAside
	}
	return []plan.Step{
		{
			ID:    plan.StepDistrustCALocally,
			Title: "stop trusting the CA on the admin host",
			Act:   plan.ChangeCA{Do: distrust},
			Until: adminHostDistrustsOtherCA,
		},
		{
			ID:    plan.StepArchiveCA,
			Title: "archive the CA's files",
			Act:   plan.ChangeCA{Do: archive, Stamp: p.Stamp},
			Until: otherCAIsArchived,
		},
	}
}

func adminHostDistrustsOtherCA(v view.View) error {
	if ca := step.OtherCA(v.Admin); ca != nil && !pki.HoldsNone(v.Admin.CACert, ca) {
		return fmt.Errorf("files/pki/ca/ca.crt still contains the CA %s", step.CAName(ca))
	}
	return nil
}

func otherCAIsArchived(v view.View) error {
	if ca := step.OtherCA(v.Admin); ca != nil {
		return fmt.Errorf("the CA %s has not been archived yet", step.CAName(ca))
	}
	return nil
}
