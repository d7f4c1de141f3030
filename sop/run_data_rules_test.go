package sop

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// losesWrites makes a member report a lower revision than the others at the same index.
func (g *ground) losesWrites(name string) {
	g.revisions(20)
	g.etcd().says[g.idOn(name)] = func(r *pb.StatusResponse) { r.Header.Revision -= 5 }
}

// oneStep is a user's procedure, without any safeguard of its own.
type oneStep func(View) Step

func (oneStep) String() string { return "oneStep" }
func (p oneStep) Plan(v View) (Plan, error) {
	return Plan{NoCluster: true, Stages: []Stage{{"do it", []Step{p(v)}}}}.ifOpen(v), nil
}

func TestEachDataRuleRefusesUnlessSwitchedOff(t *testing.T) {
	a, b, c := hosts[0], hosts[1], hosts[2]
	emptied := func(g *ground) { g.onHost(a, host.Delete{Path: config.DefaultDataDir + "/member"}) }
	cutOff := func(g *ground) {
		g.stopEtcd(a)
		g.w.machines[b].reach, g.w.machines[c].reach = false, false
		g.w.peril = func(where, _ string) fault { return fault{drop: where != a} }
	}
	for _, tc := range []struct {
		name                 string
		size                 int
		rule                 dataRules
		safeguard, diagnosis string
		prepare              func(g *ground) Procedure
	}{
		{"restart without data", 1, ruleKeepCopies, "member-data", "data-not-on-disk", func(g *ground) Procedure {
			emptied(g)
			return Restart{Since: time.Now()}
		}},
		{"restart with another directory", 3, ruleKeepCopies, "member-data", "data-not-on-disk", func(g *ground) Procedure {
			g.editConf(a, config.DefaultDataDir, "/data/other")
			return Restart{Since: time.Now()}
		}},
		{"stop without data", 1, ruleKeepCopies, "last-copy", "data-not-on-disk", func(g *ground) Procedure {
			emptied(g)
			return oneStep(func(v View) Step { return stopUnit(v, a) })
		}},
		{"delete the only copy", 1, ruleKeepCopies, consentName, "quorum-lost", func(g *ground) Procedure {
			g.stopEtcd(a)
			return oneStep(func(View) Step {
				return Step{ID: StepDeleteData, Title: "delete", Host: a, Act: On{a, host.Delete{Path: config.DefaultDataDir}}, Until: dirGone(a, config.DefaultDataDir)}
			})
		}},
		{"start in another history", 3, ruleKeepCopies, "last-copy", "split-cluster", func(g *ground) Procedure {
			g.stopEtcd(a)
			g.etcd().applied[g.idOn(a)] += 100
			return StartMember{Hosts: []string{a}}
		}},
		{"forget a serving majority", 3, ruleOneCluster, "second-cluster", "cluster-unreachable", func(g *ground) Procedure {
			cutOff(g)
			return ForgetHost{Hosts: []string{b, c}}
		}},
		{"create beside a serving majority", 3, ruleOneCluster, "second-cluster", "cluster-unreachable", func(g *ground) Procedure {
			cutOff(g)
			g.write(inventoryText(1, "", ""))
			p := g.create()
			g.waive, p.Clean = []string{"absent-peers"}, new(true)
			return p
		}},
		{"restore beside a majority that answers", 3, ruleOneCluster, "second-cluster", "member-not-in-inventory", func(g *ground) Procedure {
			g.must(g.snapshot())
			g.write(inventoryText(1, "", ""))
			g.waive = []string{"living-quorum", "unfenced"}
			return g.restore(time.Now())
		}},
		{"restart with the default directory", 1, ruleKeepCopies, "member-data", "data-not-on-disk", func(g *ground) Procedure {
			g.editConf(a, "data-dir:", "# data-dir:")
			return Restart{Since: time.Now()}
		}},
		{"a leader that has lost writes", 3, ruleAgreedSource, "same-hash", "data-corrupt", func(g *ground) Procedure {
			g.lead(a)
			g.losesWrites(b)
			return MoveLeadership{To: b}
		}},
		{"a backup without a majority", 2, ruleAgreedSource, "same-hash", "data-corrupt", func(g *ground) Procedure {
			g.corrupt(b)
			return g.snapshot()
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, tc.size, func(g *ground) {
				g.up()
				p := tc.prepare(g)
				report := ReportOf(g.examine())
				require.True(g.t, slices.ContainsFunc(report.Diagnoses, func(d Diagnosis) bool { return d.ID == tc.diagnosis }), report.Text())
				require.True(g.t, report.Spare <= 0 || tc.rule == ruleOneCluster, report.Text())
				op := g.operator()
				op.Runner.Agree = nil
				g.refusal(op, p, tc.safeguard)

				op = g.operator()
				op.Site.rulesOff = tc.rule
				plan, v, err := op.Runner.Explain(context.Background(), p)
				require.NoError(g.t, err)
				require.Nil(g.t, v.refusalFor(p, g.waive))
				require.False(g.t, tc.safeguard == consentName && plan.Consent != nil)
			})
		})
	}
}

func TestMemberThatLostWritesIsAvoidedAndRebuilt(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		v := g.look()
		first, err := v.snapshotFrom()
		require.NoError(g.t, err)
		wrong := v.HostOf(first)
		g.losesWrites(wrong)
		require.NotContains(g.t, g.must(g.snapshot()).View.Admin.Snapshot.From, wrong)
		leader, _ := v.Leader()
		require.Contains(g.t, g.ending(MoveLeadership{From: v.HostOf(leader)}), "NOT safe to walk away: the goal is reached")
		require.NotEqual(g.t, first.ID, g.etcd().leader)
		require.Equal(g.t, []string{"removeMember " + wrong, "addMember " + wrong}, g.followAdvice())
	})
}

func TestConsentNamesTheLastCopy(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.stopEtcd(hosts[2])
		require.Nil(g.t, g.must(RemoveMember{Host: hosts[2], Stamp: stampNow()}).Plan.Consent, "a dead member of a healthy cluster")
		g.stopEtcd(hosts[0], hosts[1])
		require.Contains(g.t, strings.Join(g.must(PurgeCluster{Since: time.Now()}).Plan.Consent.Shown, "\n"), "LAST COPY")
	})
}

// The first member loses a write while the second is down, and the third starts empty and copies
// the first. The two are a quorum, and their next write takes the revision of the lost one.
func TestDiscardingAWriteThatTheQuorumLostNeedsConsent(t *testing.T) {
	only := hosts[1]
	for name, events := range map[string]string{
		"damaged WAL": "damage-wal 1 2; lose-writes 0; unlink 2",
		"intact WAL":  "stop 1 2; lose-writes 0; reinstall 2",
	} {
		t.Run(name, func(t *testing.T) {
			in, err := incident.Parse("3 pigsty root records; " + events)
			require.NoError(t, err)
			bubble(t, in.Members, func(g *ground) {
				s := &simulation{ground: g, Incident: in}
				s.build()
				for _, e := range in.Events {
					s.damage(e)
					s.clientsWrite()
				}
				lost := s.keysOn(anywhere) &^ s.agreedKeys()
				require.NotZero(g.t, lost)
				for _, p := range []Procedure{
					RemoveMember{Host: only, Stamp: stampNow()},
					ReplaceMember{Old: only, New: hosts[3], Stamp: stampNow()},
					oneStep(func(View) Step {
						return Step{ID: StepSetAsideData, Title: "set aside", Host: only, Act: On{only, host.SetAside{Path: s.dataDir, Stamp: stampNow()}}, Until: dirEmpty(only, s.dataDir)}
					}),
				} {
					op := g.operator()
					op.Runner.Agree = nil
					g.refusal(op, p, consentName)
					plan, _, err := op.Runner.Explain(context.Background(), p)
					require.NoError(g.t, err)
					require.Contains(g.t, strings.Join(plan.Consent.Shown, "\n"), "LAST COPY: this loses 1 write that the cluster lacks, in the database on "+only, p)
				}
				if name == "damaged WAL" {
					require.Contains(g.t, due(g.examine())[0].loses, "stopMember "+only+"; snapshot FILE -from="+only+":"+databaseIn(s.dataDir))
					require.NoError(g.t, s.run(runTarget(targetStopMember, only), 0, false))
				}
				file := g.dir + "/last.db"
				require.NoError(g.t, s.run(runTarget(targetSnapshot, file).withValue(flagFrom, only+":"+databaseIn(s.dataDir)), 0, false))
				require.Zero(g.t, lost&^keysInFile(file), "the advised snapshot has the write")
			})
		})
	}
}

func TestChosenCopyMustExist(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.wipeData(hosts[2])
		for from, safeguard := range map[string]string{hosts[5]: "known-host", hosts[0] + ":db": "known-host", hosts[2]: "survivors",
			hosts[0] + ":" + databaseIn(config.DefaultDataDir): "stopped"} {
			g.refusal(g.operator(), Snapshot{File: g.dir + "/s.db", Since: time.Now(), From: from}, safeguard)
		}
	})
}
