package sop

import "github.com/etcdrill/etcdrill/sop/internal/plan"

// A Procedure is a standard operating procedure together with its parameters, such as
// AddMember{Host: "10.10.10.13"}.
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan returns the steps that lead from v to the goal. It reads only v. An empty Plan
//	    means that the goal is reached. A *Refusal means that no plan is safe in this state.
//	String() string
//	    String returns the procedure and its subject as on the command line: "addMember
//	    10.10.10.13".
type Procedure = plan.Procedure

// A Plan lists the steps of a procedure, in order.
//
// Fields:
//
//	Needs []Safeguard
//	    Needs must hold before the first change, so a refusal here leaves everything unchanged.
//	    Steps have additional safeguards of their own.
//	Reached []Safeguard
//	    Reached must hold before an empty plan counts as success, because hosts that could
//	    not be inspected may still need changes.
//	Consent *Consent
//	    Consent is what the user has to confirm; nil if nothing is lost.
//	Warnings []string
//	    Warnings are printed and do not stop the run.
//	Stages []Stage
//	NoCluster bool
//	    NoCluster is set if there is no cluster to store the lock in. The lock is then taken on
//	    the hosts. It also declares an outage, so that the steps may end the quorum.
//	ReadOnly bool
//	    ReadOnly is set if the plan changes nothing in the cluster or on its hosts. Such a plan
//	    takes no lock.
//	Subjects []string
//	    Subjects are the hosts that the plan is about, which are inspected before every
//	    change. It is empty if the plan is about all hosts.
//	Parting []string
//	    Parting are the hosts whose members are removed, and so need not accept a probe
//	    write.
//	Expected string
//	    Expected is the estimated duration and its explanation; empty if there is no
//	    estimate.
//	Stamp string
//	    Stamp is the timestamp in the names of data that is set aside, if the steps contain
//	    it.
//	GiveUp string
//	    GiveUp is the command that rolls back an interrupted run of this plan; empty if there
//	    is nothing to roll back.
//	Finishes Procedure
//	    Finishes is the procedure of an interrupted run that this plan resumes, whose goal
//	    then applies. It is nil otherwise.
//
// Methods:
//
//	Details(v View, waived ...string) string
//	    Details is Text with a legend before it, and with the last lines of Summary after it. The
//	    checks that decide the result are only in those lines.
//	Digest(v View) string
//	    Digest identifies a plan: two plans with the same steps have the same digest. A step counts
//	    by its ID, its host, its safeguards, the fields of its action, and the names, addresses and
//	    settings that the action takes from the inventory. So rewording the title of a built-in step
//	    does not change the digest. Nor does it depend on which steps are already satisfied, since a
//	    rerun changes that, or on the timestamps and tokens that each run generates.
//
//	    It also covers the settings that a start or a reload brings into effect. It is empty if some of those, or some
//	    steps, are known only to root, and the View was observed without root.
//	Empty() bool
//	    Empty reports whether there is nothing to do.
//	Objections(v View, names ...string) []*Refusal
//	    Objections returns the refusals that a run would get in a View before its first change. It
//	    leaves out safeguards that may only need time.
//	Patch(v View) (string, error)
//	    Patch tests the plan's changes to the inventory and returns them as a diff, for users
//	    who keep the file elsewhere. The diff is empty if the file is edited in place. The error
//	    is a Refusal if the file cannot be edited, for example because another group shares its
//	    hosts.
//	Record(name string, v View, waived ...string) PlanRecord
//	    Record returns the machine-readable form of a plan.
//	Steps() []Step
//	    Steps returns all steps in order.
//	Summary(v View, waived ...string) string
//	    Summary describes a plan for a reviewer: the stages, what changes on which host, what restarts,
//	    what that means for PostgreSQL, and whether a run would be refused. It is empty for an empty
//	    plan. Waived names the safeguards that the run would skip.
//	Text(v View) string
//	    Text formats the plan in full: numbered stages, and under each the steps with their IDs,
//	    safeguards and equivalent manual commands. Details explains the marks.
//	Verdict(v View, waived ...string) string
//	    Verdict says in one sentence whether the safeguards would let a run begin now. Waived names
//	    the safeguards that the run would skip.
type Plan = plan.Plan

// A Stage is a group of steps under one title, such as "add as learner".
//
// Fields:
//
//	Title string
//	Steps []Step
type Stage = plan.Stage

// A Step makes at most one change in one place, and has a condition that shows when the
// change has taken effect.
//
// Fields:
//
//	ID StepID // what it does, for programs
//	Title string // what it does, for people; imperative and lower case: "promote to voter"
//	Host string // the host that it acts on; empty for the cluster or the admin host
//	Also []string // other hosts that its conditions need
//	Needs []Safeguard // must hold in a fresh View just before Act
//	Act Act // nil in a step that only waits
//	Until Condition
//	    Until is the condition that ends the step. If it already holds, the step is skipped. It
//	    is never nil.
//	Patience Patience
//	    Patience selects the timeout of the wait.
//	Longer time.Duration
//	    Longer is added to that timeout.
//	Etcd bool
//	    Etcd is set if the time is spent waiting for etcd and not for etcdrill.
//	Nudge bool
//	    Nudge is set if the Runner writes to the cluster while a step without Act waits. etcd
//	    does some things only after a write.
//	Abreast bool
//	    Abreast is set if the step does not depend on other hosts. Consecutive steps that
//	    have it run in parallel, in order on each host.
//	Together bool
//	    Together is set if the action takes effect immediately. Consecutive steps of one host
//	    that have it are sent as one batch.
//	Sees *Glimpse
//	    Sees is the part of Host that Until depends on and that can change while the step
//	    waits; nil for the whole host. Safeguards always see the whole of Host. In a change of
//	    members or of the leader, it is also all that they see of the other members' hosts.
//	Rest time.Duration
//	    Rest ends a step without Act when this much time has passed since the run's last
//	    change, regardless of Until.
//	Shake bool
//	    Shake is set if its safeguards need TLS handshakes from Host.
//	Hash bool
//	    Hash is set if they need the members' hashes.
//	Try bool
//	    Try is set if they need a test start of the new etcd with Host's configuration.
type Step = plan.Step

// A Condition checks a View. It returns nil if it holds, or an error that says what is
// missing, worded for a progress line. If the facts are unknown, it does not hold.
//
// Underlying type:
//
//	func(v View) error
type Condition = plan.Condition

// All holds if every condition in cs holds. It returns the first error.
func All(cs ...Condition) Condition { return plan.All(cs...) }

// A Safeguard is a preflight check: a named Condition that must hold before a change.
// Safeguards are waived by name, one at a time; no option waives them all.
//
// Fields:
//
//	Name string
//	Holds Condition
//	Show string
//	    Show is a command with which an administrator can check it by hand.
//	Risk string
//	    Risk describes the risk of waiving the safeguard. It is empty if the safeguard cannot be
//	    waived.
//	Passing Patience
//	    Passing is set if the safeguard only needs time. The Runner waits for it up to this
//	    timeout before it refuses.
//	Also []string
//	    Also are other hosts that it needs, together with their client connections.
//	Ports bool
//	    Ports is set if it needs the host's listening ports, which are not always observed.
type Safeguard = plan.Safeguard

// A Refusal is the error of a safeguard that does not hold.
//
// Fields:
//
//	Safeguard string // the safeguard's name, as used with -waive
//	Host string // the host that was checked; empty for the cluster
//	Found string // what was found
//	Needed string // what is required
//	Show string // a command that shows the problem
//	Risk string // the risk of waiving it; empty if it cannot be waived
//	Hint string // what to do instead; commands of etcdrill are between backquotes
//	Changed bool // the run had already made changes before it was refused
//
// Methods:
//
//	Error() string
//	    Error returns the safeguard's name, the host and what was found.
//	Is(target error) bool
//	    Is reports whether target is ErrRefused, for errors.Is.
//	Text() string
//	    Text formats a refusal: the safeguard and the host, what was found and what is needed,
//	    the command that shows it, and the waivers that the check needs, with their risks.
type Refusal = plan.Refusal

// ErrRefused matches every Refusal in errors.Is.
var ErrRefused = plan.ErrRefused

// Patience names a timeout in Deadlines. The zero Patience is Brief.
//
// Underlying type:
//
//	int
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
//
// Methods:
//
//	Procedure
//	Unwrap() Procedure
//	    Unwrap returns the inner procedure.
type Wrapper = plan.Wrapper

// A Prechecker can refuse to start. Unlike Plan, Refuses is not called after the last
// step, so it may forbid the state that the procedure itself brings about.
//
// Methods:
//
//	Refuses(v View) error
//	    Refuses returns a *Refusal if the procedure must not start in this state.
type Prechecker = plan.Prechecker

// An Awaiter waits for the effects of an interrupted run, such as a member that is still
// restarting, before it plans. After a timeout it plans anyway and its safeguards decide.
//
// Methods:
//
//	Awaits(v View) error
//	    Awaits returns what is still being waited for, or nil.
type Awaiter = plan.Awaiter

// A ScopeWidener needs more facts than the Runner observes by default.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks adds to the scope of an observation.
type ScopeWidener = plan.ScopeWidener

// A BackendInspector may need the member list that is stored in each member's backend.
// Each member has to send its whole backend for that.
//
// Methods:
//
//	Deep(v View) bool
//	    Deep reports whether the stored lists are needed in this state.
type BackendInspector = plan.BackendInspector

// A VersionTargeter moves the cluster to an etcd version. The Runner observes where that
// version is available on the hosts.
//
// Methods:
//
//	Target() string
//	    Target returns the version, such as "3.6.5".
type VersionTargeter = plan.VersionTargeter

// A Destructive procedure can discard data or lock clients out. The Runner observes who
// uses the cluster, so that the plan can name them.
//
// Methods:
//
//	Lossy()
//	    Lossy is only a marker.
type Destructive = plan.Destructive

// A SingleHost procedure is about one host, which is observed even if it is neither in
// the inventory nor a member.
//
// Methods:
//
//	Subject() string
//	    Subject returns the host.
type SingleHost = plan.SingleHost

// A MultiHost procedure is like a SingleHost procedure, for several hosts.
//
// Methods:
//
//	Subjects() []string
//	    Subjects returns the hosts.
type MultiHost = plan.MultiHost

// ProcedureAs returns the outermost procedure of type T among p and the procedures that
// it wraps. T is an interface or the type of a procedure. Use it instead of a type
// assertion, which sees only the Wrapper.
func ProcedureAs[T any](p Procedure) (T, bool) { return plan.ProcedureAs[T](p) }
