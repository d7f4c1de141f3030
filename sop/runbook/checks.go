package runbook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Check is a condition with a name, for Require and WaitFor. Write your own like this:
//
//	runbook.Check{
//		Name:   "no-freeze",
//		Risk:   "a change during a freeze",
//		Prefix: "/ops/freeze",
//		Holds: func(ctx context.Context, s runbook.State) error {
//			if reason, exists := s.Keys["/ops/freeze"]; exists {
//				return fmt.Errorf("changes are frozen: %s", reason)
//			}
//			return nil
//		},
//	}
type Check struct {
	// Name is lower-case words with hyphens. -waive and a scenario's expect.refusal accept it.
	Name string
	// Risk says what a waiver risks. If it is empty, the check cannot be waived.
	Risk string
	// Prefix selects the keys for State.Keys. If it is empty, none are read.
	Prefix string
	// Host is the host that the check is about, if there is one. -waive=NAME:HOST waives it there only.
	Host string
	// Holds returns nil, or an error that says what is wrong. It is called often, also in dry runs,
	// and must change nothing. It may query other services, until ctx ends.
	Holds func(ctx context.Context, s State) error

	// A ready-made check may read the view of a host instead of a State.
	inView   func(v view.View, host string) error
	observes string
	// query, if set, reads less than all keys below Prefix with their values.
	query func(prefix string) keyQuery
	// details are what its name and Prefix do not say about a wait for it.
	details string
}

// A State is what a Check sees of etcd.
type State struct {
	Keys map[string]string // the values of the keys that begin with Check.Prefix

	count int // of those keys, also if Keys has only the first
	users func() map[string][]string
}

// Users returns etcd's users, each with its roles.
func (s State) Users() map[string][]string {
	if s.users == nil {
		return nil
	}
	return s.users()
}

// NoKeys is the check no-keys: no key begins with the prefix. It can be waived.
func NoKeys(prefix string) Check {
	return Check{
		Name:   "no-keys",
		Risk:   "the runbook goes on although those keys exist, and a client may still use them",
		Prefix: prefix,
		query:  countBelow,
		Holds: func(_ context.Context, s State) error {
			count := max(s.count, len(s.Keys))
			if count == 0 {
				return nil
			}
			names := slices.Sorted(maps.Keys(s.Keys))
			return fmt.Errorf("%s has %s: %s", prefix, textfmt.Pluralize(count, "key"), joinKeys(names, count))
		},
	}
}

// HasValue is the check has-value: the key exists, and has exactly this value. It can be waived. A message shows
// the value that you give, and never the one that it finds.
func HasValue(key, value string) Check {
	return Check{
		Name:    "has-value",
		Risk:    "the runbook goes on although a key does not have the value that it expects",
		Prefix:  key,
		query:   oneKey,
		details: " = " + value,
		Holds: func(_ context.Context, s State) error {
			switch found, exists := s.Keys[key]; {
			case !exists:
				return fmt.Errorf("the key %s does not exist, and should have the value %q", key, value)
			case found != value:
				return fmt.Errorf("the key %s has another value than %q", key, value)
			}
			return nil
		},
	}
}

// NoPrimaryOn is the check not-primary: the host runs no PostgreSQL primary, and no instance that may be one.
// It can be waived.
func NoPrimaryOn(host string) Check {
	return Check{
		Name:     "not-primary",
		Risk:     "PostgreSQL accepts no writes until a failover has ended, which can lose the latest rows",
		Host:     host,
		observes: host,
		inView: func(v view.View, host string) error {
			if err := checkNoPrimary(v, host); err != nil {
				return fmt.Errorf("%w; switch over first", err)
			}
			return nil
		},
	}
}

func checkNoPrimary(v view.View, host string) error { return checkInstances(v, host, isNoPrimary) }

func isNoPrimary(s activity.State) bool { return s.Writes == activity.AcceptsNoWrites && !s.Leads() }

// PostgresServesOn is the check postgres-serves: each PostgreSQL instance on the host is a primary or a replica,
// and accepts connections. It holds on a host without one, and can be waived. Wait for it after a reboot.
func PostgresServesOn(host string) Check {
	return Check{
		Name:     "postgres-serves",
		Risk:     "the runbook goes on although a PostgreSQL instance is down",
		observes: host,
		inView:   func(v view.View, host string) error { return checkInstances(v, host, activity.State.Serves) },
	}
}

// checkInstances returns an error for the first PostgreSQL instance on a host that is not as it should be.
func checkInstances(v view.View, name string, isRight func(activity.State) bool) error {
	h, isMemberOrClient := v.Host(name)
	if !isMemberOrClient {
		return nil
	}
	if _, err := view.HostFacts(v, name); err != nil {
		return err
	}
	for _, instance := range h.PatroniInstances() {
		if state := v.InstanceState(h, instance); !isRight(state) {
			return fmt.Errorf("the instance of %s on %s is %s", cmp.Or(instance.Scope, "PostgreSQL"), name, state.Describe())
		}
	}
	return nil
}

// key distinguishes the checks of one name that read other keys.
func (c Check) key() string { return c.Name + " " + c.Prefix }

func (c Check) observedHost() string { return cmp.Or(c.observes, c.Host) }

// Require makes a check a safeguard: if it fails, the run is refused. It must hold before the run's first change,
// and again just before the next step that changes something. It is also repeated before a later DeletePrefix that
// overlaps its Prefix, and before each later stop or reboot of its Host.
//
// Once that next step has begun, it may be why the check fails. So a continued run does not check it again, unless
// that step is marked with EveryRun. To check before each host, call Require in the loop.
func (r *Runbook) Require(c Check) {
	c = r.adopt(c)
	switch {
	case r.isFinal:
		r.report("Require cannot be inside Finally")
	case r.sample == nil && c.Risk != "" && !r.book.hasSafeguard(c.Name):
		r.report("-waive cannot know safeguard %s, which is only required for some values of an argument or an "+
			"answer: always require it, and put the condition into its function", c.Name)
	}
	required := &requirement{Check: c, line: usersLine()}
	r.requirements = append(r.requirements, required)
}

// adopt reports the mistakes in a check, and prepares it for a rehearsal.
func (r *Runbook) adopt(c Check) Check {
	if !validName.MatchString(c.Name) {
		r.report("the check's name %q is invalid: write lower-case words with hyphens, such as no-freeze", c.Name)
	}
	if c.Holds == nil && c.inView == nil {
		r.report("check %s has no function Holds", c.Name)
	}
	if c.Prefix != "" {
		r.prefixes = append(r.prefixes, c.Prefix)
	}
	c.Host = r.inTwin(c.Host)
	c.observes = r.inTwin(c.observes)
	return c
}

// A requirement is a required check, with the steps that it guards.
type requirement struct {
	Check
	line string
	// later are the later steps that can change something.
	later []*Step
	// isOver is set once one of those has begun, which may be why the check fails from then on.
	isOver bool
	// harmful are the later steps that delete its keys or take its host down.
	harmful []*Step
}

// placeRequirements is called for each step as it is added.
func (r *Runbook) placeRequirements(s *Step) {
	if s.changesNothing() || s.kind == startStep {
		return
	}
	for _, required := range r.requirements {
		required.later = append(required.later, s)
		if required.Host == s.host && (s.kind == stopStep || s.kind == rebootStep) {
			required.harmful = append(required.harmful, s)
		}
	}
}

// guardDeletion gives a DeletePrefix the requirements about its keys, unless an earlier one has deleted those.
func (r *Runbook) guardDeletion(s *Step) {
	isDeletion := func(other *Step) bool { return other.deletes != "" }
	for _, required := range r.requirements {
		overlaps := strings.HasPrefix(required.Prefix, s.deletes) || strings.HasPrefix(s.deletes, required.Prefix)
		if required.Prefix != "" && overlaps && !slices.ContainsFunc(required.harmful, isDeletion) {
			required.harmful = append(required.harmful, s)
		}
	}
}

// endRequirementsBefore is called for a step that begins.
func (r *Runbook) endRequirementsBefore(s *Step) {
	for _, required := range r.requirements {
		required.isOver = required.isOver || slices.Contains(required.later, s)
	}
}

// endEarlierRequirements ends exactly those whose next step has begun, as the steps' progress shows it.
func (r *Runbook) endEarlierRequirements() {
	for _, required := range r.requirements {
		later := slices.DeleteFunc(slices.Clone(required.later), (*Step).hadNothingToDo)
		required.isOver = len(later) > 0 && (later[0].isBegun() || later[0].isFinished())
	}
}

// withdrawFromRequirements is called for a step that is taken off the list again.
func (r *Runbook) withdrawFromRequirements(s *Step) {
	isWithdrawn := func(other *Step) bool { return other == s }
	for _, required := range r.requirements {
		required.later = slices.DeleteFunc(required.later, isWithdrawn)
	}
}

// next returns the step that the check comes before, or nil. A step that had nothing to do passes it on.
func (q *requirement) next() *Step {
	at := slices.IndexFunc(q.later, isUnfinished)
	if q.isOver || at < 0 {
		return nil
	}
	return q.later[at]
}

// guards reports whether the check has to hold before a step.
func (q *requirement) guards(s *Step) bool {
	return !s.isFinished() && (q.next() == s || slices.Contains(q.harmful, s))
}

// passedOnTo returns the checks that pass on to a step if those before it turn out to have nothing to do.
// Each holds until then.
func (e *execution) passedOnTo(s *Step) (needs []plan.Safeguard) {
	for _, required := range e.list.requirements {
		if required.isOver || required.guards(s) || !slices.Contains(required.later, s) {
			continue
		}
		need := e.safeguardOf(required.Check)
		holds := need.Holds
		need.Holds = func(v view.View) error {
			if !required.guards(s) {
				return nil
			}
			return holds(v)
		}
		needs = append(needs, need)
	}
	return needs
}

// safeguardOf returns a check as the engine takes it.
func (e *execution) safeguardOf(c Check) plan.Safeguard {
	s := plan.Safeguard{Name: c.Name, Risk: c.Risk}
	if name := c.observedHost(); name != "" {
		s.OtherHosts = []string{name}
	}
	s.Holds = func(v view.View) error {
		err := e.evaluate(c, v)
		if holds, isDecided := e.call.Twin.Checks[c.key()]; isDecided {
			err = nil
			if !holds {
				err = errors.New("it fails on production, with the values that the twin lacks")
			}
		}
		if err == nil || errors.Is(err, plan.ErrRefused) {
			return err
		}
		return plan.RefusalList{{Host: c.observedHost(), Found: err.Error()}}
	}
	return s
}

// evaluate returns why a check does not hold. What cannot be read is such a reason.
func (e *execution) evaluate(c Check, v view.View) error {
	if c.inView != nil {
		return c.inView(v, c.observedHost())
	}
	var unread error
	state := State{Keys: map[string]string{}}
	state.users = func() map[string][]string {
		auth, err := e.reads.auth(v)
		if err != nil {
			unread = err
			return nil
		}
		return maps.Clone(auth.Users)
	}
	if c.Prefix != "" {
		q := keyQuery{key: c.Prefix, isPrefix: true, withValues: true}
		if c.query != nil {
			q = c.query(c.Prefix)
		}
		found, err := e.reads.answer(v, q)
		if err != nil {
			return err
		}
		state.count = found.count
		for _, kv := range found.first {
			state.Keys[string(kv.Key)] = string(kv.Value)
		}
	}
	err := e.callHolds(c, state)
	if err != nil && e.Redact(err.Error()) != err.Error() { // a dry run prints it too
		err = errors.New(e.Redact(err.Error()))
	}
	return cmp.Or(unread, err)
}

func (e *execution) callHolds(c Check, state State) (err error) {
	ctx, stop := context.WithTimeout(e.reads.ctx, e.site.Deadlines[plan.Acting])
	defer stop()
	defer recoverAsError(&err)
	return c.Holds(ctx, state)
}
