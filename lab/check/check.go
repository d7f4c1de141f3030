package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

var (
	// ErrViolation indicates that a guarantee was violated.
	ErrViolation = errors.New("violation")
	// ErrUnknown indicates that a check was inconclusive. It does not count as a pass.
	ErrUnknown = errors.New("undecided")
)

// A Checker verifies one guarantee. Check returns nil, or an error that wraps ErrViolation
// or ErrUnknown. It does not change the evidence.
type Checker struct {
	Name  string
	Check func(ctx context.Context, e Evidence) error
}

// All returns the checkers that apply to any load on any cluster. For returns those of a
// run.
func All() []Checker {
	return []Checker{NoAckedWriteLost(), Linearizable(), HashesAgree(), MembershipAgrees()}
}

// For returns the checkers that apply to the evidence: ForLoad and ForOperators.
func For(e Evidence) []Checker { return append(ForLoad(e), ForOperators(e)...) }

// ForLoad returns the checkers of a load and its cluster: All, SecondOpinion, and Watches
// and Leases if the load used those features.
func ForLoad(e Evidence) []Checker {
	all := append(All(), SecondOpinion())
	if h := e.History; h != nil && h.Watchers > 0 {
		all = append(all, Watches())
	}
	if h := e.History; h != nil && h.LeaseClients > 0 {
		all = append(all, Leases())
	}
	return all
}

// ForOperators returns the checkers of the procedures' runs. Use them after all runs have
// ended.
func ForOperators(e Evidence) []Checker {
	var all []Checker
	// These read the journals, which do not cover what a script has changed.
	if len(e.Operators) > 0 && !slices.ContainsFunc(e.Operators, func(o Operator) bool { return o.Script }) {
		all = append(all, VotesKept(), OneChangeAtATime(), Safeguards(), RefusalsHarmless(), Resumed(), JournalTruthful())
	}
	if e.budgeted() {
		all = append(all, Available())
	}
	return all
}

// A Verdict is the result of a check.
type Verdict string

// The verdicts of a check that was run.
const (
	Pass      Verdict = "pass"
	Violation Verdict = "violation"
	Undecided Verdict = "unknown"
)

// A Finding is the verdict of one checker. Err is the reason, and nil for a pass.
type Finding struct {
	Checker string
	Verdict Verdict
	Err     error
}

// Judge runs the checkers in order. An error that wraps neither sentinel, or a ctx that
// has ended, makes a check inconclusive.
func Judge(ctx context.Context, e Evidence, checkers ...Checker) []Finding {
	if e.History != nil {
		e.order = &order{}
	}
	var findings []Finding
	for _, c := range checkers {
		err := ctx.Err()
		if err == nil {
			err = c.Check(ctx, e)
		}
		f := Finding{c.Name, Undecided, err}
		switch {
		case err == nil:
			f.Verdict = Pass
		case errors.Is(err, ErrViolation):
			f.Verdict = Violation
		}
		findings = append(findings, f)
	}
	return findings
}

// Evidence is the input of the checkers.
type Evidence struct {
	// History is what the load's clients observed. Log is a member's event log of the same
	// keys; it is nil if it could not be read, and LogErr gives the reason. History and Log
	// are stored separately from the other fields.
	History *workload.History `json:"-"`
	Log     *Log              `json:"-"`
	LogErr  string            `json:"log_error,omitempty"`
	// Views are the states that the members reported after the run. Each member is queried
	// over its own connection.
	Views []View `json:"views"`
	// Intended are the peer URLs that the members should have. It is empty if they were not
	// specified.
	Intended []string `json:"intended,omitempty"`
	// Halfway is set if a change of members was left unfinished on purpose. No member list
	// is intended then, and the members only have to agree on theirs.
	Halfway bool `json:"halfway,omitempty"`
	// Addresses has the address of each host name in the members' URLs.
	Addresses map[string]string `json:"addresses,omitempty"`
	// Taken is when the members were queried.
	Taken time.Time `json:"taken"`
	// Operators are all runs of procedures on the cluster, ordered by start time.
	Operators []Operator `json:"operators,omitempty"`
	// Faults are the faults that were injected into the cluster.
	Faults []Fault `json:"faults,omitempty"`
	// Stalls are the lab's scheduling delays. A limit that was missed because of them makes a
	// check inconclusive.
	Stalls Stalls `json:"stalls,omitempty"`

	order *order // shared by all checkers of one Judge call
}

// order caches the timeline of a history.
type order struct{ t *timeline }

// timeline returns the order of the history's changes. The caller must not modify it.
func (e Evidence) timeline() *timeline {
	if e.order == nil {
		return newTimeline(e.History, e.log(), e.Views)
	}
	if e.order.t == nil {
		e.order.t = newTimeline(e.History, e.log(), e.Views)
	}
	return e.order.t
}

// log returns the event log that was read from a member. If that is missing or its start was
// compacted, log falls back on the events of a watcher that received everything from the start
// without a gap.
func (e Evidence) log() *Log {
	if e.History == nil || e.Log != nil && e.Log.From <= e.History.StartRevision+1 {
		return e.Log
	}
	early := e.watched()
	switch {
	case e.Log == nil:
		return early
	case early == nil || early.To < e.Log.From-1:
		return e.Log
	}
	whole := *e.Log
	whole.From = early.From
	whole.Events = slices.Concat(slices.DeleteFunc(early.Events, func(x workload.Event) bool { return x.ModRevision >= e.Log.From }), e.Log.Events)
	return &whole
}

// A View is the state that one member reports.
type View struct {
	Endpoint string `json:"endpoint"`
	// Err describes the request that failed. It is empty if the view is complete.
	Err string `json:"error,omitempty"`

	MemberID  uint64 `json:"member_id"`
	ClusterID uint64 `json:"cluster_id"`
	Version   string `json:"version"`
	Leader    uint64 `json:"leader"`
	RaftTerm  uint64 `json:"raft_term"`
	// IsLearner comes from the member's status, not from its member list.
	IsLearner bool     `json:"is_learner,omitempty"`
	Members   []Member `json:"members"`

	// Final holds the keys under the history's prefix, read linearizably at Revision.
	Final    map[string]Value `json:"final"`
	Revision int64            `json:"revision"`

	// Hash covers the key space from CompactRevision to HashRevision, which is a compacted
	// revision. Hashes with different CompactRevisions are not comparable. HashRevision is 0
	// if no hash was requested.
	Hash            uint32 `json:"hash,omitempty"`
	HashRevision    int64  `json:"hash_revision,omitempty"`
	CompactRevision int64  `json:"compact_revision,omitempty"`
	HashErr         string `json:"hash_error,omitempty"` // why there is no hash
}

// A Member is an entry of a member list.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"` // empty until the member has started
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`
	IsLearner  bool     `json:"is_learner,omitempty"`
}

func (m Member) String() string {
	name := m.Name
	if name == "" {
		name = "(unstarted)"
	}
	role := "voter"
	if m.IsLearner {
		role = "learner"
	}
	return fmt.Sprintf("%x %s %s %v", m.ID, name, role, m.PeerURLs)
}

// A Value is a key's value and mod revision.
type Value struct {
	Value       string `json:"value"`
	ModRevision int64  `json:"mod_revision"`
}

// answered returns ErrUnknown if there are no views or a view is incomplete.
func (e Evidence) answered() error {
	if len(e.Views) == 0 {
		return fmt.Errorf("%w: no member was queried", ErrUnknown)
	}
	for _, v := range e.Views {
		if v.Err != "" {
			return fmt.Errorf("%w: member at %s: %s", ErrUnknown, v.Endpoint, v.Err)
		}
	}
	return nil
}

// Violationf returns an error that wraps ErrViolation.
func Violationf(format string, a ...any) error {
	return fmt.Errorf("%w: %w", ErrViolation, fmt.Errorf(format, a...))
}

// Undecidedf returns an error that wraps ErrUnknown.
func Undecidedf(format string, a ...any) error {
	return fmt.Errorf("%w: %w", ErrUnknown, fmt.Errorf(format, a...))
}
