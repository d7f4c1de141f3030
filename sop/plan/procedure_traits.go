package plan

import (
	"reflect"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// HasTraits is a Procedure that declares its traits. Read them with TraitsOf.
type HasTraits interface {
	Traits() ProcedureTraits
}

// ProcedureTraits is all that the layers below the procedures may know about one of them. The
// zero value is right for a user's own procedure.
type ProcedureTraits struct {
	// What a run observes and checks for it.

	// Subjects are the hosts that it is about. They are observed even if they are neither in the
	// inventory nor members.
	Subjects []string
	// Files are the paths of small files that its plans read on each host, besides etcd's own.
	Files []string
	// TargetVersion is the version of etcd that it moves the cluster to, such as "3.6.5". The run
	// observes where that version is available on the hosts.
	TargetVersion string
	// IsDestructive is set if it can discard data or lock clients out. The run observes who uses the
	// cluster, so that the plan can name them.
	IsDestructive bool
	// NeedsStoredMembers reports whether it needs the member list that is stored in each member's
	// backend. Each member has to send its whole backend for that.
	NeedsStoredMembers func(view.View) bool
	// Awaits holds once the effects of an interrupted run are over, such as the restart of a member. A
	// run waits for it before it plans. After a timeout it plans anyway, and the safeguards decide.
	Awaits Condition
	// Precheck returns a *Refusal if the procedure must not start. Unlike Plan, it is not called after
	// the last step, so it may forbid the state that the procedure itself brings about.
	Precheck Condition

	// What its plans do.

	// IgnoresClients is set if the procedure neither updates the clients of etcd nor has
	// safeguards about them.
	IgnoresClients bool
	// OnlySaves is set if the procedure only saves a snapshot, so that it may run while values
	// of the inventory are unknown.
	OnlySaves bool
	// Recovers is set if the procedure brings existing members back, so that the files on their
	// hosts are theirs even if there is no member list.
	Recovers bool
	// CreatesCluster is set if the procedure creates a cluster. The files on a host with a former member are then that
	// member's, as with Recovers.
	CreatesCluster bool
	// Restores is set if the procedure builds the members' data from a snapshot.
	Restores bool
	// PausesPatroni is set if the procedure pauses Patroni or resumes it, and so reads the instances' data.
	PausesPatroni bool
	// LeavesPatroniPaused is set if a pause is the goal of the procedure, whatever the state of PostgreSQL is.
	LeavesPatroniPaused bool
	// StopsCluster is set if the goal of the procedure is that no member runs, and all can start again.
	StopsCluster bool
	// RepairsVIPs is set if the goal of the procedure is a VIP on each primary.
	RepairsVIPs bool
	// RemovesHost is set if the procedure removes the member on a host. An endpoint list can turn
	// out to be useless only once that member is gone.
	RemovesHost bool
	// RemovesCluster is set if the procedure leaves no cluster.
	RemovesCluster bool
	// EnablesAuth is set if the goal of the procedure is to enable authentication.
	EnablesAuth bool
	// CreatesWithoutAuth is set if the procedure creates a cluster and leaves authentication off.
	CreatesWithoutAuth bool
	// CertPurpose says which change of a certificate's issuer the procedure is for.
	CertPurpose CertPurpose
	// ChangesVoters reports whether clients need another list of endpoints after the procedure.
	ChangesVoters func(view.View) bool
	// NewMembers returns the hosts whose members the procedure adds, or has added in an
	// interrupted run.
	NewMembers func(view.View) []string
	// LostHosts returns the hosts that the procedure gives up without stopping their members.
	LostHosts func(view.View) []string
	// NextPhase says how to continue once a procedure with several phases has finished one.
	NextPhase func(view.View) []advice.Note
}

// TraitsOf returns the traits of p, or of the procedure that it wraps. The functions in the result are never nil.
func TraitsOf(p Procedure) ProcedureTraits {
	var t ProcedureTraits
	for layer := range layersOf(p) {
		declarer, declares := layer.(HasTraits)
		if !declares {
			continue
		}
		if t = declarer.Traits(); !embedsTraits(layer) {
			break
		}
		t = t.checksOnly()
	}
	return t.withDefaults()
}

// embedsTraits reports whether p embeds a procedure that has traits. A user's type that embeds a built-in
// procedure has its method Traits too, but may plan anything.
func embedsTraits(p Procedure) bool {
	t := reflect.Indirect(reflect.ValueOf(p)).Type()
	if t.Kind() != reflect.Struct {
		return false
	}
	for field := range t.Fields() {
		if field.Anonymous && field.Type.Implements(reflect.TypeFor[HasTraits]()) {
			return true
		}
	}
	return false
}

// checksOnly leaves out the traits that say what the plans do, because some of them turn safeguards off.
func (t ProcedureTraits) checksOnly() ProcedureTraits {
	return ProcedureTraits{
		Subjects:           t.Subjects,
		Files:              t.Files,
		TargetVersion:      t.TargetVersion,
		IsDestructive:      t.IsDestructive,
		NeedsStoredMembers: t.NeedsStoredMembers,
		Awaits:             t.Awaits,
		Precheck:           t.Precheck,
	}
}

func (t ProcedureTraits) withDefaults() ProcedureTraits {
	if t.NeedsStoredMembers == nil {
		t.NeedsStoredMembers = func(view.View) bool { return false }
	}
	if t.Awaits == nil {
		t.Awaits = func(view.View) error { return nil }
	}
	if t.Precheck == nil {
		t.Precheck = func(view.View) error { return nil }
	}
	if t.ChangesVoters == nil {
		t.ChangesVoters = func(view.View) bool { return false }
	}
	if t.NewMembers == nil {
		t.NewMembers = func(view.View) []string { return nil }
	}
	if t.LostHosts == nil {
		t.LostHosts = func(view.View) []string { return nil }
	}
	if t.NextPhase == nil {
		t.NextPhase = func(view.View) []advice.Note { return nil }
	}
	return t
}
