package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
)

// An injector injects the faults of an invocation.
type injector struct {
	env      *fault.Ground
	strikes  []*pending
	watches  []Watch
	evidence *evidence
	subject  string
	byLot    bool // a fault need not be triggered, take effect, or find a host
	swept    bool // the triggers are the moments that another run reached
	// remove, if not nil, replaces the check and the removal of a fault. It is called with mu held.
	remove func(ctx context.Context, p *pending) error

	newest uint64 // raft term at the last finished step, if a fault had ended by then

	mu          sync.Mutex
	counted     visits
	visited     []Moment
	stopTimers  func()                  // nil before begin
	evaluations map[string]InvariantUse // by invariant
	verdict     Verdict                 // result of the faults' own checks
	reason      string
}

// pending is a fault and its current state.
type pending struct {
	Strike
	wound  *fault.Wound
	over   time.Time // when it stopped mattering: the host's member was replaced or removed
	at     Moment    // when it was injected
	struck bool
	// visible is the time at which the process continued. It is set only for a fault that was
	// injected after the process had observed the cluster and before it made a change.
	visible time.Time
	dead    bool // healed or ended
	bit     error
	// hurts is set when a fault that can harm members is injected. It is cleared when the
	// fault has ended and the affected members respond again.
	hurts bool
}

// newInjector sets up the fault environment on the executor. The seed determines which hosts get
// the faults.
func (s *executor) newInjector(strikes []Strike, subject string, seed int64) (*injector, error) {
	subject = s.rig.backend.Here(subject)
	k := &injector{counted: visits{}, verdict: Pass, evidence: &s.evidence, subject: subject}
	for _, st := range strikes {
		k.strikes = append(k.strikes, &pending{Strike: st})
	}
	journal, err := fault.OpenJournal(filepath.Join(s.rig.backend.Dir(), fault.JournalName))
	if err != nil {
		return nil, err
	}
	k.env = &fault.Ground{
		Lab: s.rig.backend, Kind: s.rig.backend.Kind(), Here: s.rig.here, Journal: journal, Random: rand.New(rand.NewPCG(uint64(seed), 1)),
		Acked: s.heard, Clients: s.restarted(), PKI: s.rig.pki(), Beside: filepath.Dir(s.rig.Inventory()), Group: s.rig.Group, Images: s.dir.path("kept"),
		Cast: fault.Troupe{
			// Dial lazily, because the client certificate exists only after the cluster is
			// created.
			Dial: func(ctx context.Context, endpoint string) (workload.Etcd, error) {
				dial, err := s.rig.Dial(embedded.Client)
				if err != nil {
					return nil, err
				}
				return dial(ctx, endpoint)
			},
			Login: func(ctx context.Context, endpoint, user, password string) (workload.Etcd, error) {
				config, err := s.rig.TLS()
				if err != nil {
					return nil, err
				}
				return workload.Dialer{TLS: config, User: user, Password: password, Connect: s.rig.connect(embedded.Client)}.Dial(ctx, endpoint)
			},
			URL: s.rig.clientURL, Members: func() []string { return s.intended }, Subject: subject,
			Hands: [2]string{embedded.Admin, embedded.Client},
		},
	}
	if s.rig.layout != nil {
		k.env.Layout, k.env.Addresses = s.rig.paths, s.rig.layout.Addresses()
	}
	if s.rig.plainHTTP() {
		k.env.PKI = ""
	}
	return k, nil
}

// probe returns an error if a fault cannot be injected in this lab.
func (k *injector) probe() error {
	for _, p := range k.strikes {
		if err := p.Fault.Probe(k.env); err != nil {
			return fmt.Errorf("%s: %w", p.Fault, err)
		}
	}
	return nil
}

// begin injects the faults that start before the procedure.
func (k *injector) begin(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.At == (At{}) {
			if err := k.strike(ctx, p, Moment{}); err != nil {
				return err
			}
		}
	}
	k.stopTimers = k.startTimers(ctx)
	return nil
}

// moment injects and heals the faults that are due at m. It is called while the process waits.
func (k *injector) moment(ctx context.Context, o *Held, m Moment) {
	k.watched(ctx, m) // without the lock, so that invariant checks do not delay timed healing
	if m.State == sop.Done || m.State == sop.Skipped {
		k.noteTerm(ctx)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.visited = append(k.visited, m)
	for _, p := range k.strikes {
		if p.struck && p.at.State == sop.Began && p.at.Step == m.Step && p.visible.IsZero() {
			p.visible = time.Now()
		}
	}
	k.env.Operator, k.env.Target = o, m.Host
	defer func() { k.env.Operator, k.env.Target = nil, "" }()
	came := map[At]int{}
	for _, p := range k.strikes {
		for _, at := range []At{p.At, p.Until} {
			if at.Step != "" && at.is(m) {
				came[At{Step: at.Step, State: at.State}]++
			}
		}
	}
	for at := range came {
		k.counted.count(at, m)
	}
	now := func(at At) bool {
		return at.Step != "" && at.is(m) && k.counted[At{Step: at.Step, State: at.State}].steps == max(at.Nth, 1)
	}
	for _, p := range k.strikes {
		if p.struck && !p.dead && now(p.Until) {
			k.note(k.heal(ctx, p))
		}
	}
	for _, p := range k.strikes {
		if !p.struck && now(p.At) {
			k.note(k.strike(ctx, p, m))
		}
	}
}

// note records the first error of a fault.
func (k *injector) note(err error) {
	if err == nil || k.verdict != Pass {
		return
	}
	k.verdict, k.reason = strikeVerdict(err), err.Error()
}

func (k *injector) strike(ctx context.Context, p *pending, m Moment) error {
	p.at, p.struck = m, true
	var err error
	p.wound, err = fault.Strike(ctx, k.env, p.Fault)
	if k.byLot && errors.Is(err, fault.ErrNoRole) {
		p.struck, p.dead = false, true
		return nil
	}
	p.hurts = p.Fault.Band() != fault.Operator && p.Fault.Band() != fault.Harmless
	if err != nil {
		p.dead = true
		return err
	}
	if p.For > 0 {
		time.AfterFunc(p.For, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			if !p.dead {
				k.note(k.heal(context.WithoutCancel(ctx), p))
			}
		})
	}
	return nil
}

// heal removes a fault. It first checks whether the fault took effect, which cannot be
// observed after healing.
func (k *injector) heal(ctx context.Context, p *pending) error {
	p.dead = true
	if k.remove != nil {
		return k.remove(ctx, p)
	}
	p.bit = p.wound.Bit(ctx)
	return p.wound.Heal(ctx)
}

// end injects the faults that are due after the procedure, and heals the faults that are not
// marked Stays. If all is set, it heals those too.
func (k *injector) end(ctx context.Context, all bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopTimers != nil {
		k.stopTimers()
	}
	var errs []error
	for _, p := range k.strikes {
		if !p.struck && p.At == afterwards() {
			errs = append(errs, k.strike(ctx, p, Moment{}))
		}
	}
	for _, p := range slices.Backward(k.strikes) { // in reverse: a host needs power before its member can start
		if p.wound != nil && slices.Contains(p.wound.Hosts, k.subject) && p.over.IsZero() {
			p.over = time.Now()
		}
		if p.struck && !p.dead && (all || !p.Stays) {
			errs = append(errs, k.heal(ctx, p))
		}
	}
	return errors.Join(errs...)
}

// account returns the verdict on the faults. A fault that was never triggered, or never took
// effect, proves nothing.
func (k *injector) account() (Verdict, string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch k.verdict {
	case Pass:
	case Violation:
		return Pass, "" // already reported when the process exited
	default:
		return k.verdict, k.reason
	}
	for _, p := range k.strikes {
		switch {
		case k.byLot, p.Perhaps && !p.struck:
		case !p.struck && len(k.visited) == 0 && k.evidence != nil && k.evidence.summary.Verdict != Pass: // it failed before the procedure
		case !p.struck && k.swept && k.needless(p.At.Step):
			return Skipped, fmt.Sprintf("the trigger %s was not reached: this run did not need that step", p.At)
		case !p.struck:
			return Unknown, fmt.Sprintf("%s was never triggered: the run did not reach %s; it reached %s", p.Fault, p.At, k.moments())
		case p.bit != nil:
			return Unknown, p.bit.Error()
		}
	}
	return Pass, ""
}

// needless reports whether the run skipped a step with this ID because it was already done.
func (k *injector) needless(step string) bool {
	return slices.ContainsFunc(k.visited, func(m Moment) bool { return m.State == sop.Skipped && At{Step: step}.names(m) })
}

// broken returns the violation that a fault or an invariant detected, or nil.
func (k *injector) broken() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.verdict != Violation {
		return nil
	}
	return fmt.Errorf("%w: %s", fault.ErrBroken, k.reason)
}

// moments lists the steps that were reached, each once.
func (k *injector) moments() string {
	var steps []string
	for _, m := range k.visited {
		if name := m.stepName(); name != "" && !slices.Contains(steps, name) {
			steps = append(steps, name)
		}
	}
	return cmp.Or(strings.Join(steps, ", "), "none")
}

// unreachable returns the hosts that a fault powered off, or partitioned from the admin host,
// at any time in a window.
func (k *injector) unreachable(w window) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound == nil {
			continue
		}
		if p.wound.Struck.Before(w.to) && (p.wound.Mended.IsZero() || p.wound.Mended.After(w.from)) {
			hosts = append(hosts, p.wound.UnreachableFrom(embedded.Admin)...)
		}
	}
	return hosts
}

// faults returns the injected faults in the form that the checkers of runs use. It omits
// harmless faults.
func (k *injector) faults() (all []check.Fault) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound == nil || p.Fault.Band() == fault.Harmless {
			continue
		}
		kind := p.Fault.Kind()
		injected, mended := p.wound.Gone()
		damage := strings.HasPrefix(kind, "truncate") || strings.HasPrefix(kind, "flip") || kind == "corruption" || fault.DamageKind(kind).Halts()
		if damage {
			mended = p.over
		}
		all = append(all, check.Fault{Name: p.Fault.String(), Hosts: p.wound.Hosts, Injected: injected, Healed: mended, Visible: p.visible,
			Lasts: damage || kind == "isolation", Writes: p.Fault.Band() != fault.Network && !slices.Contains([]string{"crash", "kill", "pause"}, kind),
			Kills: slices.Contains([]string{"crash", "kill", "power", "power cycle", "power loss", "pause", "isolation", "crash point"}, kind) || damage})
	}
	return all
}

// close closes the fault journal.
func (k *injector) close() error { return k.env.Journal.Close() }

// strikeVerdict returns the verdict for the error of a fault.
func strikeVerdict(err error) Verdict {
	switch {
	case errors.Is(err, fault.ErrBroken):
		return Violation
	case errors.Is(err, errors.ErrUnsupported):
		return Skipped
	}
	return Infra
}

// about sets the host that the procedure acts on, once it is known.
func (k *injector) about(subject string) {
	if t, ok := k.env.Cast.(fault.Troupe); ok {
		t.Subject = subject
		k.env.Cast, k.subject = t, subject
	}
}

// felt returns the hosts of the faults that are still active.
func (k *injector) felt() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound != nil && !p.dead {
			hosts = append(hosts, p.wound.Hosts...)
		}
	}
	return hosts
}

// healed returns the hosts of the faults that were healed, or from which a host recovers by
// itself.
func (k *injector) healed() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound != nil && p.dead && (!p.wound.Passing() || p.wound.Returns()) {
			hosts = append(hosts, p.wound.Hosts...)
		}
	}
	return hosts
}
