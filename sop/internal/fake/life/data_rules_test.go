package life_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// losesWrites makes a member report a lower revision than the others at the same index.
func losesWrites(g *fake.Rig, name string) {
	g.Revisions(20)
	g.Etcd().Says[g.IDOn(name)] = func(r *pb.StatusResponse) { r.Header.Revision -= 5 }
}

func TestEachDataRuleRefusesUnlessSwitchedOff(t *testing.T) {
	testenv.Slow(t)
	a, b, c := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]
	emptied := func(g *fake.Rig) { g.OnHost(a, host.Delete{Path: config.DefaultDataDir + "/member"}) }
	cutOff := func(g *fake.Rig) {
		g.StopEtcd(a)
		g.World.Machines[b].Reach, g.World.Machines[c].Reach = false, false
		g.World.Hazards = func(where, _ string) fake.Fault { return fake.Fault{Drop: where != a} }
	}
	for _, tc := range []struct {
		name                 string
		size                 int
		rule                 view.DataRuleSet
		safeguard, diagnosis string
		prepare              func(g *fake.Rig) plan.Procedure
	}{
		{"restart without data", 1, plan.RuleKeepCopies, "member-data", "data-not-on-disk", func(g *fake.Rig) plan.Procedure {
			emptied(g)
			return maintenance.Restart{Since: time.Now()}
		}},
		{"restart with another directory", 3, plan.RuleKeepCopies, "member-data", "data-not-on-disk", func(g *fake.Rig) plan.Procedure {
			g.EditConf(a, config.DefaultDataDir, "/data/other")
			return maintenance.Restart{Since: time.Now()}
		}},
		{"stop without data", 1, plan.RuleKeepCopies, "last-copy", "data-not-on-disk", func(g *fake.Rig) plan.Procedure {
			emptied(g)
			return fake.OneStep(func(v view.View) plan.Step { return step.StopUnit(v, a) })
		}},
		{"delete the only copy", 1, plan.RuleKeepCopies, safeguard.Consent, "quorum-lost", func(g *fake.Rig) plan.Procedure {
			g.StopEtcd(a)
			return fake.OneStep(func(view.View) plan.Step {
				return plan.Step{ID: plan.StepDeleteData, Title: "delete", Host: a, Act: plan.On{Host: a, Act: host.Delete{Path: config.DefaultDataDir}}, Until: guard.DirGone(a, config.DefaultDataDir)}
			})
		}},
		{"start in another history", 3, plan.RuleKeepCopies, "last-copy", "split-cluster", func(g *fake.Rig) plan.Procedure {
			g.StopEtcd(a)
			g.Etcd().Applied[g.IDOn(a)] += 100
			return maintenance.StartMember{Hosts: []string{a}}
		}},
		{"forget a serving majority", 3, plan.RuleOneCluster, "second-cluster", "cluster-unreachable", func(g *fake.Rig) plan.Procedure {
			cutOff(g)
			return membership.ForgetHost{Hosts: []string{b, c}}
		}},
		{"create beside a serving majority", 3, plan.RuleOneCluster, "second-cluster", "cluster-unreachable", func(g *fake.Rig) plan.Procedure {
			cutOff(g)
			g.Write(fake.InventoryText(1, "", ""))
			p := g.Create()
			g.Waive, p.Clean = []string{"absent-peers"}, new(true)
			return p
		}},
		{"restore beside a majority that answers", 3, plan.RuleOneCluster, "second-cluster", "member-not-in-inventory", func(g *fake.Rig) plan.Procedure {
			g.Must(g.Snapshot())
			g.Write(fake.InventoryText(1, "", ""))
			g.Waive = []string{"living-quorum", "unfenced"}
			return g.Restore(time.Now())
		}},
		{"restart with the default directory", 1, plan.RuleKeepCopies, "member-data", "data-not-on-disk", func(g *fake.Rig) plan.Procedure {
			g.EditConf(a, "data-dir:", "# data-dir:")
			return maintenance.Restart{Since: time.Now()}
		}},
		{"a leader that has lost writes", 3, plan.RuleAgreedSource, "same-hash", "data-corrupt", func(g *fake.Rig) plan.Procedure {
			g.Lead(a)
			losesWrites(g, b)
			return maintenance.MoveLeadership{To: b}
		}},
		{"a backup without a majority", 2, plan.RuleAgreedSource, "same-hash", "data-corrupt", func(g *fake.Rig) plan.Procedure {
			g.Corrupt(b)
			return g.Snapshot()
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			fake.InFakeTime(t, tc.size, func(g *fake.Rig) {
				g.UpWith()
				p := tc.prepare(g)
				status := report.ReportOf(g.Examine())
				require.True(g.T, slices.ContainsFunc(status.Diagnoses, func(d report.Diagnosis) bool { return d.ID == tc.diagnosis }), status.Text())
				require.True(g.T, status.Spare <= 0 || tc.rule == plan.RuleOneCluster, status.Text())
				op := g.Operator()
				op.Runner.Agree = nil
				g.Refusal(op, p, tc.safeguard)

				op = g.Operator()
				fake.DisableRules(op.Site, tc.rule)
				pl, v, err := op.Runner.Explain(context.Background(), p)
				require.NoError(g.T, err)
				require.Empty(g.T, pl.Objections(v, g.Waive...))
				require.False(g.T, tc.safeguard == safeguard.Consent && pl.Consent != nil)
			})
		})
	}
}

func TestMemberThatLostWritesIsAvoidedAndRebuilt(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Look()
		first, err := step.BestSnapshotSource(v)
		require.NoError(g.T, err)
		wrong := v.HostOf(first)
		losesWrites(g, wrong)
		require.NotContains(g.T, g.Must(g.Snapshot()).View.Admin.Snapshot.From, wrong)
		leader, _ := v.Leader()
		require.Contains(g.T, g.Ending(maintenance.MoveLeadership{From: v.HostOf(leader)}), "NOT safe to walk away: the goal is reached")
		require.NotEqual(g.T, first.ID, g.Etcd().Leader)
		require.Equal(g.T, []string{"removeMember " + wrong, "addMember " + wrong}, g.FollowAdvice())
	})
}

func TestConsentNamesTheLastCopy(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[2])
		require.Nil(g.T, g.Must(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}).Plan.Consent, "a dead member of a healthy cluster")
		g.StopEtcd(fake.Hosts[0], fake.Hosts[1])
		require.Contains(g.T, strings.Join(g.Must(lifecycle.PurgeCluster{Since: time.Now()}).Plan.Consent.Lines(), "\n"), "LAST COPY")
	})
}

// The first member loses a write while the second is down, and the third starts empty and copies
// the first. The two are a quorum, and their next write takes the revision of the lost one.
func TestDiscardingAWriteThatTheQuorumLostNeedsConsent(t *testing.T) {
	testenv.Slow(t)
	only := fake.Hosts[1]
	for name, events := range map[string]string{
		"damaged WAL": "damage-wal 1 2; lose-writes 0; unlink 2",
		"intact WAL":  "stop 1 2; lose-writes 0; reinstall 2",
	} {
		t.Run(name, func(t *testing.T) {
			afterDamage(t, "3 pigsty root records; "+events, func(s *life) {
				g := s.Rig
				lost := s.keysOn(anywhere) &^ s.agreedKeys()
				require.NotZero(g.T, lost)
				for _, p := range []plan.Procedure{
					membership.RemoveMember{Host: only, Stamp: fake.StampNow()},
					membership.ReplaceMember{Old: only, New: fake.Hosts[3], Stamp: fake.StampNow()},
					fake.OneStep(func(view.View) plan.Step {
						return plan.Step{ID: plan.StepSetAsideData, Title: "set aside", Host: only, Act: plan.On{Host: only, Act: host.SetAside{Path: s.dataDir, Stamp: fake.StampNow()}}, Until: guard.DirEmpty(only, s.dataDir)}
					}),
				} {
					op := g.Operator()
					op.Runner.Agree = nil
					g.Refusal(op, p, safeguard.Consent)
					plan, _, err := op.Runner.Explain(context.Background(), p)
					require.NoError(g.T, err)
					require.Contains(g.T, strings.Join(plan.Consent.Lines(), "\n"), "LAST COPY: this loses 1 write that the cluster lacks, in the database on "+only, p)
				}
				if name == "damaged WAL" {
					require.Contains(g.T, fake.Due(g.Examine())[0].Remedy().Loses, "stopMember "+only+"\n\n  etcdrill snapshot FILE -from="+only+":"+view.BackendPath(s.dataDir))
					require.NoError(g.T, s.run(advice.Run(advice.TargetStopMember, only)))
				}
				file := g.Dir + "/last.db"
				require.NoError(g.T, s.run(advice.Run(advice.TargetSnapshot, file).WithValue(advice.FlagFrom, only+":"+view.BackendPath(s.dataDir))))
				require.Zero(g.T, lost&^keysInFile(file), "the advised snapshot has the write")
			})
		})
	}
}

func TestChosenCopyMustExist(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.WipeData(fake.Hosts[2])
		for from, safeguard := range map[string]string{fake.Hosts[5]: "known-host", fake.Hosts[0] + ":db": "known-host", fake.Hosts[2]: "survivors",
			fake.Hosts[0] + ":" + view.BackendPath(config.DefaultDataDir): "stopped"} {
			g.Refusal(g.Operator(), backup.Snapshot{File: g.Dir + "/s.db", Since: time.Now(), From: from}, safeguard)
		}
	})
}
