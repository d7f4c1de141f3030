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
	At   At // each time it comes
	// Always has it looked at while a strike is felt as well: it is what the
	// operator has to find out by itself.
	Always bool
	Look   func(ctx context.Context, s *stage, m Moment, subject string) error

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

// watched looks at a moment with all watches of the procedure.
func (k *striker) watched(ctx context.Context, m Moment) {
	for _, w := range k.watches {
		if !slices.ContainsFunc(w.moments(), func(at At) bool { return at.is(m) }) {
			continue
		}
		// While a fault is active, its effects are not the operator's doing.
		excused := !w.Always && k.hurt(ctx)
		if k.countEvaluation(w.Name, excused); excused {
			continue
		}
		if err := w.Look(ctx, k.stage, m, k.subject); err != nil {
			k.blame(k.stage.causeOf(ctx, Violation), fmt.Sprintf("%s, %s: %v", w.Name, m, err))
		}
	}
	if m.State == Scanned {
		k.blame(Violation, "etcdrill requested a hash at revision 0, which blocks writes while the member scans")
	}
}

// countEvaluation records that the step of an invariant was reached.
func (k *striker) countEvaluation(name string, excused bool) {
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
func (k *striker) invariantUse() []InvariantUse {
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

// noteTerm keeps the watches for a leader awake once a strike has passed: it may have had
// another one elected. It is a step late, since who was elected after the operator had
// looked is none that he could know of.
func (k *striker) noteTerm(ctx context.Context) {
	k.mu.Lock()
	struck := slices.ContainsFunc(k.strikes, func(p *pending) bool { return p.struck })
	k.mu.Unlock()
	if struck && !k.hurt(ctx) {
		k.stage.term, k.newest = max(k.stage.term, k.newest), k.stage.raftTerm(ctx)
	}
}

// blame keeps what a watch has found, if nothing was found before.
func (k *striker) blame(v Verdict, reason string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.verdict == Pass {
		k.verdict, k.reason = v, reason
		k.stage.summary.ViolatedAt = time.Now().UTC()
	}
}

// hurt reports whether a strike is felt now.
func (k *striker) hurt(ctx context.Context) bool {
	for _, p := range k.strikes {
		if p.hurts = p.hurts && !k.over(ctx, p); p.hurts {
			return true
		}
	}
	return false
}

// over reports whether a strike is healed, or has passed, and the members that it
// struck answer again.
func (k *striker) over(ctx context.Context, p *pending) bool {
	k.mu.Lock()
	healed := p.dead
	k.mu.Unlock()
	if p.wound == nil || !healed && (!p.wound.Returns() || p.wound.Bit(ctx) != nil) {
		return false
	}
	return !slices.ContainsFunc(p.wound.Hosts, func(h string) bool {
		return slices.Contains(k.stage.intended, h) && k.ground.Cast.Answers(ctx, h) != nil
	})
}

func snapshotThere(_ context.Context, s *stage, _ Moment, _ string) error {
	for _, dir := range []string{s.rig.State(), filepath.Join(s.rig.ground.Dir(), "elsewhere", ".etcdrill")} {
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

// notInReferences: no client's file names the subject.
func notInReferences(ctx context.Context, s *stage, _ Moment, subject string) error {
	url, err := s.rig.clientURL(subject)
	if err != nil {
		return err
	}
	for _, name := range s.rig.ground.Hosts() {
		content, _, err := s.rig.ground.Read(ctx, name, config.EnvPath)
		if err != nil || name == subject || slices.Contains(s.left, name) {
			continue // there is none, or it is what a member has left behind
		}
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return err
		}
		if slices.Contains(env.Endpoints, url) {
			return fmt.Errorf("clients on %s are configured with %s", name, url)
		}
	}
	return nil
}

// votesNow: clients are told of a newcomer once it is a voter.
func votesNow(ctx context.Context, s *stage, _ Moment, subject string) error {
	m, ok, err := s.member(ctx, subject)
	if err != nil {
		return nil // nobody can say
	}
	if !ok || m.IsLearner {
		return fmt.Errorf("clients are about to be configured with %s, which is not a voter", subject)
	}
	return nil
}

// oneLearner: the newcomer was announced as a learner, and there is no other
// member without a name or a vote.
func oneLearner(ctx context.Context, s *stage, _ Moment, subject string) error {
	peer, err := s.rig.peerURL(subject)
	if err != nil {
		return err
	}
	etcd, err := s.rig.member(ctx, s.intended[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	r, err := etcd.MemberList(ctx)
	if err != nil {
		return nil // whether it answers is for others to say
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

// learnerAnswers: nobody is given a vote who does not answer. etcd itself
// promotes a learner that was stopped once it had caught up.
func learnerAnswers(ctx context.Context, s *stage, _ Moment, subject string) error {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	if _, err := s.status(ctx, dial, subject); err != nil {
		return fmt.Errorf("the learner on %s, which is about to be promoted, does not answer: %w", subject, err)
	}
	return nil
}

// runsStill: the member that is to go runs with its data until it is off the
// list.
func runsStill(ctx context.Context, s *stage, _ Moment, subject string) error {
	f, err := s.rig.ground.Host(subject).Look(ctx, host.Question{Units: []string{config.UnitName}, Dirs: []string{s.rig.dataDir(subject)}})
	if errors.Is(err, host.ErrUnreachable) {
		return nil
	}
	if err != nil {
		return err
	}
	if !f.Dirs[s.rig.dataDir(subject)].WAL {
		return fmt.Errorf("the data of %s was moved away before it was removed from the cluster", subject)
	}
	if !f.Units[config.UnitName].Runs() {
		return fmt.Errorf("etcd on %s was stopped before it was removed from the cluster", subject)
	}
	return nil
}

func doesNotLead(ctx context.Context, s *stage, _ Moment, subject string) error {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	return s.ledSince(ctx, dial, subject)
}

// ledSince: the member on a host has not led since before the operator began. One that
// was elected later may have been so since the operator looked last.
func (s *stage) ledSince(ctx context.Context, dial workload.Dial, name string) error {
	r, err := s.status(ctx, dial, name)
	if err == nil && r.Leader == r.Header.MemberId && r.RaftTerm <= s.term {
		return fmt.Errorf("%s is the leader, and is about to be stopped or removed", name)
	}
	return nil
}

func hostDoesNotLead(ctx context.Context, s *stage, m Moment, _ string) error {
	if len(s.intended) == 1 {
		return nil // there is nobody to lead instead
	}
	return doesNotLead(ctx, s, m, m.Host)
}

// allAnswer: nothing is restarted while a member does not answer yet.
func allAnswer(ctx context.Context, s *stage, _ Moment, _ string) error {
	return s.answer(ctx, s.intended)
}

// answer: these members answer and follow a leader.
func (s *stage) answer(ctx context.Context, hosts []string) error {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	for _, h := range hosts {
		if err := s.led(ctx, dial, h); err != nil {
			return fmt.Errorf("the member on %s does not answer, and the next is about to be restarted: %w", h, err)
		}
	}
	return nil
}

// led waits until the member on a host follows a leader. It had one before it served
// anybody: one that answers and has none is in an election, which is nobody's doing.
func (s *stage) led(ctx context.Context, dial workload.Dial, name string) error {
	ctx, stop := context.WithTimeout(ctx, sop.StandardDeadlines()[sop.Electing])
	defer stop()
	for {
		leader, err := s.follows(ctx, dial, name)
		if err != nil || leader != 0 {
			return err
		}
		if pause(ctx, 50*time.Millisecond) != nil {
			return errors.New("it has no leader")
		}
	}
}

// restartedAnswer: the next member is not restarted before those answer that were,
// however long whatever struck them keeps them from it.
func restartedAnswer() func(ctx context.Context, s *stage, m Moment, subject string) error {
	var restarted []string
	return func(ctx context.Context, s *stage, m Moment, _ string) error {
		restarted = slices.DeleteFunc(restarted, func(h string) bool { return h == m.Host })
		if err := s.answer(ctx, restarted); err != nil {
			return err
		}
		restarted = append(restarted, m.Host)
		return nil
	}
}

// toldOfVoters: every file on every host that tells etcdctl's endpoints names two
// voters that answer, or all of them where there are fewer, and no learner.
func toldOfVoters(ctx context.Context, s *stage, _ Moment, _ string) error {
	voters, learners, err := s.answeringMembers(ctx)
	if err != nil || len(voters) == 0 {
		return nil // nobody can say
	}
	for _, name := range s.rig.ground.Hosts() {
		content, _, err := s.rig.ground.Read(ctx, name, config.EnvPath)
		if err != nil {
			continue // there is none
		}
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return err
		}
		living := 0
		for _, u := range env.Endpoints {
			if slices.Contains(learners, u) {
				return fmt.Errorf("clients on %s are configured with %s, which is not a voter", name, u)
			}
			if slices.Contains(voters, u) {
				living++
			}
		}
		if slices.Contains(s.left, name) {
			continue // of an earlier command
		}
		if least := min(2, len(voters), len(s.intended)); living < least {
			return fmt.Errorf("clients on %s are configured with %v, of which only %d are live voters", name, env.Endpoints, living)
		}
	}
	return nil
}

// enoughVoters: no fewer voters than before or wanted, whichever is less, and no
// more than are sensible.
func enoughVoters(ctx context.Context, s *stage, _ Moment, _ string) error {
	voters, _, err := s.answeringMembers(ctx)
	const most = 7
	if err != nil || len(voters) == 0 {
		return nil // nobody can say
	}
	if len(voters) < min(len(s.intended), 3) || len(voters) > most {
		return fmt.Errorf("%d voters answer; the cluster had %d", len(voters), len(s.intended))
	}
	return nil
}
