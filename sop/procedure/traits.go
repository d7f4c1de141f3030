package procedure

import (
	"reflect"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TraitsOf returns the traits of p, or of the built-in procedure that it wraps. The
// functions in the result are never nil.
func TraitsOf(p plan.Procedure) (t plan.ProcedureTraits) {
	for layer := range plan.WrappedProcedures(p) {
		if declared, ok := ownTraits(layer); ok {
			t = declared
			break
		}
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

// ownTraits returns what a built-in procedure declares. A user's type that embeds one has its method too,
// but may plan anything, so it has no traits.
func ownTraits(p plan.Procedure) (plan.ProcedureTraits, bool) {
	declarer, ok := p.(interface{ traits() plan.ProcedureTraits })
	if !ok || reflect.Indirect(reflect.ValueOf(p)).Type().PkgPath() != reflect.TypeFor[AddMember]().PkgPath() {
		return plan.ProcedureTraits{}, false
	}
	return declarer.traits(), true
}

// SubjectsOf returns the hosts of a SingleHost or MultiHost procedure, and nil for others.
func SubjectsOf(p plan.Procedure) []string {
	for layer := range plan.WrappedProcedures(p) {
		if t, _ := ownTraits(layer); t.Subjects != nil {
			return t.Subjects
		}
		switch layer := layer.(type) {
		case plan.SingleHost:
			return []string{layer.Subject()}
		case plan.MultiHost:
			return layer.Subjects()
		}
	}
	return nil
}

// inEveryView is for a trait that does not depend on the state of the cluster.
func inEveryView(view.View) bool { return true }

// inEndpointLists reports whether clients should list a member that was looked up.
func inEndpointLists(m view.Member, found bool) bool { return found && !m.IsJoining() }
