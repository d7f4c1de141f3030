package engine_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A wire is a host that accepts a batch of changes and can lose the response.
type wire struct {
	host.Host
	cut  func(n int) (made int, lost bool) // decides the fate of a batch of n changes
	sent func(n int)
}

func (w wire) DoAll(ctx context.Context, all []host.Act) (int, error) {
	w.sent(len(all))
	made, lost := w.cut(len(all))
	if !lost {
		made = len(all)
	}
	for i, a := range all[:made] {
		if err := w.Do(ctx, a); err != nil {
			return i, err
		}
	}
	if lost {
		return 0, fmt.Errorf("%w: connection lost", host.ErrUnknown)
	}
	return made, nil
}

// wired wraps each host of a run in a wire, and returns the sizes of the batches sent.
func wired(op *fake.Operator, cut func(n int) (int, bool)) (sent *[]int) {
	sent = &[]int{}
	hosts := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		h, err := hosts(spec)
		return wire{h, cut, func(n int) {
			op.Mu.Lock()
			defer op.Mu.Unlock()
			*sent = append(*sent, n)
		}}, err
	}
	return sent
}

// A new member's files are sent in one batch, as are all other changes that need no check in
// between. Changes that are already in place are omitted.
func TestBatch(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, n := range []int{3, 4} {
			op := g.Operator()
			sent := wired(op, func(int) (int, bool) { return 0, false })
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[n]})
			require.NoError(g.T, err, op.Transcript())
			slices.Sort(*sent)
			// The batches are the new member's own endpoint list, its start, its drop-in, the
			// two endpoint lists of each other member, and the new member's files.
			want := []int{1, 2, 2, 2, 2, 2, 10}
			if n == 4 {
				want = slices.Insert(want, 1, 2)
			}
			require.Equal(g.T, want, *sent, op.Transcript())
		}
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4, 5), g.Roles())
	})
}

// The connection is lost after each change of a batch in turn. The run checks how many changes
// were made and continues.
func TestBatchLosesItsConnection(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		const most = 10 // changes in the largest batch
		for made := range most + 1 {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(made)))
			op := cut.Operator()
			once := false
			wired(op, func(n int) (int, bool) {
				if once || n < most {
					return 0, false
				}
				once = true
				return made, true
			})
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
			require.True(g.T, once)
			if made == 0 {
				// No change took effect before the timeout, so the outcome is unknown.
				require.ErrorIs(g.T, err, engine.ErrUndecided)
				require.ErrorContains(g.T, err, "create /etc/etcd")
				cut.Must(membership.AddMember{Host: fake.Hosts[3]})
			} else {
				require.NoError(g.T, err, op.Transcript())
				for i, r := range op.Records {
					if r.State == journal.Recorded {
						require.Equal(g.T, journal.Answered, nextOf(op.Records[i:]).State, op.Transcript())
					}
				}
			}
			require.Equal(g.T, fake.VotersText(1, 2, 3, 4), cut.Roles())
		}
	})
}

// The error names the failed change and includes its message. The later changes in the batch
// are not made, and the journal records that.
func TestBatchFails(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		full := errors.New("No space left on device")
		g.World.Hazards = func(where, what string) fake.Fault {
			if what == "write /etc/etcd/server.crt" {
				return fake.Fault{Err: full}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, full)
		require.ErrorContains(g.T, err, "write server.crt: ")
		said := map[string]string{}
		for _, r := range op.Records {
			if r.State == journal.Answered {
				said[r.Title] = r.Detail
			}
		}
		require.Empty(g.T, said["write server.key"])
		require.Contains(g.T, said["write server.crt"], full.Error())
		require.Equal(g.T, "not attempted, because write server.crt failed", said["write etcd.conf"])
		require.False(g.T, slices.ContainsFunc(g.World.Sent, func(s string) bool { return strings.HasPrefix(s, "write /etc/etcd/etcd.conf on "+fake.Hosts[3]) }))
		g.World.Hazards = nil
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
}

// The run fails if all changes of a batch were made but the journal cannot record them.
func TestBatchWithoutAnAnswer(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.Title == "enable the unit" && r.State == journal.Answered {
				op.Runner.Journal = journal.JournalFunc(func(journal.Record) error { return errors.New("No space left on device") })
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorContains(g.T, err, "start etcd: No space left on device")
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
	})
}

// If a run is interrupted while the outcome of a batch is unknown, the error reports both.
func TestBatchInterrupted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		ctx, stop := context.WithCancel(context.Background())
		op := g.Operator()
		wired(op, func(n int) (int, bool) {
			if n < 10 {
				return 0, false
			}
			stop()
			return 3, true
		})
		_, err := op.DoCtx(ctx, membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, context.Canceled)
		require.ErrorIs(g.T, err, engine.ErrUndecided)
		require.Equal(g.T, 4, output.ExitStatus(err, true))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
	})
}

func TestBatchHonoursLonger(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		run := func(longer time.Duration) error {
			due := time.Now().Add(time.Minute)
			isLate := func(v view.View) error {
				if v.Taken.Before(due) {
					return errors.New("not yet")
				}
				return nil
			}
			mkdir := step.MakeDir(fake.Hosts[0], config.OwnedFile{Path: "/srv/a", Owner: "root", Group: "root", Mode: 0o755})
			mkdir.Until, mkdir.Longer = isLate, longer
			_, err := g.Operator().Do(ownProcedure(func(view.View) plan.Plan {
				return plan.Plan{Stages: []plan.Stage{{Steps: step.Batched(mkdir, mkdir)}}}
			}))
			return err
		}
		require.ErrorContains(t, run(0), "timed out")
		require.NoError(t, run(time.Minute))
	})
}
