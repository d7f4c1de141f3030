package sop

import "reflect"

// procedureTraits is all that the layers below the procedures may know about one of them. The
// zero value is right for a user's own procedure. A built-in procedure declares its traits in
// its own file, and is listed in procedure_table.go.
type procedureTraits struct {
	// ignoresClients is set if the procedure neither updates the clients of etcd nor has
	// safeguards about them.
	ignoresClients bool
	// onlySaves is set if the procedure only saves a snapshot, so that it may run while values
	// of the inventory are unknown.
	onlySaves bool
	// recovers is set if the procedure brings existing members back, so that the files on their
	// hosts are theirs even if there is no member list.
	recovers bool
	// restores is set if the procedure builds the members' data from a snapshot.
	restores bool
	// removesHost is set if the procedure removes the member on a host. An endpoint list can turn
	// out to be useless only once that member is gone.
	removesHost bool
	// removesCluster is set if the procedure leaves no cluster.
	removesCluster bool
	// enablesAuth is set if the goal of the procedure is to enable authentication.
	enablesAuth bool
	// createsWithoutAuth is set if the procedure creates a cluster and leaves authentication off.
	createsWithoutAuth bool
	// changesVoters reports whether clients need another list of endpoints after the procedure.
	changesVoters func(View) bool
	// newMembers returns the hosts whose members the procedure adds, or has added in an
	// interrupted run.
	newMembers func(View) []string
	// nextPhase says how to continue once a procedure with several phases has finished one.
	nextPhase func(View) []string
}

// traitsByType is filled by registerTraits before main starts. An interface would not do: its
// method would become public, and a type that embeds a procedure would inherit the traits.
var traitsByType = map[reflect.Type]func(Procedure) procedureTraits{}

// registerTraits records how to get the traits of the procedures of type P.
func registerTraits[P Procedure](declared func(P) procedureTraits) {
	traitsByType[reflect.TypeFor[P]()] = func(p Procedure) procedureTraits { return declared(p.(P)) }
}

// traitsOfProcedure returns the traits of p, or of the built-in procedure that it wraps. The
// functions in the result are never nil.
func traitsOfProcedure(p Procedure) procedureTraits {
	var t procedureTraits
	for layer := range layers(p) {
		if declared, ok := traitsByType[reflect.TypeOf(layer)]; ok {
			t = declared(layer)
			break
		}
	}
	if t.changesVoters == nil {
		t.changesVoters = func(View) bool { return false }
	}
	if t.newMembers == nil {
		t.newMembers = func(View) []string { return nil }
	}
	if t.nextPhase == nil {
		t.nextPhase = func(View) []string { return nil }
	}
	return t
}
