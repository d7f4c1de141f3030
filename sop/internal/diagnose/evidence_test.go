package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/diagnose"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func diagnosesByID(v view.View) map[string]diagnose.Diagnosis {
	all := map[string]diagnose.Diagnosis{}
	for _, d := range diagnose.Diagnose(v, advice.Caller{}) {
		all[d.ID] = d
	}
	return all
}

func TestLongFatalLineKeepsItsReason(t *testing.T) {
	log := `{"level":"fatal","msg":"discovery failed","error":"error validating peerURLs {` + strings.Repeat("member ", 100) + `}: member count is unequal"}`
	line := view.CrashFromLog(host.Unit{Active: "failed"}, log).Line
	require.Regexp(t, `^discovery failed: .* \.\.\. .*: member count is unequal$`, line)
	require.Less(t, len(line), 400)
}

func TestOnlyCurrentConnectionErrorsAreQuoted(t *testing.T) {
	const refused = `{"level":"warn","msg":"prober detected unhealthy status","error":"dial tcp: lookup db2: no such host"}` + "\n"
	const noise = `{"level":"warn","msg":"failed to publish local member","error":"context deadline exceeded"}` + "\n"
	require.Equal(t, "prober detected unhealthy status: dial tcp: lookup db2: no such host", view.LastConnectionError(refused+noise))
	require.Empty(t, view.LastConnectionError(refused+`{"level":"info","msg":"raft.node: 1 elected leader 2 at term 3"}`+"\n"+noise))
}

func TestLostQuorumHasNoDefaultCause(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		v.Linear = false
		for i := range v.Looks {
			v.Looks[i].Leader = 0
		}
		d := diagnosesByID(v)[health.QuorumLost]
		require.Equal(g.T, "The cause is not known.", d.Cause)
		require.NotContains(g.T, d.Manual, "comes back by itself")

		view.HostOrZero(v, fake.Hosts[0]).Facts.Dials[fake.Hosts[1]+":2380"] = "connection refused"
		d = diagnosesByID(v)[health.QuorumLost]
		require.Contains(g.T, d.Manual, "Restore the connections")
		require.Equal(g.T, []string{fake.Hosts[0] + " cannot connect to " + fake.Hosts[1] + ":2380: connection refused"}, d.Evidence)
	})
}

func TestIdentityIsShownSideBySide(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[2]
		require.Empty(g.T, health.IdentityDifferences(g.Examine(), view.MemberStateOn(g.Examine(), h)))
		g.EditConf(h, `peer-urls: "https://`+h+":2380", `peer-urls: "https://`+h+":2390")
		want := "peer URL of " + h + ": https://" + h + ":2380 in its data and the member list and the inventory; https://" + h + ":2390 in its configuration"
		require.Equal(g.T, []string{want}, diagnosesByID(g.Examine())["peer-url-wrong"].Evidence)
	})
}

func TestRecordedClusterThatAnswersNeedsNoRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		for i, l := range v.Looks {
			clear(view.HostOrZero(v, l.Host).Facts.Dirs)
			if v.Looks[i].Revision = 1; l.Host != fake.Hosts[0] {
				v.Looks[i].ClusterID++
			}
		}
		view.SetSurvey(&v, &view.CopySurvey{})
		require.Contains(g.T, diagnosesByID(v), health.SplitCluster)
		require.NotContains(g.T, diagnosesByID(v), "cluster-changed")
	})
}

func TestHostThatMayBeRebootingIsNotRemoved(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[2]
		g.World.Machines[h].PowerOff()
		time.Sleep(3 * time.Second)
		d := diagnosesByID(g.Examine())["member-host-unreachable"]
		require.Equal(g.T, []string{"etcdrill status"}, d.Remedy)
		require.Contains(g.T, d.Text(), "  only if "+h+" will never come back:\n    run    etcdrill removeMember "+h)
		require.NotContains(g.T, g.Ending(procedure.Restart{Since: time.Now()}), "x removeMember")
	})
}

func TestMemberWithIntactDataIsRemovedOnlyIfItCanReturn(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]]}
		c.exitsWith("something new")
		d := diagnosesByID(c.status())["member-crash-loop"]
		require.Equal(g.T, []string{"etcdrill status"}, d.Remedy)
		require.Len(g.T, d.Choices[0].Commands, 2)

		c.m.Env = []string{"HTTPS_PROXY=http://proxy:3128"}
		d = diagnosesByID(c.status())["member-crash-loop"]
		require.Empty(g.T, d.Choices)
		require.Contains(g.T, d.Manual, "no-proxy")
	})
}

func TestRunInProgressIsNamed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		kill, _ := g.Hold(g.Operator(), procedure.Restart{Since: time.Now()})
		g.StopEtcd(fake.Hosts[2])
		elsewhere, err := diagnose.Examine(g.T.Context(), g.Other().Site)
		require.NoError(g.T, err)
		for _, v := range []view.View{g.Examine(), elsewhere} {
			require.Empty(g.T, dueIDs(v))
			require.Regexp(g.T, `"restart".*member-stopped `+fake.Hosts[2], diagnosesByID(v)["run-in-progress"].Message)
		}

		g.StopEtcd(fake.Hosts[1])
		v := g.Examine()
		require.Contains(g.T, dueIDs(v), health.QuorumLost)
		require.Empty(g.T, fake.Due(v)[0].Remedy)

		kill()
		require.Equal(g.T, []string{"startMember " + fake.Hosts[1] + "," + fake.Hosts[2]}, g.FollowAdvice())
		require.NotContains(g.T, diagnosesByID(g.Examine()), "run-in-progress")
	})
}

func TestLogLevelStopsNothing(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.AddSettings("log-level: warn", fake.Hosts[1])
		require.Empty(g.T, dueIDs(g.Examine()))
		require.Contains(g.T, diagnosesByID(g.Examine())["settings-differ"].Message, "log-level")
		g.Must(procedure.AddMember{Host: fake.Hosts[3]})
		require.NotContains(g.T, g.SettingsOn(fake.Hosts[3]), "log-level")
	})
}

func TestTrendsAreNotes(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Revisions(200_000)
		require.Empty(g.T, diagnosesByID(g.Examine()))
		for _, h := range fake.Hosts[:3] {
			g.EditConf(h, `retention: "24h"`, `retention: "0"`)
		}
		v := g.Examine()
		v.Looks[0].DBUsed, v.Looks[0].DBSize = 200<<20, 500<<20
		metrics := view.ReportedHealth(v.Looks[0])
		metrics.Commit, metrics.RoundTrips = time.Second, map[uint64]time.Duration{v.Looks[1].MemberID: time.Second}
		for _, id := range []string{"auto-compaction-off", "database-fragmented", "slow-disk", "slow-peer-link"} {
			require.Contains(g.T, diagnosesByID(v), id)
		}
		require.Empty(g.T, dueIDs(v))
	})
}
