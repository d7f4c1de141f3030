package plan

import (
	"iter"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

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

// A Wrapper is a Procedure that decorates another one, for example to change its plan. It has the
// traits and the scope of the inner procedure, unless it declares its own.
type Wrapper interface {
	Procedure
	// Unwrap returns the inner procedure.
	Unwrap() Procedure
}

// A HasOutcome is a Procedure that can end without an error, and yet not reach its goal.
type HasOutcome interface {
	// Outcome says what such a run has done, as a clause for its last lines. It is empty for any other run.
	Outcome() string
}

// A ScopeWidener is a Procedure that needs more facts than the Runner observes by default.
type ScopeWidener interface {
	// Asks adds to the scope of an observation.
	Asks(s *view.Scope)
}

// ProcedureAs returns the outermost procedure of type T among p and the procedures that
// it wraps. T is an interface or the type of a procedure, which a pointer to it matches too.
// Use it instead of a type assertion, which sees only the Wrapper.
func ProcedureAs[T any](p Procedure) (T, bool) {
	for layer := range layersOf(p) {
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

// layersOf yields p and the procedures that it wraps, from the outside in.
func layersOf(p Procedure) iter.Seq[Procedure] {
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

// TargetOf returns the name of a procedure's target: "addMember" for "addMember 10.10.10.13".
func TargetOf(p Procedure) string {
	target, _, _ := strings.Cut(p.String(), " ")
	return target
}
