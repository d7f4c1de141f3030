package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// An Injector injects the faults of an invocation.
type Injector struct {
	Env        *fault.Ground
	strikes    []*strikeState
	invariants []scenario.Invariant
	evidence   *judge.Evidence
	subject    string
	random     bool // a fault need not be triggered, take effect, or find a host
	script     bool // the command is a script
	swept      bool // the triggers are the moments that another run reached
	// remove, if not nil, replaces the check and the removal of a fault. It is called with mu held.
	remove func(ctx context.Context, p *strikeState) error

	newest uint64 // raft term at the last finished step, if a fault had ended by then

	mu          sync.Mutex
	counted     moment.Counter
	visited     []moment.Moment
	stopTimers  func()                         // nil before begin
	evaluations map[string]result.InvariantUse // by invariant
	verdict     result.Verdict                 // result of the faults' own checks
	reason      string
}

// strikeState is a fault and its current state.
type strikeState struct {
	scenario.Strike
	wound    *fault.Wound
	replaced time.Time     // when it stopped mattering: the host's member was replaced or removed
	at       moment.Moment // when it was injected
	injected bool
	// visible is the time at which the process continued. It is set only for a fault that was
	// injected after the process had observed the cluster and before it made a change. For a
	// script, it is when the injection was complete.
	visible  time.Time
	ended    bool // healed or ended
	noEffect error
	// active is set when a fault that can harm members is injected. It is cleared when the
	// fault has ended and the affected members respond again.
	active bool
}

// NewInjector sets up the fault environment on the executor. The seed determines which hosts get
// the faults.
func (ex *Executor) NewInjector(strikes []scenario.Strike, subject string, seed int64) (*Injector, error) {
	subject = ex.Rig.Backend.Here(subject)
	k := &Injector{counted: moment.Counter{}, verdict: result.Pass, evidence: &ex.Evidence, subject: subject}
	for _, st := range strikes {
		k.strikes = append(k.strikes, &strikeState{Strike: st})
	}
	journal, err := fault.OpenJournal(filepath.Join(ex.Rig.Backend.Dir(), fault.JournalName))
	if err != nil {
		return nil, err
	}
	k.Env = &fault.Ground{
		Lab: ex.Rig.Backend, Kind: ex.Rig.Backend.Kind(), Here: ex.Rig.InLab, Journal: journal, Random: rand.New(rand.NewPCG(uint64(seed), 1)),
		Acked: ex.RecordAcked, Clients: ex.restarted(), PKI: ex.Rig.PKI(), Beside: filepath.Dir(ex.Rig.Inventory()), Group: ex.Rig.Group, Images: ex.Dir.Path("kept"),
		Cast: fault.Troupe{
			// Dial lazily, because the client certificate exists only after the cluster is
			// created.
			Dial: func(ctx context.Context, endpoint string) (workload.Etcd, error) {
				dial, err := ex.Rig.Dial(ex.faultsDialFrom(endpoint))
				if err != nil {
					return nil, err
				}
				return dial(ctx, endpoint)
			},
			Login: func(ctx context.Context, endpoint, user, password string) (workload.Etcd, error) {
				return ex.Rig.LogInAs(ctx, endpoint, user, password)
			},
			URL: ex.Rig.ClientURL, Members: func() []string { return ex.Members }, Subject: subject,
			Hands: [2]string{embedded.Admin, embedded.Client},
		},
	}
	if ex.Rig.Layout != nil {
		k.Env.Layout, k.Env.Addresses = ex.Rig.Paths, ex.Rig.Layout.Addresses()
	}
	if ex.Rig.PlainHTTP() {
		k.Env.PKI = pki.Dir{}
	}
	return k, nil
}

// faultsDialFrom returns the host from which faults reach a member. In an embedded lab that is the
// member's own host, because a fault may have cut its link to the clients.
func (ex *Executor) faultsDialFrom(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || ex.Rig.Backend.Kind() != rig.EmbeddedLab {
		return embedded.Client
	}
	return ex.Rig.Address(u.Hostname())
}

// probe returns an error if a fault cannot be injected in this lab.
func (k *Injector) probe() error {
	for _, p := range k.strikes {
		if err := cmp.Or(fault.ProbeWorkload(k.Env, p.Fault), p.Fault.Probe(k.Env)); err != nil {
			return fmt.Errorf("%s: %w", p.Fault, err)
		}
	}
	return nil
}

// begin injects the faults that start before the procedure.
func (k *Injector) begin(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.At == (moment.At{}) {
			if err := k.inject(ctx, p, moment.Moment{}); err != nil {
				return err
			}
		}
	}
	k.stopTimers = k.startTimers(ctx)
	return nil
}

// atMoment injects and heals the faults that are due at m. It is called while the process waits.
func (k *Injector) atMoment(ctx context.Context, o *rig.Held, m moment.Moment) {
	k.checkInvariants(ctx, m) // without the lock, so that invariant checks do not delay timed healing
	if m.State == journal.Done || m.State == journal.Skipped {
		k.noteTerm(ctx)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.visited = append(k.visited, m)
	for _, p := range k.strikes {
		if p.injected && p.at.State == journal.Began && p.at.Step == m.Step && p.visible.IsZero() {
			p.visible = time.Now()
		}
	}
	k.Env.Operator, k.Env.Target = o, m.Host
	defer func() { k.Env.Operator, k.Env.Target = nil, "" }()
	came := map[moment.At]int{}
	for _, p := range k.strikes {
		if p.At.Step != "" && moment.Matches(p.At, m) {
			came[moment.At{Step: p.At.Step, State: p.At.State}]++
		}
	}
	for at := range came {
		k.counted.Count(at, m)
	}
	now := func(at moment.At) bool {
		return at.Step != "" && moment.Matches(at, m) && k.counted[moment.At{Step: at.Step, State: at.State}].Steps == max(at.Nth, 1)
	}
	for _, p := range k.strikes {
		if !p.injected && now(p.At) {
			k.note(k.inject(ctx, p, m))
		}
	}
}

// note records the first error of a fault.
func (k *Injector) note(err error) {
	if err == nil || k.verdict != result.Pass {
		return
	}
	k.verdict, k.reason = faultVerdict(err), err.Error()
}

func (k *Injector) inject(ctx context.Context, p *strikeState, m moment.Moment) error {
	p.at, p.injected = m, true
	var err error
	p.wound, err = fault.Strike(ctx, k.Env, p.Fault)
	isMasked := errors.Is(err, fault.ErrMasked) || errors.Is(err, fault.ErrNotConnected)
	if k.random && (isMasked || errors.Is(err, fault.ErrNoRole)) {
		p.injected, p.ended = false, true
		return nil
	}
	if isMasked && k.remove == nil { // by hand, the user gets the error
		p.ended = true
		p.noEffect = err
		return nil
	}
	if k.script {
		p.visible = time.Now()
	}
	p.active = p.Fault.Band() != fault.Operator && p.Fault.Band() != fault.Harmless
	if err != nil {
		p.ended = true
		return err
	}
	if p.For > 0 {
		time.AfterFunc(p.For, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			if !p.ended {
				k.note(k.heal(context.WithoutCancel(ctx), p))
			}
		})
	}
	return nil
}

// heal removes a fault. It first checks whether the fault took effect, which cannot be
// observed after healing.
func (k *Injector) heal(ctx context.Context, p *strikeState) error {
	p.ended = true
	if k.remove != nil {
		return k.remove(ctx, p)
	}
	p.noEffect = p.wound.Bit(ctx)
	return p.wound.Heal(ctx)
}

// end injects the faults that are due after the procedure, and heals the faults that are not
// marked Stays. If all is set, it heals those too.
func (k *Injector) end(ctx context.Context, all bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopTimers != nil {
		k.stopTimers()
	}
	var errs []error
	for _, p := range k.strikes {
		if !p.injected && p.At == moment.Afterwards() {
			errs = append(errs, k.inject(ctx, p, moment.Moment{}))
		}
	}
	for _, p := range slices.Backward(k.strikes) { // in reverse: a host needs power before its member can start
		if p.wound != nil && slices.Contains(p.wound.Hosts, k.subject) && p.replaced.IsZero() {
			p.replaced = time.Now()
		}
		if p.wound != nil && !p.ended && p.wound.Effects().LosesHost {
			k.evidence.LostHosts = append(k.evidence.LostHosts, p.wound.Hosts...)
		}
		if p.injected && !p.ended && (all || !p.Stays) {
			errs = append(errs, k.heal(ctx, p))
		}
	}
	return errors.Join(errs...)
}

// verdictOnFaults returns the verdict on the faults. A fault that was never triggered, or never took
// effect, proves nothing.
func (k *Injector) verdictOnFaults() (result.Verdict, string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch k.verdict {
	case result.Pass:
	case result.Violation:
		return result.Pass, "" // already reported when the process exited
	default:
		return k.verdict, k.reason
	}
	for _, p := range k.strikes {
		switch {
		case k.random, p.Perhaps && !p.injected:
		case !p.injected && len(k.visited) == 0 && k.evidence != nil && k.evidence.Summary.Verdict != result.Pass: // it failed before the procedure
		case !p.injected && k.swept && k.wasSkipped(p.At.Step):
			return result.Skipped, fmt.Sprintf("the trigger %s was not reached: this run did not need that step", p.At)
		case !p.injected:
			return result.Unknown, fmt.Sprintf("%s was never triggered (%s); the steps that the run reached: %s", p.Fault, p.At, k.reachedSteps())
		case p.noEffect != nil:
			return result.Unknown, p.noEffect.Error()
		}
	}
	return result.Pass, ""
}

// wasSkipped reports whether the run skipped a step with this ID because it was already done.
func (k *Injector) wasSkipped(step string) bool {
	return slices.ContainsFunc(k.visited, func(m moment.Moment) bool {
		return m.State == journal.Skipped && moment.MatchesStep(moment.At{Step: step}, m)
	})
}

// violation returns the violation that a fault or an invariant detected, or nil.
func (k *Injector) violation() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.verdict != result.Violation {
		return nil
	}
	return fmt.Errorf("%w: %s", fault.ErrBroken, k.reason)
}

// reachedSteps lists the steps that were reached, each once.
func (k *Injector) reachedSteps() string {
	var steps []string
	for _, m := range k.visited {
		if name := moment.StepOf(m); name != "" && !slices.Contains(steps, name) {
			steps = append(steps, name)
		}
	}
	return cmp.Or(strings.Join(steps, ", "), "none")
}

// unreachable returns the hosts that a fault powered off, or partitioned from the admin host,
// at any time in a window.
func (k *Injector) unreachable(w result.Window) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound == nil {
			continue
		}
		if p.wound.Struck.Before(w.To) && (p.wound.Mended.IsZero() || p.wound.Mended.After(w.From)) {
			hosts = append(hosts, p.wound.UnreachableFrom(embedded.Admin)...)
		}
	}
	return hosts
}

// faults returns the injected faults in the form that the checkers of runs use. It omits
// harmless faults.
func (k *Injector) faults() (all []check.Fault) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound == nil || p.Fault.Band() == fault.Harmless {
			continue
		}
		all = append(all, p.asFault())
	}
	return all
}

// asFault describes an injected fault to the checkers.
func (p *strikeState) asFault() check.Fault {
	effects := p.wound.Effects()
	injected, healed := p.wound.Gone()
	if effects.DamagesMember {
		healed = p.replaced
	}
	return check.Fault{
		Name: p.Fault.String(), Hosts: p.wound.Hosts, Injected: injected, Healed: healed, Visible: p.visible,
		Kills:  effects.LosesVote,
		Lasts:  effects.OutlastsRestart,
		Writes: !effects.KeepsFiles && p.Fault.Band() != fault.Network,
	}
}

// verbs returns the verb of each injected fault, by its name.
func (k *Injector) verbs() map[string]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	verbs := map[string]string{}
	for _, p := range k.strikes {
		if p.wound != nil {
			verbs[p.Fault.String()] = p.wound.Effects().Verb
		}
	}
	return verbs
}

// hasCutPower reports whether a fault was injected that loses unsynced data.
func (k *Injector) hasCutPower() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound != nil && p.Fault.Kind() == fault.PowerLoss(fault.Voters).Kind() {
			return true
		}
	}
	return false
}

// Close closes the fault journal.
func (k *Injector) Close() error { return k.Env.Journal.Close() }

// faultVerdict returns the verdict for the error of a fault.
func faultVerdict(err error) result.Verdict {
	switch {
	case errors.Is(err, fault.ErrBroken):
		return result.Violation
	case errors.Is(err, errors.ErrUnsupported):
		return result.Skipped
	case errors.Is(err, errNotReady):
		return result.Unknown
	}
	return result.Infra
}

// SetSubject sets the host that the procedure acts on, once it is known.
func (k *Injector) SetSubject(subject string) {
	if t, ok := k.Env.Cast.(fault.Troupe); ok {
		t.Subject = subject
		k.Env.Cast, k.subject = t, subject
	}
}

// affectedHosts returns the hosts of the faults that are still active.
func (k *Injector) affectedHosts() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound != nil && !p.ended {
			hosts = append(hosts, p.wound.Hosts...)
		}
	}
	return hosts
}

// healedHosts returns the hosts of the faults that were healed, or from which a host recovers by
// itself.
func (k *Injector) healedHosts() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var hosts []string
	for _, p := range k.strikes {
		if p.wound != nil && p.ended && (!p.wound.Passing() || p.wound.Returns()) {
			hosts = append(hosts, p.wound.Hosts...)
		}
	}
	return hosts
}

// startTimers injects each fault that is bound to a time when that has come. The caller holds
// k.mu, and so must the caller of the function that it returns, which cancels the rest.
func (k *Injector) startTimers(ctx context.Context) (cancel func()) {
	cancelled := false
	for _, p := range k.strikes {
		if d, timed := moment.Delay(p.At); timed {
			time.AfterFunc(d, func() {
				k.mu.Lock()
				defer k.mu.Unlock()
				if !cancelled && ctx.Err() == nil {
					k.note(k.inject(ctx, p, moment.Moment{}))
				}
			})
		}
	}
	return func() { cancelled = true }
}

// noteRemoved notes that the member on a host was removed, and with it any damage to its data.
func (k *Injector) noteRemoved(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound != nil && slices.Contains(p.wound.Hosts, name) && p.replaced.IsZero() {
			p.replaced = time.Now()
		}
	}
}
