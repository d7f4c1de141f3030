package sop

import "github.com/etcdrill/etcdrill/sop/internal/plan"

// A Procedure is a standard operating procedure together with its parameters, such as
// AddMember{Host: "10.10.10.13"}.
//
//	String() string            // as on the command line: "addMember 10.10.10.13"
//	Plan(v View) (Plan, error) // the steps from v to the goal; it reads only v
//
// An empty Plan means that the goal is reached. A *Refusal means that no plan is safe now.
type Procedure = plan.Procedure

// A Plan lists the steps of a procedure, in order.
//
//	Stages   []Stage
//	Needs    []Safeguard // must hold before the first change
//	Warnings []string    // are printed, and do not stop the run
//	Consent  *Consent    // what the user has to confirm; nil if nothing is lost
//	Subjects []string    // hosts to inspect before every change; empty for all
//	ReadOnly bool        // nothing is changed, so no lock is taken
//
// Empty reports whether there is nothing to do, and Steps returns all steps in order. Summary
// formats the plan as a dry run prints it, and Details as it does with -verbose.
type Plan = plan.Plan

// A Stage is a group of steps under one title, such as "add as learner".
//
//	Title string
//	Steps []Step
type Stage = plan.Stage

// A Step makes at most one change in one place, and has a condition that shows when the
// change has taken effect.
//
//	ID       StepID      // what it does, for programs
//	Title    string      // what it does, for people: "promote to voter"
//	Host     string      // where it acts; empty for the cluster or the admin host
//	Needs    []Safeguard // must hold in a fresh View just before Act
//	Act      Act         // nil in a step that only waits
//	Until    Condition   // ends the step, which is skipped if this already holds; required
//	Patience Patience    // the class of the wait's timeout
type Step = plan.Step

// A Condition checks a View. It returns nil if it holds, or an error that says what is
// missing, worded for a progress line. If the facts are unknown, it does not hold.
type Condition = plan.Condition

// All holds if every condition in cs holds. It returns the first error.
func All(cs ...Condition) Condition { return plan.All(cs...) }

// A Safeguard is a preflight check: a named Condition that must hold before a change.
// Safeguards are waived by name, one at a time; no option waives them all.
//
//	Name  string
//	Holds Condition
//	Show  string // a command that checks it by hand
//	Risk  string // the risk of waiving it; empty if it cannot be waived
type Safeguard = plan.Safeguard

// A Refusal is the error of a safeguard that does not hold.
//
//	Safeguard string // its name, as used with -waive
//	Host      string // empty for the cluster
//	Found     string // what was found
//	Needed    string // what is required
//	Hint      string // what to do instead; commands of etcdrill are between backquotes
//	Changed   bool   // the run had already made changes
type Refusal = plan.Refusal

// ErrRefused matches every Refusal in errors.Is.
var ErrRefused = plan.ErrRefused

// Patience names a timeout in Deadlines. The zero Patience is Brief.
type Patience = plan.Patience

// The classes of timeouts. Deadlines has their durations.
const (
	Brief      = plan.Brief      // a change that takes effect immediately
	Looking    = plan.Looking    // one query to one member
	Calling    = plan.Calling    // one membership call
	Acting     = plan.Acting     // one change on one host
	Electing   = plan.Electing   // the election of a leader that all voters agree on
	Starting   = plan.Starting   // the start of a process, until it answers
	Settling   = plan.Settling   // etcd's HealthInterval, after the last start or change
	CatchUp    = plan.CatchUp    // the transfer of the whole database to a learner
	Installing = plan.Installing // the transfer and installation of a package or binary
	Saving     = plan.Saving     // the transfer of a snapshot to the admin host
	Rewriting  = plan.Rewriting  // a defragmentation or compaction
	Expiring   = plan.Expiring   // the expiry of a lock whose holder has died
	Connecting = plan.Connecting // the first connection to a host, possibly through jump hosts
	Following  = plan.Following  // clients that have to switch to the members on new hosts
	Inspecting = plan.Inspecting // one inspection of one host
)

// A Wrapper is a Procedure that decorates another one, for example to change its plan.
// It keeps the optional interfaces of the inner procedure without forwarding them, and
// can override one by implementing it.
type Wrapper = plan.Wrapper

// A Prechecker can refuse to start. Unlike Plan, Refuses is not called after the last
// step, so it may forbid the state that the procedure itself brings about.
type Prechecker = plan.Prechecker

// An Awaiter waits for the effects of an interrupted run, such as a member that is still
// restarting, before it plans. After a timeout it plans anyway and its safeguards decide.
type Awaiter = plan.Awaiter

// A ScopeWidener needs more facts than the Runner observes by default.
type ScopeWidener = plan.ScopeWidener

// A BackendInspector may need the member list that is stored in each member's backend.
// Each member has to send its whole backend for that.
type BackendInspector = plan.BackendInspector

// A VersionTargeter moves the cluster to an etcd version. The Runner observes where that
// version is available on the hosts.
type VersionTargeter = plan.VersionTargeter

// A Destructive procedure can discard data or lock clients out. The Runner observes who
// uses the cluster, so that the plan can name them.
type Destructive = plan.Destructive

// A SingleHost procedure is about one host, which is observed even if it is neither in
// the inventory nor a member.
type SingleHost = plan.SingleHost

// A MultiHost procedure is like a SingleHost procedure, for several hosts.
type MultiHost = plan.MultiHost

// ProcedureAs returns the outermost procedure of type T among p and the procedures that
// it wraps. T is an interface or the type of a procedure. Use it instead of a type
// assertion, which sees only the Wrapper.
func ProcedureAs[T any](p Procedure) (T, bool) { return plan.ProcedureAs[T](p) }
