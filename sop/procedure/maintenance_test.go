package procedure_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestDefragment(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[1])
		time.Sleep(time.Second)
		p := maintenance.Defragment{Least: maintenance.LeastWin, Soak: 20 * time.Second}
		res := g.Must(p)
		require.True(g.T, res.Plan.Empty(), "nothing is unused")
		require.Len(g.T, res.Plan.WarningTexts(), 3, "and it is said how much there is")

		// The fake refuses to defragment the leader, or two members at once.
		g.Waste(500<<20, fake.Hosts[0], fake.Hosts[1])
		g.Waste(50<<20, fake.Hosts[2])
		began := time.Now()
		res = g.Must(p)
		require.Equal(g.T, []string{fake.Hosts[0], fake.Hosts[1]}, g.Did("defrag"), "the leader last, and not where it does not pay")
		require.Equal(g.T, []string{fake.Hosts[1]}, g.Did("move"))
		require.GreaterOrEqual(g.T, time.Since(began), 2*fake.DefragTime+p.Soak)
		require.Less(g.T, time.Since(began), 2*fake.DefragTime+p.Soak+10*time.Second)
		require.Contains(g.T, strings.Join(res.Plan.WarningTexts(), "\n"), "frees about 500.0 MiB")
		require.Contains(g.T, strings.Join(res.Plan.WarningTexts(), "\n"), "skipped: defragmenting would free 50.0 MiB")
		require.EqualValues(g.T, fake.LeftUnused, g.Etcd().Unused[g.IDOn(fake.Hosts[1])])
		g.NothingToDo(p)

		g.Must(maintenance.Defragment{Least: 1 << 20})
		require.Equal(g.T, []string{fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]}, g.Did("defrag"))
	})
}

// If the leader crashes while a follower is being defragmented, the next member is not
// defragmented until there is a new leader and all voters respond.
func TestDefragmentLosesTheLeader(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.Waste(500<<20, fake.Hosts[:3]...)
		time.Sleep(time.Second)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.Title == "defragment" && r.Host == fake.Hosts[1] && r.State == journal.Recorded {
				time.AfterFunc(fake.DefragTime/2, func() { g.World.Machines[fake.Hosts[0]].Kill() })
			}
		}
		_, err := op.Do(maintenance.Defragment{Least: maintenance.LeastWin})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "voters-answer", r.Safeguard)
		require.True(g.T, r.Changed)
		require.Equal(g.T, []string{fake.Hosts[1]}, g.Did("defrag"))
		g.World.Mu.Lock()
		g.World.Machines[fake.Hosts[0]].Start(time.Now())
		g.World.Mu.Unlock()
		time.Sleep(6 * time.Second)
		g.Must(maintenance.Defragment{Least: maintenance.LeastWin})
		require.ElementsMatch(g.T, fake.Hosts[:3], g.Did("defrag"))
		require.Equal(g.T, fake.Hosts[1], g.Did("defrag")[0])
	})
}

func TestDefragmentIncludesAMemberWithAnOldSizeInUse(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Waste(500<<20, fake.Hosts[:3]...)
		g.Etcd().OverstatesUse = g.IDOn(fake.Hosts[1])
		g.Must(maintenance.Defragment{Least: maintenance.LeastWin})
		require.ElementsMatch(g.T, fake.Hosts[:3], g.Did("defrag"))
	})
}

// A member that the plan skipped may become worth defragmenting during the run. The run does
// not defragment it and does not report success. The next run defragments it.
func TestDefragmentBeginsToPay(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.Waste(500<<20, fake.Hosts[1])
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.Title == "defragment" && r.State == journal.Done {
				g.Waste(500<<20, fake.Hosts[2])
			}
		}
		_, err := op.Do(maintenance.Defragment{Least: maintenance.LeastWin})
		require.ErrorContains(g.T, err, "the goal is not reached: ")
		require.ErrorContains(g.T, err, "defragment "+fake.Hosts[2])
		require.Equal(g.T, []string{fake.Hosts[1]}, g.Did("defrag"))
		g.Must(maintenance.Defragment{Least: maintenance.LeastWin})
		require.Equal(g.T, []string{fake.Hosts[1], fake.Hosts[2]}, g.Did("defrag"))
	})
}

// A defragmentation is not repeated when its response is lost, because the member reports
// whether it was done. A rerun waits for a member that is still defragmenting.
func TestDefragmentWithoutAnAnswer(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		g.Waste(500<<20, fake.Hosts[1])
		op := g.Operator()
		op.Runner.Point = func(p engine.Point) {
			if p.State == journal.Recorded && p.Title == "defragment" {
				time.AfterFunc(time.Second, func() {
					op.Dead.Store(true)
					fake.Abandon(op)
				})
			}
		}
		_, err := op.Do(maintenance.Defragment{Least: maintenance.LeastWin})
		require.Error(g.T, err)
		require.Len(g.T, g.Etcd().Busy, 1, "it goes on without us")
		g.Must(maintenance.Defragment{Least: maintenance.LeastWin})
		require.Equal(g.T, []string{fake.Hosts[1]}, g.Did("defrag"), "once")
		require.Empty(g.T, g.Etcd().Busy)
	})
}

func TestDefragmentRefusals(t *testing.T) {
	testenv.Slow(t)
	p := maintenance.Defragment{Least: maintenance.LeastWin}
	for _, c := range []struct {
		name, safeguard string
		spoil           func(g *fake.Rig)
	}{
		{"a voter is dead", "voters-answer", func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].PowerOff() }},
		{"an alarm that is not about space", "no-alarm", func(g *fake.Rig) { g.Etcd().Alarms[g.IDOn(fake.Hosts[0])] = "CORRUPT" }},
		{"no room", "disk", func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Free = 10 << 10 }},
		{"a version that loses count", "defrag-version", func(g *fake.Rig) {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Is("3.5.5")
			}
		}},
		{"hashes that differ", "same-hash", func(g *fake.Rig) {
			g.Waste(110<<20, fake.Hosts[:3]...) // small enough to be hashed
			g.Etcd().Compacted = 1
			g.Etcd().Hashes[g.IDOn(fake.Hosts[1])] = 1
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Waste(500<<20, fake.Hosts[:3]...)
				c.spoil(g)
				time.Sleep(6 * time.Second)
				g.Refusal(g.Operator(), p, c.safeguard)
			})
		})
	}
	t.Run("a full database is no obstacle", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Waste(200<<20, fake.Hosts[:3]...)
			g.Etcd().DBSize = 1 << 30 // the unused part is small
			g.Etcd().Alarms[g.IDOn(fake.Hosts[0])] = "NOSPACE"
			g.Must(p)
			require.Len(g.T, slices.Compact(slices.Sorted(slices.Values(g.Did("defrag")))), 3)

			g.Waste(2<<20, fake.Hosts[:3]...)
			all := maintenance.Defragment{} // as the hint of alarm:disarm suggests
			g.Must(all)
			g.NothingToDo(all)
		})
	})
}

func TestCompact(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Revisions(100)
		g.Refusal(g.Operator(), maintenance.Compact{Revision: 5000}, "past-revision")
		res := g.Must(maintenance.Compact{Revision: 90, Keep: 10})
		require.Equal(g.T, int64(90), g.Etcd().Compacted)
		require.Contains(g.T, strings.Join(res.Plan.WarningTexts(), "\n"), "7 open watches, 1 of them lagging")
		g.NothingToDo(maintenance.Compact{Revision: 90, Keep: 10})
		g.NothingToDo(maintenance.Compact{Revision: 50})
		res = g.Must(maintenance.Compact{Revision: -5, Keep: 1000})
		require.True(g.T, res.Plan.Empty())
		require.Contains(g.T, res.Plan.WarningTexts()[0], "no older history")
		require.Equal(g.T, int64(90), g.Etcd().Compacted)
		// Compaction works under a NOSPACE alarm, for which it is the remedy, but not under
		// CORRUPT.
		g.Etcd().Alarms[g.IDOn(fake.Hosts[0])] = "NOSPACE"
		g.Must(maintenance.Compact{Revision: 95})
		g.Etcd().Alarms[g.IDOn(fake.Hosts[0])] = "CORRUPT"
		g.Refusal(g.Operator(), maintenance.Compact{Revision: 99}, "no-alarm")
	})
}

// If the response to a compaction is lost, the run gets the outcome from the members.
func TestCompactWithoutAnAnswer(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Revisions(100)
		lost := false
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "compact" && !lost {
				lost = true
				return fake.Fault{Lost: true}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		op.Site.Deadlines[plan.Rewriting] = 5 * time.Second
		_, err := op.Do(maintenance.Compact{Revision: 90})
		require.NoError(g.T, err, op.Transcript())
		require.True(g.T, lost)
		require.Len(g.T, g.Did("compact"), 2)
	})
}

func TestDisarmAlarm(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		p := maintenance.DisarmAlarm{}
		g.NothingToDo(p)
		c := g.Etcd()
		full := func(size, unused int64) {
			c.DBSize = size
			g.Waste(unused, fake.Hosts[:3]...)
			c.Alarms[g.IDOn(fake.Hosts[1])] = "NOSPACE"
		}
		full(8<<30, 0)
		r := g.Refusal(g.Operator(), p, "alarm-cause")
		require.Contains(g.T, r.Hint.String(), "compact")
		require.Empty(g.T, r.Risk, "it cannot be waived")
		full(1<<30, 7<<30)
		r = g.Refusal(g.Operator(), p, "alarm-cause")
		require.Contains(g.T, r.Hint.String(), "defrag")
		require.Equal(g.T, "! NOSPACE", strings.SplitN(maintenance.AlarmsOf(g.Look()).Text(), ",", 2)[0])
		// Any full backend would raise the alarm again, whichever member raised it first.
		full(1<<30, 0)
		g.Waste(7<<30, fake.Hosts[2])
		r = g.Refusal(g.Operator(), p, "alarm-cause")
		require.Equal(g.T, fake.Hosts[2], r.Host)
		full(1<<30, 0)
		g.Must(p)
		require.Empty(g.T, c.Alarms)
		require.Len(g.T, g.Did("disarm"), 1)
		g.NothingToDo(p)
		// An alarm raised by a member that no longer exists.
		c.Alarms[4711] = "NOSPACE"
		g.Must(p)
		require.Empty(g.T, c.Alarms)
		c.Alarms[g.IDOn(fake.Hosts[1])] = "NOSPACE"
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(6 * time.Second)
		g.Refusal(g.Operator(), p, "voters-answer")
	})
}

// A CORRUPT alarm is disarmed only if all remaining members are proven to have the same data.
func TestDisarmCorrupt(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		p, c := maintenance.DisarmAlarm{}, g.Etcd()
		c.Alarms[0], c.Hashes[g.IDOn(fake.Hosts[2])] = "CORRUPT", 1
		r := g.Refusal(g.Operator(), p, "alarm-cause")
		require.Contains(g.T, r.Found, "no majority")
		delete(c.Alarms, 0)
		c.Alarms[g.IDOn(fake.Hosts[1])] = "CORRUPT"
		r = g.Refusal(g.Operator(), p, "alarm-cause")
		require.Contains(g.T, r.Hint.String(), "replaceMember "+fake.Hosts[1])
		delete(c.Alarms, g.IDOn(fake.Hosts[1]))
		c.Alarms[4711] = "CORRUPT"
		r = g.Refusal(g.Operator(), p, "alarm-cause")
		require.Contains(g.T, r.Found, "the data is corrupt", "the hashes are compared even if nothing was ever compacted")
		g.Revisions(100)
		c.Compacted = 50
		c.Hashes[g.IDOn(fake.Hosts[2])] = 1
		g.Refusal(g.Operator(), p, "alarm-cause")
		delete(c.Hashes, g.IDOn(fake.Hosts[2]))
		g.Must(p)
		require.Empty(g.T, c.Alarms)
	})
}

func TestRaisedAlarms(t *testing.T) {
	v := view.View{Looks: []view.Look{{Alarms: []string{"memberID:7 alarm:NOSPACE ", "alarm:CORRUPT "}}, {Alarms: []string{"memberID:7 alarm:NOSPACE "}}}}
	require.ElementsMatch(t, []view.Alarm{{Member: 7, Kind: "NOSPACE"}, {Member: 0, Kind: "CORRUPT"}}, view.ActiveAlarms(v))
}

// endingCA installs, on the admin host and the members, a CA certificate that expires in ten
// days.
func endingCA(g *fake.Rig) {
	g.T.Helper()
	dir := pki.DirAt(filepath.Join(g.Dir, "files/pki"))
	ca, err := dir.Load()
	require.NoError(g.T, err)
	text, err := os.ReadFile(dir.CAKeyPath())
	require.NoError(g.T, err)
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	require.NoError(g.T, err)
	ends := *ca.Cert
	ends.NotAfter = time.Now().Add(10 * 24 * time.Hour)
	der, err := x509.CreateCertificate(rand.NewChaCha8([32]byte{9}), &ends, &ends, ca.Cert.PublicKey, key)
	require.NoError(g.T, err)
	text = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	require.NoError(g.T, os.WriteFile(dir.CACertPath(), text, 0o600))
	for _, h := range fake.Hosts[:3] {
		g.World.Machines[h].Files[config.CAPath].Content = text
	}
}

// A member's response determines the outcome. Without a response, the outcome is unknown.
func TestJudgeAnswer(t *testing.T) {
	for _, c := range []struct {
		err  error
		want plan.Outcome
	}{
		{nil, plan.Applied},
		{rpctypes.ErrCompacted, plan.Unknown},
		{rpctypes.ErrFutureRev, plan.Rejected},
		{rpctypes.ErrPermissionDenied, plan.Rejected},
		{status.Error(codes.Unknown, "write /data/etcd/member/snap/db.tmp: no space left on device"), plan.Rejected},
		{status.Error(codes.Unavailable, "error reading from server: EOF"), plan.Unknown},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), plan.Unknown},
		{context.DeadlineExceeded, plan.Unknown},
		{errors.New("no voter answers"), plan.Rejected},
	} {
		require.Equal(t, c.want, plan.JudgeEtcdError(c.err), "%v", c.err)
	}
}

// A full backend and a permanently dead voter do not block each other's repair. The dead voter
// is removed while the alarm is active, and then the others are defragmented.
func TestFullWithOneDead(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		c.DBSize = 8 << 30
		g.Waste(7<<30, fake.Hosts[:3]...)
		c.Alarms[g.IDOn(fake.Hosts[1])] = "NOSPACE"
		g.Refusal(g.Operator(), membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}, "no-alarm")
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(2 * time.Second)
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.Defragment{}, "voters-answer").Hint.String(), "removeMember "+fake.Hosts[2])
		op := g.Operator()
		op.Runner.Waive = []string{"references-reachable"}
		_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		g.Must(maintenance.Defragment{})
		c.DBSize = 1 << 30
		g.Must(maintenance.DisarmAlarm{})
	})
}
