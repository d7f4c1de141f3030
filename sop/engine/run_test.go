package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Without confirmation nothing is changed.
func TestConsentIsNeeded(t *testing.T) {
	for _, p := range []plan.Procedure{lifecycle.DestroyCluster{Stamp: "20260101T000000Z"}, lifecycle.PurgeCluster{}} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			op := g.Operator()
			op.Runner.Agree = nil
			before := g.Fingerprint()
			_, err := op.Do(p)
			require.ErrorIs(g.T, err, plan.ErrRefused)
			require.Equal(g.T, before, g.Fingerprint())
			op = g.Operator()
			op.Runner.Agree = func(c plan.Consent) error { return &plan.Refusal{Safeguard: "consent", Found: "no"} }
			_, err = op.Do(p)
			require.ErrorIs(g.T, err, plan.ErrRefused)
			require.Equal(g.T, before, g.Fingerprint())
		})
	}
}

// The journal records every change before the change is made.
func TestJournalIsTruthful(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		var untold []string
		told := func() int {
			op.Mu.Lock()
			defer op.Mu.Unlock()
			n := 0
			for _, r := range op.Records {
				if r.State == journal.Recorded {
					n++
				}
			}
			return n
		}
		acts := 0
		g.World.Hazards = func(where, what string) fake.Fault {
			switch what {
			case "add", "promote", "remove", "move":
			default:
				if !strings.Contains(what, " ") || what == "auth read" || what == (host.Note{}).String() {
					return fake.Fault{} // a read, the lock, or the note in the host's log
				}
			}
			if acts++; told() < acts {
				untold = append(untold, what)
			}
			return fake.Fault{}
		}
		p := membership.AddMember{Host: fake.Hosts[3]}
		_, err := op.Do(p)
		require.NoError(g.T, err)
		require.Empty(g.T, untold)
		records := op.Records
		require.Equal(g.T, journal.Began, records[0].State)
		require.Equal(g.T, journal.Finished, records[len(records)-1].State)
		for i, r := range records {
			require.Equal(g.T, i+1, r.Seq)
			require.Equal(g.T, p.String(), r.Procedure)
			require.False(g.T, r.Time.IsZero())
			if r.State == journal.Recorded {
				require.NotEmpty(g.T, r.Act)
				require.Equal(g.T, journal.Answered, nextOf(records[i:]).State)
			}
		}
		// If the journal cannot be written, the run stops before the change.
		op = g.Operator()
		full := errors.New("no space left on device")
		op.Runner.Journal = journal.JournalFunc(func(r journal.Record) error {
			if r.State == journal.Recorded {
				return full
			}
			return nil
		})
		from := len(g.World.Sent)
		_, err = op.Runner.Do(context.Background(), membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		require.ErrorIs(g.T, err, full)
		for _, s := range g.World.Sent[from:] {
			require.True(g.T, strings.HasPrefix(s, "grant") || strings.HasPrefix(s, "put") || strings.HasPrefix(s, "delete") || strings.HasPrefix(s, "revoke"), s)
		}
	})
}

// If etcd temporarily rejects a change, the run retries with backoff.
func TestPostponed(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		var times []time.Time
		g.World.Hazards = func(_, what string) fake.Fault {
			if what != "add" {
				return fake.Fault{}
			}
			if times = append(times, time.Now()); len(times) < 3 {
				return fake.Fault{Err: rpctypes.ErrUnhealthy}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Len(g.T, times, 3)
		for i := range times[1:] {
			require.GreaterOrEqual(g.T, times[i+1].Sub(times[i]), engine.FirstRetryDelay<<i, "each time longer")
		}
		require.Contains(g.T, op.Transcript(), "unhealthy cluster")
		// If etcd keeps rejecting the change, the run fails with etcd's error.
		times = nil
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "add" {
				times = append(times, time.Now())
				return fake.Fault{Err: rpctypes.ErrUnhealthy}
			}
			return fake.Fault{}
		}
		_, err = g.Operator().Do(membership.AddMember{Host: fake.Hosts[4]})
		require.ErrorIs(g.T, err, rpctypes.ErrUnhealthy)
		require.Len(g.T, times, 1+engine.MaxPostponedRetries)
		require.Greater(g.T, times[len(times)-1].Sub(times[0]), 2*plan.HealthInterval, "whoever was only started now had the time that etcd wants")
	})
}

// A run that is interrupted just as etcd temporarily rejects a change exits as interrupted,
// not as failed.
func TestInterruptedWhilePostponed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		ctx, interrupt := context.WithCancel(context.Background())
		defer interrupt()
		g.World.Hazards = func(_, what string) fake.Fault {
			if what != "add" {
				return fake.Fault{}
			}
			interrupt()
			return fake.Fault{Err: rpctypes.ErrUnhealthy}
		}
		res, err := g.Operator().DoCtx(ctx, membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, 130, output.ExitStatus(err, res.Changed), "%v", err)
	})
}

// A change that etcd rejects permanently is not retried.
func TestRejected(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		n := 0
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "add" {
				n++
				return fake.Fault{Err: rpctypes.ErrTooManyLearners}
			}
			return fake.Fault{}
		}
		_, err := g.Operator().Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, rpctypes.ErrTooManyLearners)
		require.ErrorContains(g.T, err, "another learner has not been promoted")
		require.Equal(g.T, 1, n)
	})
}

// If a response is lost, the outcome is unknown. The run determines it from the member list
// and never sends the request twice.
func TestAnswersLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	add := func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[4]} }
	remove := func(*fake.Rig) plan.Procedure {
		return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
	}
	for what, p := range map[string]func(*fake.Rig) plan.Procedure{"add": add, "promote": add, "remove": remove, "move": remove} {
		t.Run(what, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[1])
				time.Sleep(time.Second)
				whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
				whole.Must(p(whole))
				whole.Settle()
				n := 0
				g.World.Hazards = func(_, w string) fake.Fault {
					if w != what {
						return fake.Fault{}
					}
					n++
					return fake.Fault{Lost: n == 1}
				}
				g.Must(p(g))
				g.Settle()
				require.Equal(g.T, whole.Dump(), g.Dump())
				require.Equal(g.T, 1, n, "it was sent once")
			})
			// If the request has no effect and gets no response, the run reports an unknown
			// outcome. Rerunning the command resolves it.
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[1])
				time.Sleep(time.Second)
				whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
				whole.Must(p(whole))
				whole.Settle()
				n := 0
				g.World.Hazards = func(_, w string) fake.Fault {
					if w != what {
						return fake.Fault{}
					}
					n++
					return fake.Fault{Drop: n == 1}
				}
				op := g.Operator()
				_, err := op.Do(p(g))
				require.ErrorIs(g.T, err, engine.ErrUndecided, op.Transcript())
				require.Equal(g.T, 1, n)
				g.Must(p(g))
				g.Settle()
				require.Equal(g.T, whole.Dump(), g.Dump())
			})
		})
	}
}

// A run also recovers from a lost response to any change on a host.
func TestHostAnswersLost(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
		acts := 0
		whole.World.Hazards = func(_, what string) fake.Fault {
			if strings.Contains(what, " ") {
				acts++
			}
			return fake.Fault{}
		}
		p := membership.AddMember{Host: fake.Hosts[3]}
		whole.Must(p)
		whole.Settle()
		want := whole.Dump()
		for _, k := range fake.SweepPoints(g, acts) {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(k)))
			n := 0
			var lost string
			cut.World.Hazards = func(_, what string) fake.Fault {
				if !strings.Contains(what, " ") {
					return fake.Fault{}
				}
				if n++; n == k {
					lost = what
					return fake.Fault{Lost: true}
				}
				return fake.Fault{}
			}
			cut.Must(p)
			cut.Settle()
			require.Equal(g.T, want, cut.Dump(), "lost: %s", lost)
			require.NoError(g.T, os.RemoveAll(cut.Dir))
		}
	})
}

// An interrupted run completes the change in flight and starts no other.
func TestInterrupted(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		points := g.Clone(filepath.Join(fake.TempDir(g.T), "whole")).Count(membership.AddMember{Host: fake.Hosts[3]})
		for _, n := range fake.SweepPoints(g, points) {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n)))
			ctx, stop := context.WithCancel(context.Background())
			op := cut.Operator()
			var at engine.Point
			inFlight := 0 // changes in flight or done at the interrupt
			op.Runner.Point = func(p engine.Point) {
				if p.N == n {
					at = p
					op.Mu.Lock()
					for _, r := range op.Records {
						if r.State == journal.Recorded {
							inFlight++
						}
					}
					op.Mu.Unlock()
					stop()
				}
			}
			_, err := op.DoCtx(ctx, membership.AddMember{Host: fake.Hosts[3]})
			const lanes, acts = 4, 2      // parallel hosts in the last stage; actions on each
			if n <= points-4*lanes*acts { // a later interrupt has nothing left to stop
				require.ErrorIs(g.T, err, context.Canceled, "%+v", at)
			}
			recorded := 0
			for i, r := range op.Records {
				if r.State == journal.Recorded {
					recorded++
					require.Equal(g.T, journal.Answered, nextOf(op.Records[i:]).State, "%+v", at)
				}
			}
			require.LessOrEqual(g.T, recorded, inFlight+lanes, "no change after those in flight: %+v\n%s", at, op.Transcript())
			require.Empty(g.T, cut.Etcd().Leases, "the lock is given up")
			require.NoError(g.T, os.RemoveAll(cut.Dir))
			stop()
		}
	})
}

// nextOf returns the next record that belongs to the same step as records[0].
func nextOf(records []journal.Record) journal.Record {
	for _, r := range records[1:] {
		if r.Step == records[0].Step {
			return r
		}
	}
	return journal.Record{}
}

// With -expect, a run proceeds only if its plan has the digest of the reviewed plan.
func TestExpect(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		p := membership.AddMember{Host: fake.Hosts[3]}
		plan, v, err := g.Operator().Runner.Explain(context.Background(), p)
		require.NoError(g.T, err)
		before := g.Fingerprint()
		op := g.Operator()
		op.Runner.Expect = "000000000000"
		res, err := op.Do(p)
		require.ErrorIs(g.T, err, engine.ErrPlanChanged)
		require.Equal(g.T, before, g.Fingerprint())
		text := output.Ending{Procedure: p, Err: err, Result: res, Command: "x"}.Text()
		require.Contains(g.T, text, plan.Summary(v), "it can be reviewed")
		require.Contains(g.T, text, "Go on:   x -expect="+plan.Digest(v)+" ")
		op = g.Operator()
		op.Runner.Expect = plan.Digest(v)
		_, err = op.Do(p)
		require.NoError(g.T, err)
	})
}

// An interrupted rebuild prints the remaining steps for the new cluster, and no command that
// would stop that cluster.
func TestEndingOfARebuild(t *testing.T) {
	testenv.Slow(t)
	yes := true
	for title, stops := range map[string]bool{"disable the unit": true, "set initial-cluster-state to existing": false} {
		t.Run(title, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				p := g.Create()
				p.Clean = &yes
				ctx, interrupt := context.WithCancel(context.Background())
				defer interrupt()
				op := g.Operator()
				op.On = func(r journal.Record) {
					if r.State == journal.Recorded && r.Title == title {
						interrupt()
					}
				}
				res, err := op.DoCtx(ctx, p)
				require.ErrorIs(t, err, context.Canceled)
				res.View, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
				require.NoError(t, err)
				text := output.Ending{Procedure: p, Err: context.Canceled, Result: res, Command: "x createCluster -clean=true", Now: time.Now()}.Text()
				require.Contains(t, strings.Join(strings.Fields(text), " "), "steps remain. Do not rely on the cluster")
				require.Contains(t, text, "Pending: ")
				require.Equal(t, stops, strings.Contains(text, "Pending: stop etcd") || strings.Contains(text, "Pending: disable"), text)
			})
		})
	}
}

// A dry run writes nothing and takes no lock.
func TestExplainChangesNothing(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, p := range []plan.Procedure{
			membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[2], Stamp: "20260101T000000Z"}, maintenance.Restart{Since: time.Now()}, rollout.ReloadConfig{},
			lifecycle.DestroyCluster{Stamp: "20260101T000000Z"}, lifecycle.PurgeCluster{}, g.Create(), auth.InstallClientEnv{},
		} {
			before := g.Fingerprint()
			_, _, err := g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			require.Equal(g.T, before, g.Fingerprint(), "%s", p)
		}
	})
}

// The confirmation prompt does not claim that an unreachable host has no data.
func TestConsentWithAHostThatIsOff(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[2]].PowerOff()
		op := g.Operator()
		op.Runner.Waive = []string{"unreachable"}
		_, err := op.Do(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.NoError(t, err, op.Transcript())
		require.Len(t, op.Consent, 1)
		require.Contains(t, strings.Join(op.Consent[0].Lines(), "\n"), fake.Hosts[2]+" (unreachable: its data is not touched)")
	})
}

// A host that is unreachable for a few seconds during a run does not fail the run.
func TestHostAwayForAMoment(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		away := 0
		op.On = func(r journal.Record) {
			if r.Title != "write etcd.conf" || r.State != journal.Answered {
				return
			}
			away++
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			awayFor(g.World.Machines[fake.Hosts[3]], 20*time.Second)
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, 1, away)
	})
}

// awayFor makes a host unreachable for d. The caller must hold m.w.mu.
func awayFor(m *fake.Machine, d time.Duration) {
	m.Reach = false
	time.AfterFunc(d, func() {
		m.W.Mu.Lock()
		defer m.W.Mu.Unlock()
		m.Reach = true
	})
}

// A host that is unreachable while the lock is acquired is not assumed to hold a cluster. That
// would require a confirmation, which this run cannot give.
func TestHostAwayBeforeTheFirstStep(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		op := g.Operator()
		op.Runner.Agree = nil
		looks := 0
		g.World.Hazards = func(where, what string) fake.Fault {
			if where == fake.Hosts[2] && what == (host.Claim{}).String() {
				awayFor(g.World.Machines[fake.Hosts[2]], 12*time.Second)
				looks++
			}
			return fake.Fault{}
		}
		_, err := op.Do(g.Create())
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, 1, looks)
	})
}

// If the inventory lists only one member and that member is down, the other members are found
// in the member list that it last knew.
func TestInventoryWithoutThoseWhoServe(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		whole := g.Read()
		g.World.Machines[fake.Hosts[0]].Kill()
		time.Sleep(2 * time.Second)
		g.Write(fake.InventoryText(1, "", ""))
		for _, p := range []plan.Procedure{g.Create(), lifecycle.DestroyCluster{Stamp: fake.StampNow()}, lifecycle.PurgeCluster{}} {
			r := g.Refusal(g.Operator(), p, "absent-peers")
			require.Contains(g.T, r.Found, fake.Hosts[1]+", "+fake.Hosts[2])
			require.NotEmpty(g.T, r.Risk)
		}
		g.Refusal(g.Operator(), lifecycle.PurgeHost{Host: fake.Hosts[0]}, "no-member")
		g.Write(whole)
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
	})
}

func TestDamagedJournalIsReportedAndReadOn(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		files, err := filepath.Glob(filepath.Join(g.Dir, ".etcdrill/runs/*-removeMember/journal.jsonl"))
		require.NoError(t, err)
		text, err := os.ReadFile(files[0])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(files[0], bytes.Replace(text, []byte("\n{"), []byte("\n?"), 1), 0o600))

		pl, v, err := g.Operator().Runner.Explain(g.T.Context(), maintenance.Restart{Since: time.Now()})
		require.NoError(t, err)
		require.Contains(t, strings.Join(pl.WarningTexts(), "\n"), files[0]+": line 2 of the journal is damaged")
		require.Contains(t, v.Admin.Removed, fake.Hosts[3])
	})
}
