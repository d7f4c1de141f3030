package plan

import (
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Plan lists the steps of a procedure, in order.
type Plan struct {
	// Needs must hold before the first change, so a refusal here leaves everything unchanged.
	// Steps have additional safeguards of their own.
	Needs []Safeguard
	// Reached must hold before an empty plan counts as success, because hosts that could
	// not be inspected may still need changes.
	Reached []Safeguard
	// Consent is what the user has to confirm; nil if nothing is lost.
	Consent *Consent
	// Warnings are printed and do not stop the run. Add one with Warn.
	Warnings []advice.Note
	Stages   []Stage
	// NoCluster is set if there is no cluster to store the lock in. The lock is then taken on
	// the hosts. It also declares an outage, so that the steps may end the quorum.
	NoCluster bool
	// ReadOnly is set if the plan changes nothing in the cluster or on its hosts. Such a plan
	// takes no lock.
	ReadOnly bool
	// Subjects are the hosts that the plan is about, which are inspected before every
	// change. It is empty if the plan is about all hosts.
	Subjects []string
	// Leaving are the hosts whose members are removed, and so need not accept a probe
	// write.
	Leaving []string
	// Expected is the estimated duration and its explanation; empty if there is no
	// estimate.
	Expected string
	// Stamp is the timestamp in the names of data that is set aside, if the steps contain
	// it.
	Stamp string
	// GiveUp is the command that rolls back an interrupted run of this plan; empty if there
	// is nothing to roll back.
	GiveUp advice.Command
	// Finishes is the procedure of an interrupted run that this plan resumes, whose goal
	// then applies. It is nil otherwise.
	Finishes Procedure

	summarized  []advice.Note // see SummarizeRoutine
	question    []string      // see AskBefore
	passwords   []string      // see AgreeToPasswords
	clearance   Clearance
	keepsQuorum bool // see ForbidOutage

	renderConf ConfRenderer // nil in a plan that no Runner has made
	// LeftStopped is the host whose member an unfinished run of this runbook has stopped.
	LeftStopped string
}

// Empty reports whether there is nothing to do.
func (p Plan) Empty() bool { return len(p.Stages) == 0 }

// Steps returns all steps in order.
func (p Plan) Steps() []Step {
	var all []Step
	for _, s := range p.Stages {
		all = append(all, s.Steps...)
	}
	return all
}

// A Stage is a group of steps under one title, such as "add as learner".
type Stage struct {
	Title string
	Steps []Step
}

// A Step makes at most one change in one place, and has a condition that shows when the
// change has taken effect.
type Step struct {
	// What it does.

	ID    StepID // what it does, for programs
	Title string // what it does, for people; imperative and lower case: "promote to voter"
	Host  string // the host that it acts on; empty for the cluster or the admin host
	Act   Act    // nil in a step that only waits
	// forClient is the kind of client for whose sake alone a member is touched; see ForClient.
	forClient string
	tracker   Tracker // see Tracked

	// When it may begin, and when it has ended.

	Needs []Safeguard // must hold in a fresh View just before Act
	// Until is the condition that ends the step. If it already holds, the step is skipped. It
	// is never nil.
	Until Condition
	// Patience selects the timeout of the wait.
	Patience Patience
	// Longer is added to that timeout.
	Longer time.Duration
	// Soak ends a step without Act when this much time has passed since the run's last
	// change, regardless of Until.
	Soak time.Duration
	// WaitsForEtcd is set if the time is spent waiting for etcd and not for etcdrill.
	WaitsForEtcd bool
	// NeedsWrites is set if the Runner writes to the cluster while a step without Act waits. etcd
	// does some things only after a write.
	NeedsWrites bool

	// reads are the facts that Until reads; see Reading.
	reads []fact.Fact

	// Which steps run with it.

	// InParallel is set if the step does not depend on other hosts. Consecutive steps that
	// have it run in parallel, in order on each host.
	InParallel bool
	// Batched is set if the action takes effect immediately. Consecutive steps of one host
	// that have it are sent as one batch.
	Batched bool
	// PostgresCluster names the PostgreSQL cluster that the step belongs to; see runByCluster in package engine.
	PostgresCluster string
	// Prefix is that of the one Patroni scope whose keys the step reads; see ForScope.
	Prefix string
	// Independent is set if the failure of another PostgreSQL cluster does not stop it; see Independently.
	Independent bool

	// What follows from a failure.

	// IsPrecaution is set if it only prepares Patroni for the changes of the procedure; see FirstChange.
	IsPrecaution bool
	// WasStopped is set on the stop of a Patroni that did not run when the plan was made.
	WasStopped bool
	// IfItFails is set if the run goes on after a failure of the step. It is the warning about that.
	IfItFails string
	// HasAlternative is set if the run plans again after a failure of the step; see HasFailed.
	HasAlternative bool
	// RollsBackPasswordOf is the user whose former password the run puts back after a failure of the step.
	RollsBackPasswordOf string

	// How a dry run and the digest treat it.

	// IsPlaceholder is set if it stands for steps that cannot be planned without root; see UnknownWithoutRoot.
	IsPlaceholder bool
	// OnlyIf says when the restart that a placeholder stands for is needed, if that is the exception.
	OnlyIf string
	// HasGeneratedContent is set if the file that it writes does not count for the digest; see WithGeneratedContent.
	HasGeneratedContent bool
	// Activates is what it brings into effect besides its action; the engine sets it.
	Activates Activation
}

// ErrInterrupted means that a signal, or the loss of the terminal, stopped a run before its
// next change.
var ErrInterrupted = errors.New("interrupted")

// AskBefore makes a run ask a user at a terminal before it makes some changes. Unlike a Consent, that
// does not stop a script.
func AskBefore(p *Plan, changes []string) { p.question = changes }

// ForbidOutage keeps a plan from ending a quorum, even with NoCluster or by stopping every voter.
func ForbidOutage(p *Plan) { p.keepsQuorum = true }

// ForbidsOutage reports whether ForbidOutage was called.
func (p Plan) ForbidsOutage() bool { return p.keepsQuorum }

// Question returns the changes that AskBefore has set, and the PasswordChanges.
func (p Plan) Question() []string { return slices.Concat(p.question, p.PasswordChanges()) }

// PendingSteps returns the steps of a plan whose postcondition does not hold in v.
func (p Plan) PendingSteps(v view.View) []Step {
	return slices.DeleteFunc(p.Steps(), func(s Step) bool { return s.Until(v) == nil })
}

// UnknownWithoutRoot returns a placeholder for a step that depends on files which only root can read, so that a
// dry run shows it. It returns none if the files were readable. A run reads them as root, and plans the real step.
func UnknownWithoutRoot(v view.View, id StepID, title, host string, files ...string) []Step {
	isReadable := func(v view.View) error { return view.CheckReadableOn(v, host, files...) }
	if isReadable(v) == nil {
		return nil
	}
	return []Step{{ID: id, Title: title, Host: host, Until: isReadable, IsPlaceholder: true}}
}

// ForClient marks steps on a member that are planned only because a kind of client is running.
func ForClient(kind string, steps ...Step) []Step {
	for i := range steps {
		steps[i].forClient = kind
	}
	return steps
}

// ForScope marks steps that concern one Patroni scope. They get its keys, and no other scope's. Consecutive
// steps of different scopes run in parallel.
func ForScope(prefix string, steps ...Step) []Step {
	for i := range steps {
		steps[i].Prefix = prefix
	}
	return steps
}

// Independently marks steps of PostgreSQL clusters, so that all clusters run in parallel, and each goes
// as far as it can.
func Independently(steps []Step) []Step {
	for i := range steps {
		steps[i].Independent = true
	}
	return steps
}

// Stamp formats a time for the names of directories that are set aside.
func Stamp(t time.Time) string { return t.UTC().Format("20060102T150405Z") }
