package plan

import (
	"iter"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A Procedure can implement any of the interfaces in this file. The Runner finds them
// with ProcedureAs, so they also work on a procedure inside a Wrapper.

// A Wrapper is a Procedure that decorates another one, for example to change its plan.
// It keeps the optional interfaces of the inner procedure without forwarding them, and
// can override one by implementing it.
type Wrapper interface {
	Procedure
	// Unwrap returns the inner procedure.
	Unwrap() Procedure
}

// A Prechecker can refuse to start. Unlike Plan, Refuses is not called after the last
// step, so it may forbid the state that the procedure itself brings about.
type Prechecker interface {
	// Refuses returns a *Refusal if the procedure must not start in this state.
	Refuses(v view.View) error
}

// An Awaiter waits for the effects of an interrupted run, such as a member that is still
// restarting, before it plans. After a timeout it plans anyway and its safeguards decide.
type Awaiter interface {
	// Awaits returns what is still being waited for, or nil.
	Awaits(v view.View) error
}

// A ScopeWidener needs more facts than the Runner observes by default.
type ScopeWidener interface {
	// Asks adds to the scope of an observation.
	Asks(s *view.Scope)
}

// A BackendInspector may need the member list that is stored in each member's backend.
// Each member has to send its whole backend for that.
type BackendInspector interface {
	// Deep reports whether the stored lists are needed in this state.
	Deep(v view.View) bool
}

// A VersionTargeter moves the cluster to an etcd version. The Runner observes where that
// version is available on the hosts.
type VersionTargeter interface {
	// Target returns the version, such as "3.6.5".
	Target() string
}

// A Destructive procedure can discard data or lock clients out. The Runner observes who
// uses the cluster, so that the plan can name them.
type Destructive interface {
	// Lossy is only a marker.
	Lossy()
}

// A SingleHost procedure is about one host, which is observed even if it is neither in
// the inventory nor a member.
type SingleHost interface {
	// Subject returns the host.
	Subject() string
}

// A MultiHost procedure is like a SingleHost procedure, for several hosts.
type MultiHost interface {
	// Subjects returns the hosts.
	Subjects() []string
}

// ProcedureAs returns the outermost procedure of type T among p and the procedures that
// it wraps. T is an interface or the type of a procedure, which a pointer to it matches too.
// Use it instead of a type assertion, which sees only the Wrapper.
func ProcedureAs[T any](p Procedure) (T, bool) {
	for layer := range WrappedProcedures(p) {
		if t, ok := layer.(T); ok {
			return t, true
		}
		if t, ok := any(layer).(*T); ok {
			return *t, true
		}
	}
	var none T
	return none, false
}

// WrappedProcedures yields p and the procedures that it wraps, from the outside in.
func WrappedProcedures(p Procedure) iter.Seq[Procedure] {
	return func(yield func(Procedure) bool) {
		for layer := p; layer != nil && yield(layer); {
			w, ok := layer.(Wrapper)
			if !ok {
				return
			}
			layer = w.Unwrap()
		}
	}
}

// ScopeOf returns scope with the additions of a procedure that is a ScopeWidener.
func ScopeOf(p Procedure, scope view.Scope) view.Scope {
	if w, ok := ProcedureAs[ScopeWidener](p); ok {
		w.Asks(&scope)
	}
	return scope
}

// A Procedure is a standard operating procedure together with its parameters, such as
// AddMember{Host: "10.10.10.13"}.
type Procedure interface {
	// String returns the procedure and its subject as on the command line: "addMember
	// 10.10.10.13".
	String() string
	// Plan returns the steps that lead from v to the goal. It reads only v. An empty Plan
	// means that the goal is reached. A *Refusal means that no plan is safe in this state.
	Plan(v view.View) (Plan, error)
}

// TargetOf returns the name of a procedure's target: "addMember" for "addMember 10.10.10.13".
func TargetOf(p Procedure) string {
	target, _, _ := strings.Cut(p.String(), " ")
	return target
}
