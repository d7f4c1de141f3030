package scenarios

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Watch is an invariant: a condition that is checked while the procedure is paused at a
// step, because a violation would not show at the end.
type Watch struct {
	Name string
	At   At // checked each time this moment is reached
	// Always means that the invariant is also checked while a fault is active. It is for
	// conditions that etcdrill must detect by itself.
	Always bool
	Look   func(ctx context.Context, ev *evidence, m Moment, subject string) error

	also []sop.StepID // more steps at which it is checked, in the state of At
}

// moments returns all moments at which the invariant is checked.
func (w Watch) moments() []At {
	all := []At{w.At}
	for _, id := range w.also {
		all = append(all, At{Step: string(id), State: w.At.State})
	}
	return all
}

// watched checks all invariants of the procedure that apply to a moment.
func (k *injector) watched(ctx context.Context, m Moment) {
	for _, w := range k.watches {
		if !slices.ContainsFunc(w.moments(), func(at At) bool { return at.is(m) }) {
			continue
		}
		// While a fault is active, a violation may be caused by the fault and not by etcdrill.
		excused := !w.Always && k.hurt(ctx)
		if k.countEvaluation(w.Name, excused); excused {
			continue
		}
		if err := w.Look(ctx, k.evidence, m, k.subject); err != nil {
			k.blame(k.evidence.causeOf(ctx, Violation), fmt.Sprintf("%s, %s: %v", w.Name, m, err))
		}
	}
	if m.State == Scanned {
		k.blame(Violation, "etcdrill requested a hash at revision 0, which blocks writes while the member scans")
	}
}

// countEvaluation records that the step of an invariant was reached.
func (k *injector) countEvaluation(name string, excused bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.evaluations == nil {
		k.evaluations = map[string]InvariantUse{}
	}
	use := k.evaluations[name]
	if excused {
		use.Suspended++
	} else {
		use.Evaluated++
	}
	k.evaluations[name] = use
}

// invariantUse returns how often each invariant was evaluated.
func (k *injector) invariantUse() []InvariantUse {
	k.mu.Lock()
	defer k.mu.Unlock()
	var all []InvariantUse
	for _, w := range k.watches {
		use := k.evaluations[w.Name]
		use.Name, use.Step = w.Name, w.At.Step
		all = append(all, use)
	}
	return all
}

// noteTerm advances the executor's raft term after a fault has ended. The fault may have caused
// an election, which would otherwise disable the invariants about the leader. The term lags by
// one step, because etcdrill cannot know of a leader that was elected after its last
// observation.
func (k *injector) noteTerm(ctx context.Context) {
	k.mu.Lock()
	struck := slices.ContainsFunc(k.strikes, func(p *pending) bool { return p.struck })
	k.mu.Unlock()
	if struck && !k.hurt(ctx) {
		k.evidence.term, k.newest = max(k.evidence.term, k.newest), k.evidence.raftTerm(ctx)
	}
}

// blame records the finding of an invariant, unless there is an earlier finding.
func (k *injector) blame(v Verdict, reason string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.verdict == Pass {
		k.verdict, k.reason = v, reason
		k.evidence.summary.ViolatedAt = time.Now().UTC()
	}
}

// hurt reports whether a fault currently affects the members.
func (k *injector) hurt(ctx context.Context) bool {
	for _, p := range k.strikes {
		if p.hurts = p.hurts && !k.over(ctx, p); p.hurts {
			return true
		}
	}
	return false
}

// over reports whether a fault was healed or has ended by itself, and the affected members
// respond again.
func (k *injector) over(ctx context.Context, p *pending) bool {
	k.mu.Lock()
	healed := p.dead
	k.mu.Unlock()
	if p.wound == nil || !healed && (!p.wound.Returns() || p.wound.Bit(ctx) != nil) {
		return false
	}
	return !slices.ContainsFunc(p.wound.Hosts, func(h string) bool {
		return slices.Contains(k.evidence.intended, h) && k.env.Cast.Answers(ctx, h) != nil
	})
}

func snapshotThere(_ context.Context, ev *evidence, _ Moment, _ string) error {
	for _, dir := range []string{ev.rig.State(), filepath.Join(ev.rig.backend.Dir(), "elsewhere", ".etcdrill")} {
		all, err := filepath.Glob(filepath.Join(dir, "snapshots", "*.db"))
		if err != nil {
			return err
		}
		if len(all) > 0 {
			return nil
		}
	}
	return errors.New("no snapshot was saved before a membership change")
}

// notInReferences checks that no client's file lists the subject's endpoint.
func notInReferences(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	url, err := ev.rig.clientURL(subject)
	if err != nil {
		return err
	}
	for _, name := range ev.rig.backend.Hosts() {
		if name == subject && ev.rig.layout == nil || slices.Contains(ev.left, name) {
			continue // a removed member leaves its file behind
		}
		lists, err := ev.rig.endpointLists(ctx, name)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(lists, func(l endpointList) bool { return slices.Contains(l.urls, url) }) {
			return fmt.Errorf("clients on %s are configured with %s", name, url)
		}
	}
	return nil
}

// votesNow checks that a new member is a voter before it is added to the clients' endpoints.
func votesNow(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	m, ok, err := ev.member(ctx, subject)
	if err != nil {
		return nil // cannot be determined
	}
	if !ok || m.IsLearner {
		return fmt.Errorf("clients are about to be configured with %s, which is not a voter", subject)
	}
	return nil
}

// oneLearner checks that the new member was added as a learner, and that no other member is a
// learner or has an empty name.
func oneLearner(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	peer, err := ev.rig.peerURL(subject)
	if err != nil {
		return err
	}
	etcd, err := ev.rig.member(ctx, ev.intended[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	r, err := etcd.MemberList(ctx)
	if err != nil {
		return nil // other checks cover availability
	}
	for _, m := range r.Members {
		if slices.Contains(m.PeerURLs, peer) {
			if !m.IsLearner {
				return fmt.Errorf("%s was added as a voter, not as a learner", subject)
			}
		} else if m.IsLearner || m.Name == "" {
			return fmt.Errorf("member %x is pending at the same time", m.ID)
		}
	}
	return nil
}

// learnerAnswers checks that a learner responds before it is promoted. etcd itself allows the
// promotion of a learner that was stopped after it caught up.
func learnerAnswers(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	if _, err := ev.rig.status(ctx, dial, subject); err != nil {
		return fmt.Errorf("the learner on %s, which is about to be promoted, does not answer: %w", subject, err)
	}
	return nil
}

// runsStill checks that the member to be removed keeps running, with its data, until it is
// removed from the member list.
func runsStill(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	if slices.Contains(ev.damage.broken, subject) {
		return nil
	}
	f, err := ev.rig.backend.Host(subject).Look(ctx, host.Question{Units: []string{config.UnitName}, Dirs: []string{ev.rig.dataDir(subject)}})
	if errors.Is(err, host.ErrUnreachable) {
		return nil
	}
	if err != nil {
		return err
	}
	if !f.Dirs[ev.rig.dataDir(subject)].WAL {
		return fmt.Errorf("the data of %s was moved away before it was removed from the cluster", subject)
	}
	if !f.Units[config.UnitName].Runs() {
		return fmt.Errorf("etcd on %s was stopped before it was removed from the cluster", subject)
	}
	return nil
}

func doesNotLead(ctx context.Context, ev *evidence, _ Moment, subject string) error {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	return ev.ledSince(ctx, dial, subject)
}

// ledSince returns an error if the member on a host is the leader and has been since before
// the run began. A leader from a later term is accepted, because it may have been elected
// after etcdrill's last observation.
func (ev *evidence) ledSince(ctx context.Context, dial workload.Dial, name string) error {
	r, err := ev.rig.status(ctx, dial, name)
	if err == nil && r.Leader == r.Header.MemberId && r.RaftTerm <= ev.term {
		return fmt.Errorf("%s is the leader, and is about to be stopped or removed", name)
	}
	return nil
}

func hostDoesNotLead(ctx context.Context, ev *evidence, m Moment, _ string) error {
	if len(ev.intended) == 1 {
		return nil // no other member could be the leader
	}
	return doesNotLead(ctx, ev, m, m.Host)
}

// allAnswer checks that every member responds before one is restarted.
func allAnswer(ctx context.Context, ev *evidence, _ Moment, _ string) error {
	return ev.answer(ctx, ev.intended)
}

// answer checks that the members on hosts respond and have a leader.
func (ev *evidence) answer(ctx context.Context, hosts []string) error {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	for _, h := range hosts {
		if err := ev.led(ctx, dial, h); err != nil {
			return fmt.Errorf("the member on %s does not answer, and the next is about to be restarted: %w", h, err)
		}
	}
	return nil
}

// led waits until the member on a host has a leader. A member serves clients only after it has
// had a leader. So if it responds and has none, an election is in progress, which is not a
// violation.
func (ev *evidence) led(ctx context.Context, dial workload.Dial, name string) error {
	ctx, stop := context.WithTimeout(ctx, sop.StandardDeadlines()[sop.Electing])
	defer stop()
	for {
		leader, err := ev.rig.follows(ctx, dial, name)
		if err != nil || leader != 0 {
			return err
		}
		if pause(ctx, 50*time.Millisecond) != nil {
			return errors.New("it has no leader")
		}
	}
}

// restartedAnswer returns a check that the members restarted so far respond before the next
// one is restarted, however long a fault delays them.
func restartedAnswer() func(ctx context.Context, ev *evidence, m Moment, subject string) error {
	var restarted []string
	return func(ctx context.Context, ev *evidence, m Moment, _ string) error {
		restarted = slices.DeleteFunc(restarted, func(h string) bool { return h == m.Host })
		if err := ev.answer(ctx, restarted); err != nil {
			return err
		}
		restarted = append(restarted, m.Host)
		return nil
	}
}

// toldOfVoters checks the clients' files on every host. Each must list no
// learner, and at least two voters that respond, or all voters if there are fewer.
func toldOfVoters(ctx context.Context, ev *evidence, _ Moment, _ string) error {
	voters, learners, err := ev.rig.answeringMembers(ctx)
	if err != nil || len(voters) == 0 {
		return nil // cannot be determined
	}
	for _, name := range ev.rig.backend.Hosts() {
		lists, err := ev.rig.endpointLists(ctx, name)
		if err != nil {
			return err
		}
		for _, list := range lists {
			living := 0
			for _, u := range list.urls {
				if slices.Contains(learners, u) {
					return fmt.Errorf("clients on %s are configured with %s, which is not a voter", name, u)
				}
				if slices.Contains(voters, u) {
					living++
				}
			}
			if slices.Contains(ev.left, name) {
				continue // removed by an earlier command
			}
			if least := min(2, len(voters), len(ev.intended)); living < least && (living == 0 || !list.single) {
				return fmt.Errorf("clients on %s are configured with %v, of which only %d are live voters", name, list.urls, living)
			}
		}
	}
	return nil
}

// enoughVoters checks the number of voters that respond. It must be at least 3, or the
// previous number of members if that was smaller, and at most 7.
func enoughVoters(ctx context.Context, ev *evidence, _ Moment, _ string) error {
	voters, _, err := ev.rig.answeringMembers(ctx)
	const most = 7
	if err != nil || len(voters) == 0 {
		return nil // cannot be determined
	}
	if len(voters) < min(len(ev.intended), 3) || len(voters) > most {
		return fmt.Errorf("%d voters answer; the cluster had %d", len(voters), len(ev.intended))
	}
	return nil
}
