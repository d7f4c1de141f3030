package scenarios

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
)

// posed is a fake fault that has no effect other than what its harm declares.
type posed struct {
	fault.Fault
	harm fault.Harm
}

func (posed) Probe(*fault.Ground) error { return nil }

func (p posed) Plan(context.Context, *fault.Ground) (fault.Harm, error) {
	p.harm.Hosts, p.harm.Do = []string{host12}, func(context.Context) error { return nil }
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
		"nobody is harmed":            {fault: posed{Fault: fault.Lead(host12)}},
		"the operator is struck":      {fault: posed{Fault: fault.LoseReply()}},
		"it lasts":                    {fault: posed{Fault: fault.Pause(host12)}, felt: true},
		"it is healed":                {fault: posed{Fault: fault.Pause(host12)}, healed: true},
		"it is healed, and not well":  {fault: posed{Fault: fault.Pause(host12)}, healed: true, says: gone, felt: true},
		"data is wrong":               {fault: posed{fault.Corrupt(host12), fault.Harm{Passing: true}}, felt: true},
		"it comes back by itself":     {fault: posed{fault.Kill(host12), fault.Harm{Passing: true, Returns: true}}},
		"it has not come back yet":    {fault: posed{fault.Kill(host12), fault.Harm{Passing: true, Returns: true}}, says: gone, felt: true},
		"its end is still on its way": {fault: posed{fault.Kill(host12), fault.Harm{Passing: true, Returns: true, Bit: still}}, felt: true},
	} {
		t.Run(name, func(t *testing.T) {
			looked := 0
			k := &injector{env: &fault.Ground{Cast: cast{says: c.says}}, counted: visits{}, verdict: Pass, evidence: &evidence{intended: []string{host12}},
				strikes: []*pending{{Strike: Strike{At: before("refresh"), Fault: c.fault}}},
				watches: []Watch{{At: before("remove member"), Look: func(context.Context, *evidence, Moment, string) error { looked++; return nil }}}}
			k.moment(t.Context(), nil, Moment{N: 1, Step: 1, Title: "refresh", State: sop.Began})
			if c.healed {
				require.NoError(t, k.heal(t.Context(), k.strikes[0]))
			}
			k.moment(t.Context(), nil, Moment{N: 2, Step: 2, Title: "remove member", State: sop.Began})
			require.Equal(t, c.felt, looked == 0)
			require.Equal(t, c.fault.Band() == fault.Harmless, len(k.faults()) == 0, "what harms nobody is no excuse for an outage either")
		})
	}
}

// A fault with a time limit is removed on time, even while an invariant is being checked.
func TestHealingDoesNotWaitForWatches(t *testing.T) {
	healed := make(chan struct{})
	mends := fault.Harm{Undo: func(context.Context) error { close(healed); return nil }}
	k := &injector{env: &fault.Ground{}, counted: visits{}, verdict: Pass, strikes: []*pending{{Strike: Strike{At: before("refresh"), Fault: posed{fault.Pause(host12), mends}, For: time.Millisecond}}},
		watches: []Watch{{At: before("promote to voter"), Always: true, Look: func(context.Context, *evidence, Moment, string) error {
			select {
			case <-healed:
				return nil
			case <-time.After(5 * time.Second):
				return errors.New("it is paused still")
			}
		}}}}
	k.moment(t.Context(), nil, Moment{N: 1, Step: 1, Title: "refresh", State: sop.Began})
	k.moment(t.Context(), nil, Moment{N: 2, Step: 2, Title: "promote to voter", State: sop.Began})
	require.NoError(t, k.broken())
}

// says is a fake member that returns the given statuses in order.
type says struct {
	workload.Etcd
	all *[]look
}

type look struct{ leader, term uint64 }

func (says) Close() error { return nil }

func (s says) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	if len(*s.all) == 0 {
		return nil, errors.New("connection refused")
	}
	now := (*s.all)[0]
	*s.all = (*s.all)[1:]
	return &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: 1}, Leader: now.leader, RaftTerm: now.term}, nil
}

// An election between etcdrill's observation and the invariant check is not a violation.
func TestElectionsAreNobodysDoing(t *testing.T) {
	inventory := filepath.Join(t.TempDir(), "pigsty.yml")
	three, _ := BuiltIn()
	require.NoError(t, os.WriteFile(inventory, three, 0o600))
	s := &evidence{rig: &Rig{Group: "etcd", backend: paper{inventory: inventory}}, term: 4}
	member := func(all ...look) workload.Dial {
		return func(context.Context, string) (workload.Etcd, error) { return says{all: &all}, nil }
	}
	require.ErrorContains(t, s.ledSince(t.Context(), member(look{1, 4}), host12), "is the leader, and is about to be")
	require.NoError(t, s.ledSince(t.Context(), member(look{2, 4}), host12))
	require.NoError(t, s.ledSince(t.Context(), member(look{1, 5}), host12), "it was elected since")

	require.NoError(t, s.led(t.Context(), member(look{2, 4}), host12))
	require.NoError(t, s.led(t.Context(), member(look{0, 4}, look{0, 5}, look{2, 5}), host12), "it had none for a moment")
	require.Error(t, s.led(t.Context(), member(), host12))
	over, stop := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer stop()
	require.ErrorContains(t, s.led(over, member(make([]look, 99)...), host12), "has no leader")
}
