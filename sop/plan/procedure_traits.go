package plan

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ProcedureTraits is all that the layers below the procedures may know about one of them. The
// zero value is right for a user's own procedure. A built-in procedure declares its traits in
// its method traits; see procedure.TraitsOf.
type ProcedureTraits struct {
	// IgnoresClients is set if the procedure neither updates the clients of etcd nor has
	// safeguards about them.
	IgnoresClients bool
	// OnlySaves is set if the procedure only saves a snapshot, so that it may run while values
	// of the inventory are unknown.
	OnlySaves bool
	// Recovers is set if the procedure brings existing members back, so that the files on their
	// hosts are theirs even if there is no member list.
	Recovers bool
	// Founds is set if the procedure creates a cluster. The files on a host with a former member are then that
	// member's, as with Recovers.
	Founds bool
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
	// Subjects are the hosts of a SingleHost procedure whose subject may be a list.
	Subjects []string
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
