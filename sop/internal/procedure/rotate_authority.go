package procedure

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// RotateAuthority rotates a cluster's CA in three phases, with any amount of time between
// them.
//
// Trust creates a new CA and adds it to the trust bundles of all members and known
// clients. Members are restarted, because they read the bundle only at startup.
//
// Sign makes the new CA the signing CA and gives every member a certificate from it. A
// client that does not trust the new CA would be locked out.
//
// Retire removes the old CA from the bundles. A client that presents a certificate from it
// would be locked out.
//
// Each phase refuses while a known client is not ready, and reports unknown clients before
// its first change. The state of a rotation is only in files/pki/ca and on the hosts, so
// the same command resumes any interrupted phase. Abandon cancels a rotation before the
// Sign phase.
type RotateAuthority struct {
	Stride view.Stride
	// Clients also reissues client certificates that double as server certificates.
	Clients bool
	Soak    time.Duration // pause between two members
	Stamp   string        // timestamp in the name of the archive directory
}

// Strides returns all phases.
func Strides() []string {
	return []string{string(view.Trust), string(view.Sign), string(view.Retire), string(view.Abandon), string(plan.RenewCAPhase)}
}

// String implements Procedure.
func (p RotateAuthority) String() string {
	s := observe.RotateAuthorityTitle(p.Stride)
	if p.Clients {
		s += " -clients"
	}
	return s
}

// Asks implements ScopeWidener: it needs the trust bundles and certificates of members and
// clients.
func (p RotateAuthority) Asks(s *view.Scope) { s.Serving, s.Trust = true, true }

// Awaits implements Awaiter, like Restart.Awaits.
func (p RotateAuthority) Awaits(v view.View) error {
	if p.Stride == plan.RenewCAPhase {
		return nil
	}
	return step.RunningMembersAnswer(v)
}

// Plan implements Procedure.
func (p RotateAuthority) Plan(v view.View) (plan.Plan, error) {
	if p.Stride == plan.RenewCAPhase {
		return planCARenewal(v, p.Stamp)
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	if !view.LayoutOn(v, view.AnyHost).TLS {
		return plan.Plan{Warnings: []string{"this cluster has no TLS, so there is no CA"}}, nil
	}
	if err := p.checkPhase(v.Admin); err != nil {
		return plan.Plan{}, err
	}
	plan := map[view.Stride]func(view.View) plan.Plan{view.Trust: p.planTrust, view.Sign: p.planSign, view.Retire: p.planRetire, view.Abandon: p.planRetire}[p.Stride](v)
	plan.Needs = slices.Concat(rotationSafeguards(), plan.Needs)
	plan.Reached = append(plan.Reached, guard.EveryVoterAnswers(), memberHostsReachable())
	if p.Stride != view.Abandon { // Abandon may be the fix for a failed vip-manager
		run := vipManagersRunning(v)
		plan.Needs, plan.Reached = append(plan.Needs, run...), append(plan.Reached, run...)
	}
	if p.Stride != view.Sign {
		plan.Warnings = append(plan.Warnings, noQuorumWarnings(v)...)
	}
	warnings := plan.Warnings
	if plan = step.UnlessDone(plan, v); plan.Empty() {
		plan.Warnings = append(p.nextPhaseNote(v), warnings...)
	}
	return plan, nil
}

func (p RotateAuthority) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{NextPhase: p.nextPhaseNote}
}

// checkPhase refuses a phase that does not match the current state of the rotation.
func (p RotateAuthority) checkPhase(a view.AdminView) error {
	r := a.Rotation
	switch {
	case a.CAProblem != "", a.External:
		return nil // safeguards report these
	case a.RotationProblem != "":
		return plan.Refuse("ca-rotation", "", "correct files/pki/ca/next, or move it elsewhere so that a new CA is created", "%s", a.RotationProblem)
	case r.Next != nil && r.Old != nil && !pki.HoldsCerts(a.Signer, r.Old) && !pki.HoldsCerts(a.Signer, r.Next):
		return plan.Refuse("ca-rotation", "", "move files/pki/ca/next elsewhere, and finish the previous rotation first: "+
			"rotateCerts -ca=sign, then -ca=retire",
			"files/pki/ca/next contains a third CA, %s, while %s is the signing CA and %s is still trusted", step.CAName(r.Next), step.CAName(a.Signer), step.CAName(r.Old))
	case r.Next != nil && r.Old == nil && (p.Stride == view.Trust || p.Stride == view.Sign) && !pki.SelfIssued(r.Next):
		return plan.Refuse("ca-rotation", "", "put a self-signed CA there, or move files/pki/ca/next elsewhere so that one is created",
			"the CA %s in files/pki/ca/next is an intermediate CA, and clients such as Patroni trust it only if they also have its root CA", step.CAName(r.Next))
	case p.Stride == view.Sign && r.Next == nil && r.Old == nil:
		return plan.Refuse("ca-rotation", "", "start one: rotateCerts -ca=trust", "no CA rotation is in progress")
	case p.Stride == view.Retire && r.Next != nil:
		return plan.Refuse("ca-rotation", "", "to continue: rotateCerts -ca=sign; to cancel the rotation: rotateCerts -ca=abandon", "the CA %s is not the signing CA yet", step.CAName(r.Next))
	case p.Stride == view.Abandon && r.Old != nil:
		return plan.Refuse("ca-rotation", "", "to continue: rotateCerts -ca=sign, then -ca=retire", "the CA %s is already the signing CA, "+
			"so the rotation cannot be cancelled", step.CAName(a.Signer))
	}
	return nil
}

// nextPhaseNote returns a message about what to do after a completed phase.
func (p RotateAuthority) nextPhaseNote(v view.View) []string {
	r := v.Admin.Rotation
	switch {
	case p.Stride == view.Trust && r.Next != nil:
		return []string{"both CAs are trusted; once all other clients have files/pki/ca/ca.crt, continue with: rotateCerts -ca=sign"}
	case r.Old != nil && p.Stride != view.Retire:
		return []string{fmt.Sprintf("the CA %s is still trusted; once no client presents a certificate that it signed, continue with: "+
			"rotateCerts -ca=retire", step.CAName(r.Old))}
	}
	return nil
}

// RotationFindings reports a CA rotation that is in progress.
func RotationFindings(a view.AdminView) []string {
	switch goes, comes := oldAndNewCA(a); {
	case a.RotationProblem != "":
		return []string{"CA: " + a.RotationProblem}
	case goes == nil:
		return nil
	case a.Rotation.Next != nil:
		return []string{fmt.Sprintf("CA: the rotation to %s is in progress: continue with rotateCerts -ca=trust and -ca=sign, "+
			"or cancel it with -ca=abandon", step.CAName(comes))}
	default:
		return []string{fmt.Sprintf("CA: %s is the signing CA, and %s is still trusted: finish the rotation with rotateCerts -ca=sign and -ca=retire", step.CAName(comes), step.CAName(goes))}
	}
}

// rotationSafeguards returns the safeguards of every phase. They allow certificates or a CA that expire
// soon, because a rotation is the remedy for that.
func rotationSafeguards() []plan.Safeguard {
	return []plan.Safeguard{
		guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.CredentialsValid(), guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded(), guard.SameMemberList(), guard.NothingPending(), guard.InventoryAgrees(),
		guard.NoAlarm(), guard.SameMinorVersion(), guard.SameHash(), guard.VotersKeepUp(), guard.ClocksAgree(), guard.CertsValidFor(24 * time.Hour), guard.SameCA(), adminHostHasCA(),
		guard.EveryVoterAnswers(), memberHostsReachable(), membersUseRotatedFiles(),
	}
}

// --- trust ---

func (p RotateAuthority) planTrust(v view.View) plan.Plan {
	pl := plan.Plan{Stages: []plan.Stage{
		{Title: "create the new CA", Steps: []plan.Step{
			{ID: plan.StepMakeCA, Title: "create the CA", Act: plan.ChangeCA{Do: plan.MakeNext}, Until: newCAExists, Needs: []plan.Safeguard{guard.SameCA(), adminHostHasCA()}},
			{ID: plan.StepTrustCALocally, Title: "trust the CA on the admin host", Act: plan.ChangeCA{Do: plan.TrustNext}, Until: adminHostTrustsBoth},
		}},
	}, Warnings: unknownClientWarnings(v)}
	if v.Admin.Rotation.Old == nil { // once the new CA signs, it is too late to abandon
		pl.GiveUp = RotateAuthority{Stride: view.Abandon}.String()
	}
	var write []plan.Step
	for _, m := range view.MembersByHost(v) {
		write = append(write, editTrust(plan.PEMFile{Host: v.HostOf(m), Path: view.LayoutOn(v, v.HostOf(m)).CA}, false))
		pl.Needs = append(pl.Needs, holdsCA(plan.PEMFile{Host: v.HostOf(m), Path: view.LayoutOn(v, v.HostOf(m)).CA}))
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "add the new CA on the members", Steps: write})
	pl.Stages = append(pl.Stages, p.restartStages(v)...)
	var clients []plan.Step
	for _, f := range step.ClientTrustFiles(v) {
		clients = append(clients, editTrust(f, false))
		pl.Needs = append(pl.Needs, holdsCA(f))
	}
	clients = append(clients, p.vipRestarts(v)...)
	if len(clients) > 0 {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "add the new CA on the clients", Steps: clients})
	}
	pl.Needs = append(pl.Needs, clientsReachable(v)...)
	return pl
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

// editTrust returns the step that adds the other CA to a trust bundle or, if retire is set,
// removes the CA that is no longer trusted.
func editTrust(f plan.PEMFile, retire bool) plan.Step {
	if retire {
		return plan.Step{ID: plan.StepDistrustCA, Title: "remove the CA from " + f.Path, Host: f.Host, Act: plan.EditTrust{Host: f.Host, Path: f.Path, Retire: true}, Until: step.OtherCARemoved(f)}
	}
	return plan.Step{ID: plan.StepTrustCA, Title: "add the CA to " + f.Path, Host: f.Host, Act: plan.EditTrust{Host: f.Host, Path: f.Path}, Until: step.TrustsBothCAs(f)}
}

// restartStages returns the stages that restart each member that has not read its current trust
// bundle yet.
func (p RotateAuthority) restartStages(v view.View) []plan.Stage {
	var stages []plan.Stage
	for _, m := range rollingOrder(v) {
		h := v.HostOf(m)
		written := p.bundleWritten(plan.PEMFile{Host: h, Path: view.LayoutOn(v, h).CA})
		stages = append(stages, restartStage(v, h, plan.All(written, step.TrustLoaded(h)), p.Soak))
	}
	return stages
}

// bundleWritten holds when a trust bundle has the content that this phase requires.
func (p RotateAuthority) bundleWritten(f plan.PEMFile) plan.Condition {
	if p.Stride == view.Retire || p.Stride == view.Abandon {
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
		pg := observe.PostgresState(v, cluster)
		for _, h := range step.VIPOrder(v, pg) {
			a := plan.EndpointChange{}.RefreshFor(h, plan.VIPManagerClient(view.HostOrZero(v, h)))
			i := slices.IndexFunc(clients, func(c plan.ClientTLS) bool { return c.Host == h && c.From == plan.RefreshPath(a) })
			if i < 0 || !view.UnitRuns(v, h, plan.ClientUnit(v, a)) {
				continue
			}
			c := clients[i]
			read := step.ClientHasLoaded(c, c.CA, c.Cert)
			switch {
			case p.Stride != view.Sign && c.CA != "":
				read = plan.All(p.bundleWritten(plan.PEMFile{Host: h, Path: c.CA}), read)
			case p.Stride == view.Sign && (slices.Contains(signed, plan.PEMFile{Host: h, Path: c.Cert}) || plan.IsMemberFile(v, plan.PEMFile{Host: h, Path: c.Cert})):
				read = plan.All(step.NewCASigns, notSignedByOldCA(plan.PEMFile{Host: h, Path: c.Cert}), read)
			}
			steps = append(steps,
				plan.Step{ID: plan.StepRestartVIPManager, Title: "restart vip-manager", Host: h, Also: pg.Hosts, Act: step.RestartVIPManager(v, h), Until: read, Shake: true,
					Needs: []plan.Safeguard{step.VIPVersionSupported(h, cluster), step.VIPConfigValid(h), step.VIPManagersRun(pg), step.ClientCanConnect(a, true), step.PostgresHealthy(pg)}},
				plan.Step{ID: plan.StepWaitVIP, Title: "wait for the VIP", Host: h, Also: pg.Hosts, Until: plan.All(read, plan.AnyOf(notStartedRecently(h, plan.ClientUnit(v, a)), step.VIPHealthy(h, cluster))), Patience: plan.Settling, Longer: step.VIPTimeout},
			)
		}
	}
	return steps
}

// vipManagersRunning returns safeguards that check that no vip-manager of this cluster's
// clients has failed. A vip-manager that is not running gets no step, so nothing else would
// detect the failure.
func vipManagersRunning(v view.View) []plan.Safeguard {
	clients := plan.KnownClients(v)
	var all []plan.Safeguard
	for _, cluster := range step.PostgresClusters(v) {
		pg := observe.PostgresState(v, cluster)
		if slices.ContainsFunc(clients, func(c plan.ClientTLS) bool { return c.Kind == view.VIPConf && slices.Contains(pg.Hosts, c.Host) }) {
			all = append(all, step.VIPManagersRun(pg))
		}
	}
	return all
}

// notStartedRecently holds when a unit is running and was not started recently, so that etcdrill did not
// cause its current behavior.
func notStartedRecently(name, unit string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		switch u := facts.Units[unit]; {
		case u.PID == 0:
			return fmt.Errorf("%s on %s is not running", unit, name)
		case facts.Clock.Sub(u.Since) < step.RecheckWindow:
			return fmt.Errorf("%s on %s was started at %s", unit, name, u.Since.Format(time.TimeOnly))
		}
		return nil
	}
}

// --- sign ---

func (p RotateAuthority) planSign(v view.View) plan.Plan {
	pl := plan.Plan{Needs: []plan.Safeguard{otherClustersRanPhase(view.Trust), membersTrust(), ownFilesPass(trustsBoth)}}
	pl.Needs = append(pl.Needs, clientsReachable(v)...)
	pl.Needs = append(pl.Needs, clientsTrust(v)...)
	pl.Needs = append(pl.Needs, noUnknownClients())
	pl.Stages = []plan.Stage{{Title: "switch to the new CA", Steps: []plan.Step{
		{ID: plan.StepSwitchCA, Title: "make the new CA the signing CA", Act: plan.ChangeCA{Do: plan.SignWithNext}, Until: step.NewCASigns, Needs: []plan.Safeguard{membersTrust(), guard.SameCA(), adminHostHasCA()}},
	}}}
	for i, m := range rollingOrder(v) {
		h := v.HostOf(m)
		pl.Needs = append(pl.Needs, step.CertsMatchKeys(h))
		steps := renewMember(v, m, step.RenewedByNewCA, i > 0, p.Soak, membersTrust())
		if i == 0 {
			steps = append(steps, p.handshakeSteps(v)...)
		}
		pl.Stages = append(pl.Stages, plan.Stage{Title: "renew the certificate of " + v.MemberName(h), Steps: steps})
	}
	var clients []plan.Step
	var signed []plan.PEMFile
	for _, f := range step.ClientCertFiles(v) {
		text, err := step.PEMContent(v, f)
		switch {
		case err != nil || !signedByOldCA(v.Admin, text):
			continue
		case pki.Serves(text) && !p.Clients:
			pl.Warnings = append(pl.Warnings, fmt.Sprintf("%s on %s is also a server certificate, for example of PostgreSQL, "+
				"whose clients would have to trust the new CA, so it is not changed. Reissue it yourself, or run: rotateCerts -ca=sign -clients", f.Path, f.Host))
			continue
		case pki.Serves(text):
			pl.Warnings = append(pl.Warnings, fmt.Sprintf("%s on %s is also a server certificate: after its next reload, "+
				"that server presents a certificate from the new CA", f.Path, f.Host))
		}
		signed = append(signed, f)
		clients = append(clients, plan.Step{ID: plan.StepReissueClientCert, Title: "reissue " + f.Path, Host: f.Host, Act: plan.Resign(f), Until: plan.All(step.NewCASigns, notSignedByOldCA(f)),
			Needs: []plan.Safeguard{membersTrust(), adminHostHasCA()}})
	}
	clients = append(clients, p.vipRestarts(v, signed...)...)
	if len(clients) > 0 {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "renew the certificates of clients", Steps: clients})
	}
	return pl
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
		steps = append(steps, plan.Step{ID: plan.StepCheckClientTLS, Title: "test TLS with " + string(c.Kind), Host: c.Host, Until: plan.All(step.NewCASigns, reaches.Holds), Shake: true})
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

// --- retire, abandon ---

// Both phases stop trusting the CA that is not the signing CA. That is the new CA before the
// Sign phase, and the old CA after it.

func (p RotateAuthority) planRetire(v view.View) plan.Plan {
	if step.OtherCA(v.Admin) == nil {
		return plan.Plan{}
	}
	here, aside := plan.TrustOldNoMore, plan.PutOldAside
	pl := plan.Plan{}
	if p.Stride == view.Abandon {
		here, aside = plan.TrustNextNoMore, plan.PutNextAside
	} else {
		pl.Needs = []plan.Safeguard{otherClustersRanPhase(view.Sign), membersRenewed(), ownFilesPass(presentsNewCert)}
		pl.Needs = append(pl.Needs, clientsReachable(v)...)
		pl.Needs = append(pl.Needs, clientsRenewed(v)...)
		pl.Needs = append(pl.Needs, noUnknownClients())
	}
	var steps []plan.Step
	for _, f := range step.ClientTrustFiles(v) {
		steps = append(steps, editTrust(f, true))
		pl.Needs = append(pl.Needs, holdsCA(f))
		if p.Stride == view.Retire && slices.ContainsFunc(v.Wanted.Postgres, func(pg inventory.Postgres) bool { return pg.Host == f.Host }) {
			pl.Warnings = append(pl.Warnings, fmt.Sprintf("PostgreSQL may also use %s on %s to verify its own clients (ssl_ca_file, "+
				"as in Pigsty): after its next reload, it rejects client certificates from the old CA", f.Path, f.Host))
		}
	}
	// A vip-manager that uses a member's CA file is restarted once that file is edited.
	shared := slices.ContainsFunc(plan.KnownClients(v), func(c plan.ClientTLS) bool { return plan.IsMemberFile(v, plan.PEMFile{Host: c.Host, Path: c.CA}) })
	if !shared {
		steps = append(steps, p.vipRestarts(v)...)
	}
	if len(steps) > 0 {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "remove the CA from the clients", Steps: steps})
	}
	steps = nil
	for _, m := range view.MembersByHost(v) {
		s := editTrust(plan.PEMFile{Host: v.HostOf(m), Path: view.LayoutOn(v, v.HostOf(m)).CA}, true)
		if p.Stride == view.Retire {
			s.Needs = []plan.Safeguard{membersRenewed()}
		}
		steps = append(steps, s)
	}
	if shared {
		steps = append(steps, p.vipRestarts(v)...)
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "remove the CA from the members", Steps: steps})
	pl.Stages = append(pl.Stages, p.restartStages(v)...)
	pl.Stages = append(pl.Stages, plan.Stage{Title: "archive the CA", Steps: []plan.Step{
		{ID: plan.StepDistrustCALocally, Title: "stop trusting the CA on the admin host", Act: plan.ChangeCA{Do: here}, Until: func(v view.View) error {
			if ca := step.OtherCA(v.Admin); ca != nil && !pki.HoldsNone(v.Admin.CACert, ca) {
				return fmt.Errorf("files/pki/ca/ca.crt still contains the CA %s", step.CAName(ca))
			}
			return nil
		}},
		{ID: plan.StepArchiveCA, Title: "archive the CA's files", Act: plan.ChangeCA{Do: aside, Stamp: p.Stamp}, Until: func(v view.View) error {
			if ca := step.OtherCA(v.Admin); ca != nil {
				return fmt.Errorf("the CA %s has not been archived yet", step.CAName(ca))
			}
			return nil
		}},
	}})
	return pl
}

// oldAndNewCA returns the outgoing CA and its replacement. Both are nil if no second CA was
// created.
func oldAndNewCA(a view.AdminView) (goes, comes []byte) {
	switch r := a.Rotation; {
	case r.Old != nil && r.Next != nil:
		return r.Old, r.Next
	case r.Old != nil:
		return r.Old, a.Signer
	case r.Next != nil:
		return a.Signer, r.Next
	}
	return nil, nil
}
