package rotation

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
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
	Phase view.CAPhase
	// Clients also reissues client certificates that double as server certificates.
	Clients bool
	Soak    time.Duration // pause between two members
	Stamp   string        // timestamp in the name of the archive directory
}

// CAPhases returns all phases.
func CAPhases() []string {
	return []string{string(view.Trust), string(view.Sign), string(view.Retire), string(view.Abandon),
		string(plan.RenewCAPhase)}
}

// String implements Procedure.
func (p RotateAuthority) String() string {
	s := journal.RotateAuthorityTitle(p.Phase)
	if p.Clients {
		s += " -clients"
	}
	return s
}

// Traits implements plan.HasTraits.
func (p RotateAuthority) Traits() plan.ProcedureTraits {
	t := plan.ProcedureTraits{
		Awaits:    p.awaitsEarlierRun,
		NextPhase: p.nextPhaseNote,
	}
	if p.Phase == view.Sign {
		t.CertPurpose = plan.SwitchesCA
	}
	return t
}

// Asks implements ScopeWidener: it needs the trust bundles and certificates of members and
// clients.
func (p RotateAuthority) Asks(s *view.Scope) { s.ServedCerts, s.Trust = true, true }

// awaitsEarlierRun waits for a member that an interrupted run has just restarted.
func (p RotateAuthority) awaitsEarlierRun(v view.View) error {
	if p.Phase == plan.RenewCAPhase {
		return nil
	}
	return step.RunningMembersAnswer(v)
}

// Plan implements Procedure.
func (p RotateAuthority) Plan(v view.View) (plan.Plan, error) {
	if keys := v.Admin.PKIDir; keys.HasCAElsewhere() {
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.CARotation,
			Found:     "the inventory names the CA " + keys.CACert + ", and etcdrill does not change another tool's CA",
			Hint: advice.Say("copy it to " + keys.Root + "/ca/ca.crt and its key to ca.key beside that, and remove " +
				varname.CACertFrom + " and " + varname.CAKeyFrom + ". Give the new CA to that tool afterwards"),
		}
	}
	if p.Phase == plan.RenewCAPhase {
		return planCARenewal(v, p.Stamp)
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	if !procedure.UsesTLS(v) {
		return plan.OnlyWarning(v, advice.NewNote("this cluster has no TLS, so there is no CA")), nil
	}
	if err := p.checkPhase(v); err != nil {
		return plan.Plan{}, err
	}
	phases := map[view.CAPhase]func(view.View) plan.Plan{
		view.Trust:   p.planTrust,
		view.Sign:    p.planSign,
		view.Retire:  p.planRetire,
		view.Abandon: p.planRetire,
	}
	pl := phases[p.Phase](v)
	pl.Needs = append(rotationSafeguards(), pl.Needs...)
	pl.Reached = procedure.AllMembersReachable()
	if p.Phase != view.Abandon { // Abandon may be the fix for a failed vip-manager
		pl.Needs = append(pl.Needs, vipManagersRunning(v)...)
		pl.Reached = append(pl.Reached, vipManagersRunning(v)...)
	}
	if p.Phase == view.Sign {
		pl.Needs = append(pl.Needs, step.VariablesEqual(varname.CertValidity))
	}
	remaining := step.UnlessDone(pl, v)
	if remaining.Empty() {
		plan.Warn(&remaining, v, slices.Concat(p.nextPhaseNote(v), pl.Warnings)...)
	}
	return remaining, nil
}

// checkPhase refuses a phase that does not match the current state of the rotation.
func (p RotateAuthority) checkPhase(v view.View) error {
	refuse := func(hint advice.Text, format string, args ...any) error {
		return &plan.Refusal{Safeguard: safeguard.CARotation, Found: fmt.Sprintf(format, args...), Hint: hint}
	}
	a, r := v.Admin, v.Admin.Rotation
	hasNext, hasOld := r.Next != nil, r.Old != nil
	introducesNext := hasNext && !hasOld && (p.Phase == view.Trust || p.Phase == view.Sign)
	switch {
	case a.CAProblem != "", a.External:
		return nil // safeguards report these
	case a.RotationProblem != "":
		return refuse(advice.Say("correct files/pki/ca/next, or move it elsewhere so that a new CA is created"),
			"%s", a.RotationProblem)
	case hasNext && hasOld && !pki.HoldsCerts(a.Signer, r.Old) && !pki.HoldsCerts(a.Signer, r.Next):
		return refuse(advice.Say("move files/pki/ca/next elsewhere, and finish the previous rotation first: "+
			"%s, then %s", advice.RotateCA(view.Sign), advice.RotateCA(view.Retire)),
			"files/pki/ca/next contains a third CA, %s, while %s is the signing CA and %s is still trusted",
			step.CAName(r.Next), step.CAName(a.Signer), step.CAName(r.Old))
	case introducesNext && !pki.SelfIssued(r.Next):
		return refuse(advice.Say("put a self-signed CA there, or move files/pki/ca/next elsewhere so that one is created"),
			"the CA %s in files/pki/ca/next is an intermediate CA, "+
				"and clients such as Patroni trust it only if they also have its root CA", step.CAName(r.Next))
	case p.Phase == view.Sign && !hasNext && !hasOld:
		return refuse(advice.Say("start one: %s", advice.RotateCA(view.Trust)), "no CA rotation is in progress")
	case p.Phase == view.Retire && hasNext:
		return refuse(advice.Say("to continue: %s; to cancel the rotation: %s",
			advice.RotateCA(view.Sign), advice.RotateCA(view.Abandon)),
			"the CA %s is not the signing CA yet", step.CAName(r.Next))
	case p.Phase == view.Abandon && hasOld:
		return refuse(howToContinueOrReverse(a),
			"the CA %s is already the signing CA, so the rotation cannot be cancelled", step.CAName(a.Signer))
	case p.Phase == view.Abandon && isNextCAInUse(v):
		return refuse(advice.Say("to continue: %s, then -ca=retire", advice.RotateCA(view.Sign)),
			"members or clients have certificates from the CA %s, so it must stay trusted", step.CAName(r.Next))
	}
	return nil
}

// howToContinueOrReverse is for a rotation whose new CA signs. Both CAs are still trusted, so the old one
// can become the new CA of another rotation.
func howToContinueOrReverse(a view.AdminView) advice.Text {
	sign := advice.RotateCA(view.Sign)
	if isSwitching := a.Rotation.Next != nil; isSwitching {
		return advice.Say("to continue: %s, then -ca=retire", sign)
	}
	dir := a.PKIDir.Root + "/ca/"
	return advice.Say("to return to the old CA, first make it the next one: %s; to continue in either case: %s, then -ca=retire",
		advice.RunLocal("mv", dir+"old", dir+"next"), sign)
}

// isNextCAInUse reports whether a member or a known client has a certificate that only the next CA has signed.
func isNextCAInUse(v view.View) bool {
	files := step.ClientCertFiles(v)
	for _, m := range v.Members {
		h := v.HostOf(m)
		files = append(files, plan.PEMFile{Host: h, Path: guard.ServerPair(v, h).Cert})
	}
	return slices.ContainsFunc(files, func(f plan.PEMFile) bool {
		cert, _ := step.PEMContent(v, f) // a certificate that cannot be read does not count
		return pki.SignedBy(cert, v.Admin.Rotation.Next) && !pki.SignedBy(cert, v.Admin.Signer)
	})
}

// rotationSafeguards returns the safeguards of every phase. They allow certificates or a CA that expire
// soon, because a rotation is the remedy for that.
func rotationSafeguards() []plan.Safeguard {
	return append(guard.ServingSafeguards(),
		guard.SameMinorVersion(),
		guard.SameHash(),
		guard.VotersKeepUp(),
		guard.ClocksAgree(),
		guard.CertsValidFor(24*time.Hour),
		guard.SameCA(),
		adminHostHasCA(),
		guard.EveryVoterAnswers(),
		procedure.MemberHostsReachable(),
		membersUseRotatedFiles(),
	)
}

// vipManagersRunning returns safeguards that check that no vip-manager of this cluster's
// clients has failed. A vip-manager that is not running gets no step, so nothing else would
// detect the failure.
func vipManagersRunning(v view.View) []plan.Safeguard {
	clients := plan.KnownClients(v)
	var all []plan.Safeguard
	for _, cluster := range step.PostgresClusters(v) {
		pg := health.PostgresState(v, cluster)
		isItsVIPManager := func(c plan.ClientTLS) bool {
			return c.Kind == view.VIPConf && slices.Contains(pg.Hosts, c.Host)
		}
		if slices.ContainsFunc(clients, isItsVIPManager) {
			all = append(all, step.VIPManagersRun(pg))
		}
	}
	return all
}

// nextPhaseNote returns a message about what to do after a completed phase.
func (p RotateAuthority) nextPhaseNote(v view.View) []advice.Note {
	r := v.Admin.Rotation
	switch {
	case p.Phase == view.Trust && r.Next != nil:
		return []advice.Note{advice.NewNote("both CAs are trusted").
			Advise("; once all other clients have files/pki/ca/ca.crt, continue with: %s", advice.RotateCA(view.Sign))}
	case r.Old != nil && p.Phase != view.Retire:
		return []advice.Note{advice.Notef("the CA %s is still trusted", step.CAName(r.Old)).
			Advise("; once no client presents a certificate that it signed, "+
				"continue with: %s", advice.RotateCA(view.Retire))}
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
		return []string{fmt.Sprintf("CA: the rotation to %s is in progress: "+
			"continue with %s and -ca=sign, "+
			"or cancel it with -ca=abandon", step.CAName(comes), advice.RotateCA(view.Trust))}
	default:
		return []string{fmt.Sprintf("CA: %s is the signing CA, and %s is still trusted: "+
			"finish the rotation with %s and -ca=retire", step.CAName(comes),
			step.CAName(goes), advice.RotateCA(view.Sign))}
	}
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
