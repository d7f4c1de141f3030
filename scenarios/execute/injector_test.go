package execute

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// posed is a fake fault that has no effect other than what its harm declares.
type posed struct {
	fault.Fault
	harm fault.Harm
}

func (posed) Probe(*fault.Ground) error { return nil }

func (p posed) Plan(context.Context, *fault.Ground) (fault.Harm, error) {
	p.harm.Hosts, p.harm.Do = []string{fake.Host12}, func(context.Context) error { return nil }
	return p.harm, nil
}

// cast is a fake fault.Cast that gives the same answer for every member.
type cast struct {
	fault.Cast
	says error
}

func (c cast) Answers(context.Context, string) error { return c.says }

// Invariants are not checked while a fault is in effect, because etcdrill did not cause that
// state. They are checked if the fault is harmless or ended before etcdrill observed the
// cluster.
func TestWatchesLookWhereNoStrikeIsFelt(t *testing.T) {
	gone := errors.New("it does not answer")
	still := func(context.Context) error { return errors.New("it runs still") }
	for name, c := range map[string]struct {
		fault  posed
		healed bool
		says   error
		felt   bool
	}{
		"nobody is harmed":            {fault: posed{Fault: fault.Lead(fake.Host12)}},
		"the operator is struck":      {fault: posed{Fault: fault.LoseReply()}},
		"it lasts":                    {fault: posed{Fault: fault.Pause(fake.Host12)}, felt: true},
		"it is healed":                {fault: posed{Fault: fault.Pause(fake.Host12)}, healed: true},
		"it is healed, and not well":  {fault: posed{Fault: fault.Pause(fake.Host12)}, healed: true, says: gone, felt: true},
		"data is wrong":               {fault: posed{fault.Corrupt(fake.Host12), fault.Harm{Passing: true}}, felt: true},
		"it comes back by itself":     {fault: posed{fault.Kill(fake.Host12), fault.Harm{Passing: true, Returns: true}}},
		"it has not come back yet":    {fault: posed{fault.Kill(fake.Host12), fault.Harm{Passing: true, Returns: true}}, says: gone, felt: true},
		"its end is still on its way": {fault: posed{fault.Kill(fake.Host12), fault.Harm{Passing: true, Returns: true, Bit: still}}, felt: true},
	} {
		t.Run(name, func(t *testing.T) {
			looked := 0
			k := &Injector{Env: &fault.Ground{Cast: cast{says: c.says}}, counted: moment.Counter{}, verdict: result.Pass, evidence: &judge.Evidence{Members: []string{fake.Host12}},
				strikes:    []*strikeState{{Strike: scenario.Strike{At: moment.Before("refresh"), Fault: c.fault}}},
				invariants: []scenario.Invariant{{At: moment.Before("remove member"), Check: func(context.Context, *judge.Evidence, moment.Moment, string) error { looked++; return nil }}}}
			k.atMoment(t.Context(), nil, moment.Moment{N: 1, Step: 1, Title: "refresh", State: journal.Began})
			if c.healed {
				require.NoError(t, k.heal(t.Context(), k.strikes[0]))
			}
			k.atMoment(t.Context(), nil, moment.Moment{N: 2, Step: 2, Title: "remove member", State: journal.Began})
			require.Equal(t, c.felt, looked == 0)
			require.Equal(t, c.fault.Band() == fault.Harmless, len(k.faults()) == 0, "what harms nobody is no excuse for an outage either")
		})
	}
}

// A fault with a time limit is removed on time, even while an invariant is being checked.
func TestHealingDoesNotWaitForWatches(t *testing.T) {
	healed := make(chan struct{})
	mends := fault.Harm{Undo: func(context.Context) error { close(healed); return nil }}
	k := &Injector{Env: &fault.Ground{}, counted: moment.Counter{}, verdict: result.Pass, strikes: []*strikeState{{Strike: scenario.Strike{At: moment.Before("refresh"), Fault: posed{fault.Pause(fake.Host12), mends}, For: time.Millisecond}}},
		invariants: []scenario.Invariant{{At: moment.Before("promote to voter"), Always: true, Check: func(context.Context, *judge.Evidence, moment.Moment, string) error {
			select {
			case <-healed:
				return nil
			case <-time.After(5 * time.Second):
				return errors.New("it is paused still")
			}
		}}}}
	k.atMoment(t.Context(), nil, moment.Moment{N: 1, Step: 1, Title: "refresh", State: journal.Began})
	k.atMoment(t.Context(), nil, moment.Moment{N: 2, Step: 2, Title: "promote to voter", State: journal.Began})
	require.NoError(t, k.violation())
}

// A kill point that is never reached is never a pass. It is skipped if a sweep took it from a
// step of the baseline run that this run did not need.
func TestPointThatDoesNotCome(t *testing.T) {
	for _, c := range []struct {
		swept bool
		came  moment.Moment
		want  result.Verdict
	}{
		{true, moment.Moment{Title: "stop etcd", State: journal.Skipped}, result.Skipped},
		{true, moment.Moment{Title: "stop etcd", State: journal.Done}, result.Unknown},
		{true, moment.Moment{Title: "start etcd", State: journal.Skipped}, result.Unknown},
		{false, moment.Moment{Title: "stop etcd", State: journal.Skipped}, result.Unknown},
	} {
		k := Injector{verdict: result.Pass, swept: c.swept, visited: []moment.Moment{c.came}, strikes: []*strikeState{{Strike: scenario.Strike{At: moment.Before("stop etcd"), Fault: fault.KillOperator()}}}}
		v, why := k.verdictOnFaults()
		require.Equal(t, c.want, v, "%+v: %s", c, why)
	}
}

// A randomly drawn fault that never took effect does not count as passed.
func TestNeverBit(t *testing.T) {
	lost := &strikeState{Strike: scenario.Strike{At: moment.OnceRecorded("set aside"), Fault: fault.LoseReply()}, injected: true, wound: &fault.Wound{Fault: fault.LoseReply()}}
	p := scenarioRunner{sc: scenario.Scenario{Procedure: "removeMember " + fake.Host12 + " -waive=spare -reason=scenario"}, injector: &Injector{strikes: []*strikeState{lost}}}
	require.Equal(t, result.Pass, p.faultResults(result.Pass)[0].Verdict)
	lost.noEffect = errors.New("nothing was changed any more")
	require.Equal(t, result.Skipped, p.faultResults(result.Pass)[0].Verdict)
}

// The verdict of a fault that failed distinguishes an infrastructure error from a violation.
func TestVerdictsOfStrikes(t *testing.T) {
	require.Equal(t, result.Violation, faultVerdict(fmt.Errorf("x: %w", fault.ErrBroken)))
	require.Equal(t, result.Skipped, faultVerdict(fmt.Errorf("x: %w", errors.ErrUnsupported)))
	require.Equal(t, result.Infra, faultVerdict(errors.New("x")))
	k := &Injector{verdict: result.Pass, strikes: []*strikeState{{Strike: scenario.Strike{At: moment.Before("start etcd"), Fault: fault.Kill(fault.Leader)}}}}
	v, why := k.verdictOnFaults()
	require.Equal(t, result.Unknown, v, "a strike that never struck has proved nothing")
	require.Contains(t, why, "never triggered")
	k.random = true
	v, _ = k.verdictOnFaults()
	require.Equal(t, result.Pass, v)
	k.random = false
	k.strikes[0].injected, k.strikes[0].noEffect = true, errors.New("never bit")
	v, _ = k.verdictOnFaults()
	require.Equal(t, result.Unknown, v)
}

// told is a fake fault that has no effect.
type told struct{ fault.Fault }

func (told) Probe(*fault.Ground) error { return nil }

func (told) Plan(context.Context, *fault.Ground) (fault.Harm, error) {
	return fault.Harm{Hosts: []string{fake.Host12}, Do: func(context.Context) error { return nil }}, nil
}

// A fault injected at the start of a step comes after etcdrill's observation. It is not
// visible to etcdrill until the change has been recorded.
func TestStrikeAfterTheLook(t *testing.T) {
	k := &Injector{Env: &fault.Ground{}, counted: moment.Counter{}, strikes: []*strikeState{
		{Strike: scenario.Strike{At: moment.Before("promote to voter"), Fault: told{fault.Kill(fault.Follower)}}},
		{Strike: scenario.Strike{At: moment.After("start etcd"), Fault: told{fault.Kill(fault.Follower)}}},
	}}
	k.atMoment(t.Context(), nil, moment.Moment{N: 1, Step: 1, Title: "start etcd", State: journal.Done})
	k.atMoment(t.Context(), nil, moment.Moment{N: 2, Step: 2, Title: "promote to voter", State: journal.Began})
	takenDown := time.Now()
	k.atMoment(t.Context(), nil, moment.Moment{N: 3, Step: 2, Title: "promote to voter", State: journal.Recorded})
	k.atMoment(t.Context(), nil, moment.Moment{N: 4, Step: 2, Title: "promote to voter", State: journal.Sent})
	all := k.faults()
	require.False(t, all[0].Visible.Before(takenDown))
	require.True(t, all[0].Injected.Before(takenDown))
	require.Zero(t, all[1].Visible, "he looks again before the next step")
}

func TestInvariantsThatWereNeverEvaluatedAreReported(t *testing.T) {
	holds := func(context.Context, *judge.Evidence, moment.Moment, string) error { return nil }
	k := &Injector{Env: &fault.Ground{}, counted: moment.Counter{}, verdict: result.Pass,
		strikes: []*strikeState{{Strike: scenario.Strike{At: moment.Before(plan.StepStart), Fault: posed{Fault: fault.Pause(fake.Host12)}}}},
		invariants: []scenario.Invariant{
			{Name: "early", At: moment.Before(plan.StepAddLearner), Check: holds},
			{Name: "under-fault", At: moment.Before(plan.StepPromote), Check: holds},
			{Name: "late", At: moment.Before(plan.StepRefreshConfig), Check: holds},
		}}
	for i, id := range []plan.StepID{plan.StepAddLearner, plan.StepStart, plan.StepPromote} {
		k.atMoment(t.Context(), nil, moment.Moment{N: i + 1, Step: i + 1, StepID: id, State: journal.Began})
	}
	sum := result.Summary{Verdict: result.Pass, Invariants: k.invariantUse()}
	require.Equal(t, []result.InvariantUse{{Name: "early", Step: "add-learner", Evaluated: 1, Suspended: 0}, {Name: "under-fault", Step: "promote", Evaluated: 0, Suspended: 1}, {Name: "late", Step: "refresh-config", Evaluated: 0, Suspended: 0}}, sum.Invariants)
	require.Contains(t, wording.Unfold(sum.Text()), "invariant never evaluated: under-fault (a fault was active at step promote, or no member answered) invariant never evaluated: late (step refresh-config was not reached)")
	require.NotContains(t, sum.Text(), "early")
}

func TestInvariantWithoutAnAnswerIsNotCountedAsEvaluated(t *testing.T) {
	silent := func(context.Context, *judge.Evidence, moment.Moment, string) error { return check.ErrUnknown }
	sum := &result.Summary{}
	k := &Injector{evidence: &judge.Evidence{Summary: sum}, verdict: result.Pass,
		invariants: []scenario.Invariant{{Name: "silent", At: moment.Before(plan.StepPromote), Check: silent}}}
	k.checkInvariants(t.Context(), moment.Moment{N: 1, Step: 1, StepID: plan.StepPromote, State: journal.Began})
	require.Zero(t, k.invariantUse()[0].Evaluated)
	require.Len(t, sum.Unknown, 1)
	require.Contains(t, sum.Unknown[0], "invariant silent")
}

// switchable is a lab in which faults do nothing.
type switchable struct{ fault.Lab }

func (switchable) Host(name string) host.Host                                 { return backend.Unreachable(name, errors.New("off")) }
func (switchable) Power(context.Context, string, bool) error                  { return nil }
func (switchable) Link(context.Context, string, string, netswitch.Rule) error { return nil }
func (switchable) Counters(context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	return nil, nil
}

func TestOnlyTheLabExemptsAHostFromGoals(t *testing.T) {
	hosts := []string{fake.Host10, fake.Host12}
	for _, c := range []struct {
		fault  fault.Fault
		healed bool // before the operator began
		want   []string
	}{
		{fault.PowerOff(fake.Host12), false, hosts[:1]},
		{fault.Blackhole(fake.Host12), false, hosts[:1]},
		{fault.Blackhole(fake.Host12), true, hosts},
		{fault.Cut(fake.Host10, fake.Host12), false, hosts},
		{fault.Degrade(fault.Admin, fake.Host12, fault.Slow(time.Millisecond, 0)), false, hosts},
	} {
		p := &strikeState{Strike: scenario.Strike{Fault: c.fault}}
		k := &Injector{strikes: []*strikeState{p}, Env: &fault.Ground{Lab: switchable{}, Cast: fault.Troupe{Hands: [2]string{embedded.Admin, embedded.Client}}}}
		require.NoError(t, k.begin(t.Context()))
		if c.healed {
			require.NoError(t, k.heal(t.Context(), p))
		}
		run := invocationResult{Outcome: rig.Outcome{Stderr: fake.Host10 + " cannot be reached\n" + fake.Host12 + " cannot be reached"}}
		run.unreachable = k.unreachable(result.Window{From: time.Now(), To: time.Now().Add(time.Second)})
		require.Equal(t, c.want, new(Executor).completed(run).Reachable(hosts), "%s, healed: %t", c.fault, c.healed)
	}
}
