package diagnose_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func diagnosesByID(v view.View) map[string]report.Diagnosis {
	all := map[string]report.Diagnosis{}
	for _, d := range report.Diagnose(v, advice.Caller{}) {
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
	require.Equal(t, "prober detected unhealthy status: dial tcp: lookup db2: no such host", decisiveLine(refused+noise))
	require.Empty(t, decisiveLine(refused+`{"level":"info","msg":"raft.node: 1 elected leader 2 at term 3"}`+"\n"+noise))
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
		require.Empty(g.T, textfmt.Strings(d.Evidence))

		for problem, cause := range map[string]string{
			"connection refused":        "The cause is not known: a connection to a peer port is refused.",
			"connection timed out":      "The cause is not known: a connection to a peer port times out.",
			"connect: No route to host": "The cause is not known: a firewall rejects connections to a peer port, or its address has no route.",
			"Name or service not known": "A host name cannot be resolved.",
		} {
			v.HostOrZero(fake.Hosts[0]).Facts.Dials[fake.Hosts[1]+":2380"] = problem
			d = diagnosesByID(v)[health.QuorumLost]
			require.Equal(g.T, cause, d.Cause)
			require.Equal(g.T, []string{fake.Hosts[0] + " cannot connect to " + fake.Hosts[1] + ":2380: " + problem}, textfmt.Strings(d.Evidence))
		}

		dials := v.HostOrZero(fake.Hosts[0]).Facts.Dials
		dials[fake.Hosts[1]+":2380"], dials[fake.Hosts[2]+":2380"] = "timed out", "no route to host"
		require.Contains(g.T, diagnosesByID(v)[health.QuorumLost].Cause, "a firewall rejects")
	})
}

func TestIdentityIsShownSideBySide(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[2]
		require.Empty(g.T, health.Differences(g.Examine(), view.MemberStateOn(g.Examine(), h)))
		g.EditConf(h, `advertise-peer-urls: "https://`+h+":2380", `advertise-peer-urls: "https://`+h+":2390")
		want := "peer URL of " + h + ": https://" + h + ":2380 in its data and the member list and the inventory; " +
			"https://" + h + ":2390 in initial-advertise-peer-urls of " + config.ConfPath
		require.Contains(g.T, diagnosesByID(g.Examine())["peer-url-wrong"].Message, want)
		require.Equal(g.T, []string{"repairMember " + h}, g.FollowAdvice())

		time.Sleep(time.Minute)
		g.ReplaceInConf(h, "listen-client-urls", "# listen-client-urls")
		require.Contains(g.T, diagnosesByID(g.Examine())["client-url-wrong"].Message, "http://localhost:2379 in listen-client-urls")
		require.Equal(g.T, []string{"repairMember " + h}, g.FollowAdvice())
	})
}

func TestCommandsFollowAManualStepOnlyIfTheyContinueIt(t *testing.T) {
	start, mount := advice.Do(advice.Run(advice.TargetStartMember, "db1")), advice.Say("Mount it.")
	for want, steps := range map[string]advice.Steps{
		"  first  Mount it.\n  only if you cannot do that:\n    run    etcdrill startMember db1\n": {mount, start},
		"  first  Mount it.\n  run    etcdrill startMember db1\n":                                  {mount, start.Afterwards()},
		"  first  Mount it.\n  run    etcdrill status\n":                                           {mount, advice.Do(advice.Status())},
		"  only if it is up:\n    run    etcdrill startMember db1\n":                               {start.OnlyIf("it is up")},
	} {
		f := advice.Finding{Message: "etcd is down", Advice: steps}
		_, got, _ := strings.Cut(report.DiagnosisOf(diagnose.Diagnosed{Finding: f}, view.View{}, advice.Caller{}).Text(), "\n")
		require.Equal(t, want, got)
	}
}

func TestMembersThatExitAreNotJustStartedAgain(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]]}
		g.World.Machines[fake.Hosts[1]].Kill()
		c.exitsWith("open " + view.BackendPath(config.DefaultDataDir) + ": permission denied")
		due := fake.Due(c.status())
		require.Equal(g.T, health.QuorumLost, due[0].Rule.ID)
		require.Empty(g.T, due[0].Commands())
		require.Contains(g.T, strings.Join(textfmt.Strings(due[0].Evidence), "\n"), "permission denied")
		require.Contains(g.T, due[1].Commands()[0].Shell, "chown")
		require.Regexp(g.T, `(?s)also +no quorum.*Do not restore.*run .*chown`, c.requireOneItem(20))
	})
}

// systemd has given the member up, so its last error may be old.
func TestLoggedCauseIsCheckedAgainstTheHost(t *testing.T) {
	for message, c := range map[string]struct {
		cause, remove func(m *fake.Machine)
		id            string
	}{
		"listen tcp 0.0.0.0:2379: bind: address already in use": {
			cause:  func(m *fake.Machine) { m.Listeners[2379] = "nginx" },
			remove: func(m *fake.Machine) { delete(m.Listeners, 2379) },
			id:     "member-port-taken",
		},
		"write /data/etcd/member/wal/0.tmp: no space left on device": {
			cause:  func(m *fake.Machine) { m.Free = 1 << 20 },
			remove: func(m *fake.Machine) { m.Free = 10 << 30 },
			id:     "member-disk-full",
		},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			broken := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]]}
			broken.exitsWith(message)
			c.cause(broken.m)
			require.Equal(g.T, []string{c.id}, dueIDs(broken.status()))
			c.remove(broken.m)
			require.Equal(g.T, []string{"member-stopped"}, dueIDs(broken.status()))
		})
	}
}

func TestStrayProcessIsStoppedByItsID(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]]}
		c.exitsWith("listen tcp 0.0.0.0:2379: bind: address already in use")
		c.m.Listeners[2379] = "etcd"
		remedyWith := func(p host.Process) []advice.Command {
			v := c.status()
			i := slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == c.m.Name })
			v.Hosts[i].Facts.Processes = map[string][]host.Process{"etcd": {p}}
			return fake.Due(v)[0].Commands()
		}
		require.Equal(g.T, "kill 77", remedyWith(host.Process{PID: 77, Args: []string{"etcd"}})[0].Shell)
		require.Len(g.T, remedyWith(host.Process{PID: 77, Args: []string{"etcd"}, Unit: "other.service"}), 1)
		require.Len(g.T, remedyWith(host.Process{PID: 77, Args: []string{"etcd", "--listen-client-urls=http://a:1", "--listen-peer-urls=http://a:2"}}), 1)
		require.Len(g.T, remedyWith(host.Process{PID: 77, Args: []string{"etcd", "grpc-proxy", "start"}}), 1)
		c.exitsWith("listen tcp 10.10.10.13:2379: bind: address already in use")
		require.Len(g.T, remedyWith(host.Process{PID: 77, Args: []string{"etcd", "--listen-client-urls=http://10.9.9.9:2379"}}), 1)
	})
}

func TestClockAndQuotaStopOnlyWhatDependsOnThem(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Skew = time.Minute
		require.Contains(g.T, diagnosesByID(g.Examine()), "clock-skew")
		require.Empty(g.T, dueIDs(g.Examine()))
		g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, "clocks")
		g.Waste(7<<30, fake.Hosts[1])
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "quota-headroom")
		g.Must(maintenance.Restart{Since: time.Now()})
	})
}

func TestRatesAreAveragesSinceTheStart(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		for _, c := range []struct {
			uptime  time.Duration
			metrics etcdclient.Health
			want    string
		}{
			{time.Hour, etcdclient.Health{LeaderChanges: 17}, "leader-changes"},
			{time.Hour, etcdclient.Health{LeaderChanges: 16}, ""},
			{time.Minute, etcdclient.Health{LeaderChanges: 4, Requests: 100, FailedRequests: 100}, ""},
			{time.Minute, etcdclient.Health{LeaderChanges: 5}, "leader-changes"},
			{time.Hour, etcdclient.Health{Requests: 9_000, FailedRequests: 100}, "requests-failing"},
			{time.Hour, etcdclient.Health{Requests: 11_000, FailedRequests: 100}, ""},
			{time.Hour, etcdclient.Health{FailedProposals: 18_001}, "requests-failing"},
			{time.Minute, etcdclient.Health{OpenFiles: 900, MaxFiles: 1024}, "open-files-high"},
			{time.Minute, etcdclient.Health{OpenFiles: 800, MaxFiles: 1024}, ""},
		} {
			reported := v.Looks[0].ReportedHealth
			c.metrics.Started, c.metrics.Peers = v.Taken.Add(-c.uptime), reported.Peers
			*reported = c.metrics
			require.Equal(g.T, c.want, strings.Join(slices.Collect(maps.Keys(diagnosesByID(v))), " "), "%+v", c)
			require.Empty(g.T, dueIDs(v))
		}
	})
}

func TestRecordedClusterThatAnswersNeedsNoRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		for i, l := range v.Looks {
			clear(v.HostOrZero(l.Host).Facts.Dirs)
			if v.Looks[i].Revision = 1; l.Host != fake.Hosts[0] {
				v.Looks[i].ClusterID++
			}
		}
		v.Survey = &view.CopySurvey{}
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
		require.NotContains(g.T, g.Ending(maintenance.Restart{Since: time.Now()}), "x removeMember")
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
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		kill, _ := g.Hold(g.Operator(), maintenance.Restart{Since: time.Now()})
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
		require.Empty(g.T, fake.Due(v)[0].Commands())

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
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.NotContains(g.T, g.SettingsOn(fake.Hosts[3]), "log-level")
	})
}

func TestStateNewIsNoFinding(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.EditConf(fake.Hosts[1], `"existing"`, `"new"`)
		require.Empty(g.T, diagnosesByID(g.Examine()))
		require.Empty(g.T, report.ReportOf(g.Examine()).Findings)
		g.EditConf(fake.Hosts[1], fake.Hosts[2]+":2380", "10.9.9.9:2380")
		require.Contains(g.T, diagnosesByID(g.Examine()), "endpoints-outdated")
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
		metrics := v.Looks[0].ReportedHealth
		metrics.Commit, metrics.RoundTrips = time.Second, map[uint64]time.Duration{v.Looks[1].MemberID: time.Second}
		for _, id := range []string{"auto-compaction-off", "database-fragmented", "slow-disk", "slow-peer-link"} {
			require.Contains(g.T, diagnosesByID(v), id)
		}
		require.Empty(g.T, dueIDs(v))
	})
}

func TestStoppedVIPManagerOnAReplicaNeedsAction(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		require.Empty(g.T, fake.Due(g.Examine()))
		replica := g.World.Machines[fake.PgHosts[1]]
		replica.VIP.On = false
		due := fake.Due(g.Examine())
		require.Len(g.T, due, 1)
		require.Contains(g.T, due[0].Message, "vip-manager on "+replica.Name+" is stopped")
	})
}

func decisiveLine(journal string) string { return servicelog.Decisive(journal, time.Time{}).String() }
