package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
)

// A Procedure is a standard operating procedure together with its parameters, such as
// AddMember{Host: "10.10.10.13"}.
type Procedure interface {
	// String returns the procedure and its subject as on the command line: "addMember
	// 10.10.10.13".
	String() string
	// Plan returns the steps that lead from v to the goal. It reads only v. An empty Plan
	// means that the goal is reached. A *Refusal means that no plan is safe in this state.
	Plan(v View) (Plan, error)
}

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
	// Warnings are printed and do not stop the run.
	Warnings []string
	Stages   []Stage
	// NoCluster is set if there is no cluster to store the lock in. The lock is then taken on
	// the hosts.
	NoCluster bool
	// ReadOnly is set if the plan changes nothing in the cluster or on its hosts. Such a plan
	// takes no lock.
	ReadOnly bool
	// Subjects are the hosts that the plan is about, which are inspected before every
	// change. It is empty if the plan is about all hosts.
	Subjects []string
	// Parting are the hosts whose members are removed, and so need not accept a probe
	// write.
	Parting []string
	// Expected is the estimated duration and its explanation; empty if there is no
	// estimate.
	Expected string
	// Stamp is the timestamp in the names of data that is set aside, if the steps contain
	// it.
	Stamp string
	// GiveUp is the command that rolls back an interrupted run of this plan; empty if there
	// is nothing to roll back.
	GiveUp string
	// Finishes is the procedure of an interrupted run that this plan resumes, whose goal
	// then applies. It is nil otherwise.
	Finishes Procedure

	followUps []string // see warnOfFollowUp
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
	ID    StepID      // what it does, for programs
	Title string      // what it does, for people; imperative and lower case: "promote to voter"
	Host  string      // the host that it acts on; empty for the cluster or the admin host
	Also  []string    // other hosts that its conditions need
	Needs []Safeguard // must hold in a fresh View just before Act
	Act   Act         // nil in a step that only waits
	// Until is the condition that ends the step. If it already holds, the step is skipped. It
	// is never nil.
	Until Condition
	// Patience selects the timeout of the wait.
	Patience Patience
	// Longer is added to that timeout.
	Longer time.Duration
	// Etcd is set if the time is spent waiting for etcd and not for etcdrill.
	Etcd bool
	// Nudge is set if the Runner writes to the cluster while a step without Act waits. etcd
	// does some things only after a write.
	Nudge bool
	// Abreast is set if the step does not depend on other hosts. Consecutive steps that
	// have it run in parallel, in order on each host.
	Abreast bool
	// postgres names the PostgreSQL cluster that the step belongs to; see Runner.byCluster.
	postgres string
	// Together is set if the action takes effect immediately. Consecutive steps of one host
	// that have it are sent as one batch.
	Together bool
	// Sees is the part of Host that Until depends on and that can change while the step
	// waits; nil for the whole host. Safeguards always see the whole of Host. In a change of
	// members or of the leader, it is also all that they see of the other members' hosts.
	Sees *Glimpse
	// Rest ends a step without Act when this much time has passed since the run's last
	// change, regardless of Until.
	Rest time.Duration
	// Shake is set if its safeguards need TLS handshakes from Host.
	Shake bool
	// Hash is set if they need the members' hashes.
	Hash bool
	// Try is set if they need a test start of the new etcd with Host's configuration.
	Try bool
}

// A Condition checks a View. It returns nil if it holds, or an error that says what is
// missing, worded for a progress line. If the facts are unknown, it does not hold.
type Condition func(v View) error

// All holds if every condition in cs holds. It returns the first error.
func All(cs ...Condition) Condition {
	return func(v View) error {
		for _, c := range cs {
			if err := c(v); err != nil {
				return err
			}
		}
		return nil
	}
}

// A Safeguard is a preflight check: a named Condition that must hold before a change.
// Safeguards are waived by name, one at a time; no option waives them all.
type Safeguard struct {
	Name  string
	Holds Condition
	// Show is a command with which an administrator can check it by hand.
	Show string
	// Risk describes the risk of waiving the safeguard. It is empty if the safeguard cannot be
	// waived.
	Risk string
	// Passing is set if the safeguard only needs time. The Runner waits for it up to this
	// timeout before it refuses.
	Passing Patience
	// Also are other hosts that it needs, together with their client connections.
	Also []string
	// Ports is set if it needs the host's listening ports, which are not always observed.
	Ports bool
}

// asksPorts reports whether any of the safeguards needs the host's listening ports.
func asksPorts(needs []Safeguard) bool {
	return slices.ContainsFunc(needs, func(s Safeguard) bool { return s.Ports })
}

// A Refusal is the error of a safeguard that does not hold.
type Refusal struct {
	Safeguard string // the safeguard's name, as used with -waive
	Host      string // the host that was checked; empty for the cluster
	Found     string // what was found
	Needed    string // what is required
	Show      string // a command that shows the problem
	Risk      string // the risk of waiving it; empty if it cannot be waived
	Hint      string // what to do instead
	Changed   bool   // the run had already made changes before it was refused

	certain bool             // waiting will not fix it
	missing []signingRequest // certificates that an external CA has to sign

	commands []string // for Text: they carry out the Hint
}

// ErrRefused matches every Refusal in errors.Is.
var ErrRefused = errors.New("refused")

// Error returns the safeguard's name, the host and what was found.
func (r *Refusal) Error() string {
	var b strings.Builder
	b.WriteString("refused by safeguard " + r.Safeguard)
	if r.Host != "" {
		b.WriteString(" on " + r.Host)
	}
	b.WriteString(": " + r.Found)
	return b.String()
}

// Is reports whether target is ErrRefused, for errors.Is.
func (r *Refusal) Is(target error) bool { return target == ErrRefused }

// refusals holds a safeguard's refusals for several hosts, so that each can be waived
// separately. As a single error, it acts as the first refusal.
type refusals []*Refusal

func (r refusals) Error() string { return r[0].Error() }
func (r refusals) Unwrap() error { return r[0] }

// refuseOn returns a copy of r for each host.
func refuseOn(hosts []string, r Refusal) refusals {
	var all refusals
	for _, h := range hosts {
		one := r
		one.Host = h
		all = append(all, &one)
	}
	return all
}

// or returns r as an error, or err if r is empty.
func (r refusals) or(err error) error {
	if len(r) == 0 {
		return err
	}
	return r
}

// refuse builds a Refusal for a Plan to return.
func refuse(name, host, hint, format string, args ...any) *Refusal {
	return &Refusal{Safeguard: name, Host: host, Hint: hint, Show: safeguard.Show(name), Found: fmt.Sprintf(format, args...)}
}
