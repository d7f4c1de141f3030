package scenarios

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// judge ends the load and judges what its clients saw and what its cluster
// holds. Without a load it does nothing.
func (s *stage) judge(ctx context.Context) {
	if s.load == nil {
		return
	}
	history, err := s.load.Stop()
	s.load, s.history = nil, history
	if err != nil {
		s.summary.blame(Infra, "the history is incomplete: %v", err)
	}
	if ctx.Err() != nil {
		s.summary.blame(Unknown, "interrupted before the history was checked")
		return
	}
	asked := time.Now()
	evidence, err := s.evidence(ctx)
	// It asks, and waits for answers: a long log, a compaction, hashes.
	s.summary.Time.Etcd += seconds(time.Since(asked))
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Unknown), "%v", err)
		return
	}
	s.taken = evidence
	s.findings(ctx, evidence, check.ForLoad(evidence)...)
	s.listed(evidence)
}

func (s *stage) evidence(ctx context.Context) (check.Evidence, error) {
	s.tell("checking %d acknowledged writes", s.history.Acked())
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return check.Evidence{}, err
	}
	q := check.Query{Dial: dial, History: s.history, Log: true, Hash: true}
	for _, h := range s.intended {
		client, err := s.rig.clientURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		peer, err := s.rig.peerURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		q.Endpoints, q.Intended = append(q.Endpoints, client), append(q.Intended, peer)
	}
	if s.unsettled() {
		q.Intended = nil
	}
	e, err := check.Collect(ctx, q)
	e.Halfway = s.halfway
	return e, err
}

// findings takes down what the checkers say of the evidence.
func (s *stage) findings(ctx context.Context, e check.Evidence, checkers ...check.Checker) {
	for _, f := range check.Judge(ctx, e, checkers...) {
		found := Finding{Checker: f.Checker, Verdict: Verdict(f.Verdict)}
		if f.Err != nil {
			found.Reason = f.Err.Error()
			s.summary.blamed(found)
		}
		s.summary.Checks = append(s.summary.Checks, found)
		if lost := (*check.LostError)(nil); errors.As(f.Err, &lost) {
			s.lost = lost.Writes
		}
	}
}

// listed checks that the inventory lists who is to be a member, where that is known
// and operators see to it.
func (s *stage) listed(e check.Evidence) {
	if len(e.Intended) == 0 || s.apart {
		return
	}
	found := Finding{Checker: inventoryCheck, Verdict: Pass}
	if err := lists(s.rig.Inventory(), s.rig.Group, s.intended); err != nil {
		found.Verdict, found.Reason = Violation, err.Error()
		s.summary.blamed(found)
	}
	s.summary.Checks = append(s.summary.Checks, found)
}

// operators are those that worked on the stage's cluster.
func (s *stage) operators() []check.Operator {
	var all []check.Operator
	for _, p := range s.played {
		if p.args == nil || p.outcome.Began.IsZero() {
			continue
		}
		wanted := p.status
		if slices.Contains(p.statuses, p.outcome.Status) {
			wanted = p.outcome.Status // one of several
		}
		o := check.Operator{
			Name: p.title(), Args: p.args, Began: p.outcome.Began, Ended: p.outcome.Ended, Status: p.outcome.Status, Wanted: wanted,
			Killed: p.outcome.Killed, Before: p.before, After: p.after, Audit: p.audit, Budget: p.budget(s.profile.Rate), Records: recordsOf(p.outcome.Journal),
			WholeCluster: procedureOf(p.args[0]).wholeCluster, Script: isScript(p.args),
		}
		all = append(all, o)
		for _, other := range p.outcome.Others { // how he was to end is for the strike to say that had him come
			all = append(all, check.Operator{
				Name: strings.Join(other.Args, " ") + ", during " + p.title(), Args: other.Args, Began: other.Began, Ended: other.Ended,
				Status: other.Status, Wanted: other.Status, Killed: other.Killed, Before: p.before, After: p.before, Records: recordsOf(other.Journal),
				WholeCluster: procedureOf(other.Args[0]).wholeCluster,
			})
		}
	}
	return all
}

// outage is the time without a write, or a read, that is none of a busy machine's any
// more. It is no measure of speed: where an operator takes the quorum, it stays away.
const outage = 10 * time.Second

// budget is what an operator may cost the clients, who make so many calls a second, or
// 0 for as many as they can; nil is no limit.
func (p played) budget(rate float64) *check.Budget {
	b := &check.Budget{WriteGap: outage, ReadGap: outage, QuietFrom: p.quiet.from, QuietTo: p.quiet.to}
	if rate > 0 { // one call in ten is a read: a slow load has long gaps of its own
		b.ReadGap += time.Duration(100 / rate * float64(time.Second))
	}
	if !p.available || !p.loaded || len(p.before) < 3 { // of fewer, none can be restarted without
		return nil
	}
	factor := time.Duration(max(procedureOf(p.args[0]).gapFactor, 1))
	b.WriteGap, b.ReadGap = factor*b.WriteGap, factor*b.ReadGap
	return b
}

// recovery is how soon clients write again once nothing keeps them from it: it takes
// members that start, and an election, on a busy machine.
const recovery = 3 * outage

// recovering gives faults with the time in which clients had to write again, where they
// tried for as long and no other fault was felt then.
func recovering(faults []check.Fault, h *workload.History) []check.Fault {
	if h == nil {
		return faults
	}
	end := h.Base.Add(h.End())
	for i := range faults {
		f := &faults[i]
		until := f.Healed.Add(recovery)
		alone := !slices.ContainsFunc(faults, func(o check.Fault) bool {
			return o.Injected.Before(until) && (o.Healed.IsZero() || o.Healed.After(f.Healed))
		})
		if !f.Healed.IsZero() && alone && !until.After(end) {
			f.RecoverWithin = recovery
		}
	}
	return faults
}

// judgeOperators judges what operators did, when all have ended.
func (s *stage) judgeOperators(ctx context.Context) {
	s.taken.Operators = s.operators()
	if s.hurt != nil {
		s.taken.Faults = recovering(s.hurt(), s.taken.History)
	}
	s.findings(ctx, s.taken, check.ForOperators(s.taken)...)
}
