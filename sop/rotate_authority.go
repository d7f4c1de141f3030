package sop

import (
	"fmt"
	"slices"
	"time"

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
	Stride Stride
	// Clients also reissues client certificates that double as server certificates.
	Clients bool
	Soak    time.Duration // pause between two members
	Stamp   string        // timestamp in the name of the archive directory
}

// A Stride is a phase of a CA rotation.
type Stride string

// The phases of a CA rotation.
const (
	Trust   Stride = "trust"
	Sign    Stride = "sign"
	Retire  Stride = "retire"
	Abandon Stride = "abandon"
)

// Strides returns all phases.
func Strides() []string {
	return []string{string(Trust), string(Sign), string(Retire), string(Abandon), string(renewPhase)}
}

// String implements Procedure.
func (p RotateAuthority) String() string {
	s := rotateAuthorityTitle(p.Stride)
	if p.Clients {
		s += " -clients"
	}
	return s
}

// Asks implements ScopeWidener: it needs the trust bundles and certificates of members and
// clients.
func (p RotateAuthority) Asks(s *Scope) { s.Serving, s.Trust = true, true }

// Awaits implements Awaiter, like Restart.Awaits.
func (p RotateAuthority) Awaits(v View) error {
	if p.Stride == renewPhase {
		return nil
	}
	return runningAnswer(v)
}

// Plan implements Procedure.
func (p RotateAuthority) Plan(v View) (Plan, error) {
	if p.Stride == renewPhase {
		return renewalOfCA(v, p.Stamp)
	}
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	if !v.layout(anyHost).TLS {
		return Plan{Warnings: []string{"this cluster has no TLS, so there is no CA"}}, nil
	}
	if err := p.fits(v.Admin); err != nil {
		return Plan{}, err
	}
	plan := map[Stride]func(View) Plan{Trust: p.trust, Sign: p.sign, Retire: p.retire, Abandon: p.retire}[p.Stride](v)
	plan.Needs = slices.Concat(caNeeds(), plan.Needs)
	plan.Reached = append(plan.Reached, everyVoterAnswers(), membersAreHosts())
	if p.Stride != Abandon { // Abandon may be the fix for a failed vip-manager
		run := v.vipManagersOfOurs()
		plan.Needs, plan.Reached = append(plan.Needs, run...), append(plan.Reached, run...)
	}
	if p.Stride != Sign {
		plan.Warnings = append(plan.Warnings, restartsStopWrites(v)...)
	}
	warnings := plan.Warnings
	if plan = plan.ifOpen(v); plan.Empty() {
		plan.Warnings = append(p.next(v), warnings...)
	}
	return plan, nil
}

func (p RotateAuthority) traits() procedureTraits { return procedureTraits{nextPhase: p.next} }

// fits refuses a phase that does not match the current state of the rotation.
func (p RotateAuthority) fits(a AdminView) error {
	r := a.Rotation
	switch {
	case a.CAProblem != "", a.External:
		return nil // safeguards report these
	case a.RotationProblem != "":
		return refuse("ca-rotation", "", "correct files/pki/ca/next, or move it elsewhere so that a new CA is created", "%s", a.RotationProblem)
	case r.Next != nil && r.Old != nil && !pki.HoldsCerts(a.Signer, r.Old) && !pki.HoldsCerts(a.Signer, r.Next):
		return refuse("ca-rotation", "", "move files/pki/ca/next elsewhere, and finish the previous rotation first: "+
			"rotateCerts -ca=sign, then -ca=retire",
			"files/pki/ca/next contains a third CA, %s, while %s is the signing CA and %s is still trusted", caName(r.Next), caName(a.Signer), caName(r.Old))
	case r.Next != nil && r.Old == nil && (p.Stride == Trust || p.Stride == Sign) && !pki.SelfIssued(r.Next):
		return refuse("ca-rotation", "", "put a self-signed CA there, or move files/pki/ca/next elsewhere so that one is created",
			"the CA %s in files/pki/ca/next is an intermediate CA, and clients such as Patroni trust it only if they also have its root CA", caName(r.Next))
	case p.Stride == Sign && r.Next == nil && r.Old == nil:
		return refuse("ca-rotation", "", "start one: rotateCerts -ca=trust", "no CA rotation is in progress")
	case p.Stride == Retire && r.Next != nil:
		return refuse("ca-rotation", "", "to continue: rotateCerts -ca=sign; to cancel the rotation: rotateCerts -ca=abandon", "the CA %s is not the signing CA yet", caName(r.Next))
	case p.Stride == Abandon && r.Old != nil:
		return refuse("ca-rotation", "", "to continue: rotateCerts -ca=sign, then -ca=retire", "the CA %s is already the signing CA, "+
			"so the rotation cannot be cancelled", caName(a.Signer))
	}
	return nil
}

// next returns a message about what to do after a completed phase.
func (p RotateAuthority) next(v View) []string {
	r := v.Admin.Rotation
	switch {
	case p.Stride == Trust && r.Next != nil:
		return []string{"both CAs are trusted; once all other clients have files/pki/ca/ca.crt, continue with: rotateCerts -ca=sign"}
	case r.Old != nil && p.Stride != Retire:
		return []string{fmt.Sprintf("the CA %s is still trusted; once no client presents a certificate that it signed, continue with: "+
			"rotateCerts -ca=retire", caName(r.Old))}
	}
	return nil
}

// rotationFindings reports a CA rotation that is in progress.
func (a AdminView) rotationFindings() []string {
	switch goes, comes := a.succession(); {
	case a.RotationProblem != "":
		return []string{"CA: " + a.RotationProblem}
	case goes == nil:
		return nil
	case a.Rotation.Next != nil:
		return []string{fmt.Sprintf("CA: the rotation to %s is in progress: continue with rotateCerts -ca=trust and -ca=sign, "+
			"or cancel it with -ca=abandon", caName(comes))}
	default:
		return []string{fmt.Sprintf("CA: %s is the signing CA, and %s is still trusted: finish the rotation with rotateCerts -ca=sign and -ca=retire", caName(comes), caName(goes))}
	}
}

// caNeeds returns the safeguards of every phase. They allow certificates or a CA that expire
// soon, because a rotation is the remedy for that.
func caNeeds() []Safeguard {
	return []Safeguard{
		inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), nothingPending(), inventoryAgrees(),
		noAlarm(), quotaHeadroom(), oneMinor(), sameHash(), votersKeepUp(), clocksAgree(), certificatesFor(24 * time.Hour), sameCA(), rotatesHere(),
		everyVoterAnswers(), membersAreHosts(), filesNamed(),
	}
}

// --- trust ---

func (p RotateAuthority) trust(v View) Plan {
	plan := Plan{Stages: []Stage{
		{"create the new CA", []Step{
			{ID: StepMakeCA, Title: "create the CA", Act: ChangeCA{Do: MakeNext}, Until: hasOther, Needs: []Safeguard{sameCA(), rotatesHere()}},
			{ID: StepTrustCALocally, Title: "trust the CA on the admin host", Act: ChangeCA{Do: TrustNext}, Until: trustedHere},
		}},
	}, Warnings: v.strangers()}
	if v.Admin.Rotation.Old == nil { // once the new CA signs, it is too late to abandon
		plan.GiveUp = RotateAuthority{Stride: Abandon}.String()
	}
	var write []Step
	for _, m := range v.byHost() {
		write = append(write, editTrust(pemFile{v.HostOf(m), v.layout(v.HostOf(m)).CA}, false))
		plan.Needs = append(plan.Needs, holdsCA(pemFile{v.HostOf(m), v.layout(v.HostOf(m)).CA}))
	}
	plan.Stages = append(plan.Stages, Stage{"add the new CA on the members", write})
	plan.Stages = append(plan.Stages, p.restarts(v)...)
	var clients []Step
	for _, f := range v.trustFiles() {
		clients = append(clients, editTrust(f, false))
		plan.Needs = append(plan.Needs, holdsCA(f))
	}
	clients = append(clients, p.vipRestarts(v)...)
	if len(clients) > 0 {
		plan.Stages = append(plan.Stages, Stage{"add the new CA on the clients", clients})
	}
	plan.Needs = append(plan.Needs, clientsReachable(v)...)
	return plan
}

// hasOther holds when the new CA has been created.
func hasOther(v View) error {
	if v.Admin.otherCA() == nil {
		return fmt.Errorf("the new CA has not been created yet")
	}
	return nil
}

// trustedHere holds when files/pki/ca/ca.crt contains both CAs.
func trustedHere(v View) error {
	other := v.Admin.otherCA()
	if other == nil || !pki.HoldsCerts(v.Admin.CACert, other) {
		return fmt.Errorf("files/pki/ca/ca.crt does not contain the new CA")
	}
	return nil
}

// editTrust returns the step that adds the other CA to a trust bundle or, if retire is set,
// removes the CA that is no longer trusted.
func editTrust(f pemFile, retire bool) Step {
	if retire {
		return Step{ID: StepDistrustCA, Title: "remove the CA from " + f.Path, Host: f.Host, Act: EditTrust{Host: f.Host, Path: f.Path, Retire: true}, Until: trustsNone(f)}
	}
	return Step{ID: StepTrustCA, Title: "add the CA to " + f.Path, Host: f.Host, Act: EditTrust{Host: f.Host, Path: f.Path}, Until: trustsAll(f)}
}

// restarts returns the stages that restart each member that has not read its current trust
// bundle yet.
func (p RotateAuthority) restarts(v View) []Stage {
	var stages []Stage
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		written := p.written(pemFile{h, v.layout(h).CA})
		stages = append(stages, Stage{"restart " + v.MemberName(h), restartUntil(v, h, All(written, readsTrust(h)), p.Soak)})
	}
	return stages
}

// written holds when a trust bundle has the content that this phase requires.
func (p RotateAuthority) written(f pemFile) Condition {
	if p.Stride == Retire || p.Stride == Abandon {
		return trustsNone(f)
	}
	return trustsAll(f)
}

// vipRestarts returns the steps that restart vip-managers so that they reread their files:
// replicas first, and the host that holds the VIP last. A vip-manager whose certificate is in
// signed must also read the reissued certificate.
func (p RotateAuthority) vipRestarts(v View, signed ...pemFile) []Step {
	clients := v.knownClients()
	var steps []Step
	for _, cluster := range v.postgresClusters() {
		pg := v.postgres(cluster)
		for _, h := range v.vipOrder(pg) {
			a := change{}.of(h, v.hostView(h).vipManager())
			i := slices.IndexFunc(clients, func(c clientTLS) bool { return c.Host == h && c.From == a.path() })
			if i < 0 || !v.unitRuns(h, clientUnit(v, a)) {
				continue
			}
			c := clients[i]
			read := c.hasRead(c.CA, c.Cert)
			switch {
			case p.Stride != Sign && c.CA != "":
				read = All(p.written(pemFile{h, c.CA}), read)
			case p.Stride == Sign && (slices.Contains(signed, pemFile{h, c.Cert}) || isMemberFile(v, pemFile{h, c.Cert})):
				read = All(otherSigns, notOfOld(pemFile{h, c.Cert}), read)
			}
			steps = append(steps,
				Step{ID: StepRestartVIPManager, Title: "restart vip-manager", Host: h, Also: pg.hosts, Act: restartVIPManager(v, h), Until: read, Shake: true,
					Needs: []Safeguard{vipVersion(h, cluster), vipReadable(h), vipManagersRun(pg), clientReaches(a, true), postgresSound(pg)}},
				Step{ID: StepWaitVIP, Title: "wait for the VIP", Host: h, Also: pg.hosts, Until: All(read, either(ranLong(h, clientUnit(v, a)), vipSound(h, cluster))), Patience: Settling, Longer: vipPatience},
			)
		}
	}
	return steps
}

// vipManagersOfOurs returns safeguards that check that no vip-manager of this cluster's
// clients has failed. A vip-manager that is not running gets no step, so nothing else would
// detect the failure.
func (v View) vipManagersOfOurs() []Safeguard {
	clients := v.knownClients()
	var all []Safeguard
	for _, cluster := range v.postgresClusters() {
		pg := v.postgres(cluster)
		if slices.ContainsFunc(clients, func(c clientTLS) bool { return c.Kind == VIPConf && slices.Contains(pg.hosts, c.Host) }) {
			all = append(all, vipManagersRun(pg))
		}
	}
	return all
}

// ranLong holds when a unit is running and was not started recently, so that etcdrill did not
// cause its current behavior.
func ranLong(name, unit string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		switch u := facts.Units[unit]; {
		case u.PID == 0:
			return fmt.Errorf("%s on %s is not running", unit, name)
		case facts.Clock.Sub(u.Since) < lately:
			return fmt.Errorf("%s on %s was started at %s", unit, name, u.Since.Format(time.TimeOnly))
		}
		return nil
	}
}

// --- sign ---

func (p RotateAuthority) sign(v View) Plan {
	plan := Plan{Needs: []Safeguard{othersFollow(Trust), membersTrust(), ownFiles(trustsBoth)}}
	plan.Needs = append(plan.Needs, clientsReachable(v)...)
	plan.Needs = append(plan.Needs, clientsTrust(v)...)
	plan.Needs = append(plan.Needs, noStrangers())
	plan.Stages = []Stage{{"switch to the new CA", []Step{
		{ID: StepSwitchCA, Title: "make the new CA the signing CA", Act: ChangeCA{Do: SignWithNext}, Until: otherSigns, Needs: []Safeguard{membersTrust(), sameCA(), rotatesHere()}},
	}}}
	for i, m := range v.rollingOrder() {
		h := v.HostOf(m)
		plan.Needs = append(plan.Needs, ownKey(h))
		steps := renewMember(v, m, renewedByNewCA, i > 0, p.Soak, membersTrust())
		if i == 0 {
			steps = append(steps, p.tries(v)...)
		}
		plan.Stages = append(plan.Stages, Stage{"renew the certificate of " + v.MemberName(h), steps})
	}
	var clients []Step
	var signed []pemFile
	for _, f := range v.certFiles() {
		text, err := v.pem(f)
		switch {
		case err != nil || !v.Admin.signedByOld(text):
			continue
		case pki.Serves(text) && !p.Clients:
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s on %s is also a server certificate, for example of PostgreSQL, "+
				"whose clients would have to trust the new CA, so it is not changed. Reissue it yourself, or run: rotateCerts -ca=sign -clients", f.Path, f.Host))
			continue
		case pki.Serves(text):
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s on %s is also a server certificate: after its next reload, "+
				"that server presents a certificate from the new CA", f.Path, f.Host))
		}
		signed = append(signed, f)
		clients = append(clients, Step{ID: StepReissueClientCert, Title: "reissue " + f.Path, Host: f.Host, Act: Resign(f), Until: All(otherSigns, notOfOld(f)),
			Needs: []Safeguard{membersTrust(), rotatesHere()}})
	}
	clients = append(clients, p.vipRestarts(v, signed...)...)
	if len(clients) > 0 {
		plan.Stages = append(plan.Stages, Stage{"renew the certificates of clients", clients})
	}
	return plan
}

// tries returns the steps that test the known clients against the first member that presents a
// certificate from the new CA. Each test runs on the client's host, with the client's files.
func (p RotateAuthority) tries(v View) []Step {
	var steps []Step
	for _, c := range v.knownClients() {
		if c.Kind != PatroniConf && c.Kind != VIPConf {
			continue
		}
		reaches := clientReaches(Refresh{Host: c.Host, File: c.Kind, At: c.From}, false)
		steps = append(steps, Step{ID: StepCheckClientTLS, Title: "test TLS with " + string(c.Kind), Host: c.Host, Until: All(otherSigns, reaches.Holds), Shake: true})
	}
	return steps
}

// otherSigns holds when the new CA is the signing CA.
func otherSigns(v View) error {
	if r := v.Admin.Rotation; r.Next != nil || r.Old == nil {
		return fmt.Errorf("the new CA is not the signing CA yet")
	}
	return nil
}

// notOfOld holds when a client's certificate is not signed by the old CA.
func notOfOld(f pemFile) Condition {
	return func(v View) error {
		text, err := v.pem(f)
		if err != nil {
			return err
		}
		if goes, _ := v.Admin.succession(); v.Admin.signedByOld(text) {
			return fmt.Errorf("%s on %s is signed by the CA %s", f.Path, f.Host, caName(goes))
		}
		return nil
	}
}

// signedByOld reports whether a certificate is signed by the old CA and not by the new one. A
// certificate can be valid under both, if the CA was renewed with the same key.
func (a AdminView) signedByOld(certPEM []byte) bool {
	goes, comes := a.succession()
	return goes != nil && pki.SignedBy(certPEM, goes) && !pki.SignedBy(certPEM, comes)
}

// --- retire, abandon ---

// Both phases stop trusting the CA that is not the signing CA. That is the new CA before the
// Sign phase, and the old CA after it.

func (p RotateAuthority) retire(v View) Plan {
	if v.Admin.otherCA() == nil {
		return Plan{}
	}
	here, aside := TrustOldNoMore, PutOldAside
	plan := Plan{}
	if p.Stride == Abandon {
		here, aside = TrustNextNoMore, PutNextAside
	} else {
		plan.Needs = []Safeguard{othersFollow(Sign), membersRenewed(), ownFiles(showsNew)}
		plan.Needs = append(plan.Needs, clientsReachable(v)...)
		plan.Needs = append(plan.Needs, clientsRenewed(v)...)
		plan.Needs = append(plan.Needs, noStrangers())
	}
	var steps []Step
	for _, f := range v.trustFiles() {
		steps = append(steps, editTrust(f, true))
		plan.Needs = append(plan.Needs, holdsCA(f))
		if p.Stride == Retire && slices.ContainsFunc(v.Wanted.Postgres, func(pg inventory.Postgres) bool { return pg.Host == f.Host }) {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("PostgreSQL may also use %s on %s to verify its own clients (ssl_ca_file, "+
				"as in Pigsty): after its next reload, it rejects client certificates from the old CA", f.Path, f.Host))
		}
	}
	// A vip-manager that uses a member's CA file is restarted once that file is edited.
	shared := slices.ContainsFunc(v.knownClients(), func(c clientTLS) bool { return isMemberFile(v, pemFile{c.Host, c.CA}) })
	if !shared {
		steps = append(steps, p.vipRestarts(v)...)
	}
	if len(steps) > 0 {
		plan.Stages = append(plan.Stages, Stage{"remove the CA from the clients", steps})
	}
	steps = nil
	for _, m := range v.byHost() {
		s := editTrust(pemFile{v.HostOf(m), v.layout(v.HostOf(m)).CA}, true)
		if p.Stride == Retire {
			s.Needs = []Safeguard{membersRenewed()}
		}
		steps = append(steps, s)
	}
	if shared {
		steps = append(steps, p.vipRestarts(v)...)
	}
	plan.Stages = append(plan.Stages, Stage{"remove the CA from the members", steps})
	plan.Stages = append(plan.Stages, p.restarts(v)...)
	plan.Stages = append(plan.Stages, Stage{"archive the CA", []Step{
		{ID: StepDistrustCALocally, Title: "stop trusting the CA on the admin host", Act: ChangeCA{Do: here}, Until: func(v View) error {
			if ca := v.Admin.otherCA(); ca != nil && !pki.HoldsNone(v.Admin.CACert, ca) {
				return fmt.Errorf("files/pki/ca/ca.crt still contains the CA %s", caName(ca))
			}
			return nil
		}},
		{ID: StepArchiveCA, Title: "archive the CA's files", Act: ChangeCA{Do: aside, Stamp: p.Stamp}, Until: func(v View) error {
			if ca := v.Admin.otherCA(); ca != nil {
				return fmt.Errorf("the CA %s has not been archived yet", caName(ca))
			}
			return nil
		}},
	}})
	return plan
}
