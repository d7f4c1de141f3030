package diagnose_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A cellChange changes one source of one row of a healthy site.
type cellChange struct {
	name  string
	apply func(g *fake.Rig, m *fake.Machine)
	host  string
}

func (c cellChange) String() string { return c.name + " on " + c.host }

func memberChanges(name string) []cellChange {
	entry := func(g *fake.Rig) *fake.MemberEntry {
		for _, e := range g.Etcd().Members {
			if view.HostOfURL(e.ClientURL) == name {
				return e
			}
		}
		return &fake.MemberEntry{}
	}
	answer := func(change func(*pb.ResponseHeader)) func(*fake.Rig, *fake.Machine) {
		return func(g *fake.Rig, _ *fake.Machine) {
			g.Etcd().Says = maps.Clone(g.Etcd().Says) // the copies of a world share it
			g.Etcd().Says[entry(g).ID] = func(r *pb.StatusResponse) { change(r.Header) }
		}
	}
	return []cellChange{
		{"not in the inventory", func(g *fake.Rig, _ *fake.Machine) {
			g.Write(regexp.MustCompile(`.*`+name+`: . etcd_seq.*\n`).ReplaceAllString(g.Read(), ""))
		}, name},
		{"no process", func(g *fake.Rig, _ *fake.Machine) { g.StopEtcd(name) }, name},
		{"no data", func(g *fake.Rig, m *fake.Machine) { delete(m.Files, fake.WALPath) }, name},
		{"other data", func(_ *fake.Rig, m *fake.Machine) {
			m.Lay(fake.WALPath, "etcd", "etcd", 0o600, string(fake.WALHead(7, 8)))
		}, name},
		{"no entry", func(g *fake.Rig, _ *fake.Machine) { delete(g.Etcd().Members, entry(g).ID) }, name},
		{"a learner", func(g *fake.Rig, _ *fake.Machine) { entry(g).Learner = true }, name},
		{"another peer URL", func(g *fake.Rig, _ *fake.Machine) { entry(g).PeerURL = "https://" + name + "0:2380" }, name},
		{"no answer", func(_ *fake.Rig, m *fake.Machine) { m.Hidden = true }, name},
		{"another member answers", answer(func(h *pb.ResponseHeader) { h.MemberId = 7 }), name},
		{"another cluster answers", answer(func(h *pb.ResponseHeader) { h.ClusterId = 8 }), name},
	}
}

func instanceChanges(name string) []cellChange {
	return []cellChange{
		{"no Patroni", func(_ *fake.Rig, m *fake.Machine) { m.Patroni.On = false }, name},
		{"no key", func(_ *fake.Rig, m *fake.Machine) { m.Patroni.Elsewhere = true }, name},
		{"no REST API", func(_ *fake.Rig, m *fake.Machine) { m.Patroni.Silent = true }, name},
		{"another namespace", func(_ *fake.Rig, m *fake.Machine) {
			m.Replace(config.PatroniPath, "namespace: /pg/", "namespace: /other/")
		}, name},
		{"another store", func(_ *fake.Rig, m *fake.Machine) { m.Replace(config.PatroniPath, "etcd3:", "consul:") }, name},
		{"another etcd", func(g *fake.Rig, m *fake.Machine) {
			g.PutFile(name, config.PatroniPath, strings.ReplaceAll(m.Text(config.PatroniPath), ":2379", "0:2379"))
		}, name},
	}
}

// isHarmless is the whole list of changed states that need no action: a replica's Patroni that is stopped,
// or that neither names this etcd nor has its key in it.
func isHarmless(c, other cellChange) bool {
	has := func(names ...string) bool {
		return slices.Contains(names, c.name) || (other.host == c.host && slices.Contains(names, other.name))
	}
	return has("no Patroni") || (has("no key", "another namespace") && has("another store", "another etcd"))
}

func TestAnyOneOrTwoChangedCellsAreReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := slices.Concat(memberChanges(fake.Hosts[2]), instanceChanges(fake.PgHosts[1]))
	second := slices.Concat(first, memberChanges(fake.Hosts[1]))
	fake.InFakeTime(t, 3, func(healthy *fake.Rig) {
		healthy.WithClients(3)
		time.Sleep(time.Minute)
		for i, a := range first {
			for _, b := range second[i:] {
				requireReported(healthy.Clone(fake.TempDir(t)), a, b)
			}
		}
	})
}

func requireReported(g *fake.Rig, a, b cellChange) {
	a.apply(g, g.World.Machines[a.host])
	if a.String() != b.String() {
		b.apply(g, g.World.Machines[b.host])
	}
	g.Etcd() // the members notice the change
	g.Settle()
	v := g.Examine()
	due := fake.Due(v)
	require.Equal(g.T, !isHarmless(a, b) || !isHarmless(b, a), len(due) > 0, "%s and %s", a, b)

	isRemoved := a.host == b.host && a.name == "not in the inventory" && b.name == "no entry" // it has no row
	if len(due) > 0 && !isRemoved {
		require.Regexp(g.T, a.host+"|"+b.host, report.DiagnosisOf(due[0], v, advice.Caller{}).Text(), "%s and %s", a, b)
	}
}

func TestEveryPatroniWaitsForEtcd(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		c := &remedyCase{Rig: g}
		for _, h := range fake.PgHosts {
			p := g.World.Machines[h].Patroni
			p.Silent, p.Elsewhere, p.Since = true, true, time.Now()
		}
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			logs := []host.Log{{Source: host.JournalLog, Text: "INFO: waiting on etcd\n"}}
			f.Services = map[string]host.ServiceState{config.PatroniUnit: {Logs: logs}}
		}, fake.PgHosts...)
		require.NotContains(t, dueIDs(c.status()), "patroni-start-fails", "they are starting")
		time.Sleep(time.Minute)
		d := diagnosesByID(c.status())["patroni-start-fails"]
		require.Contains(t, strings.Join(textfmt.Strings(d.Evidence), "\n"), "INFO: waiting on etcd")
	})
}

func TestHostWithAnUnknownKeyIsNotGivenUp(t *testing.T) {
	for _, refusing := range [][]string{fake.Hosts[2:3], fake.Hosts[1:3]} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.StopEtcd(refusing...)
			c := &remedyCase{Rig: g}
			c.withSite(func(s *observe.Observer) {
				reach := s.Hosts
				s.Hosts = func(spec inventory.Host) (host.Host, error) {
					if slices.Contains(refusing, spec.Name) {
						return nil, fmt.Errorf("%w: Host key verification failed", host.ErrUnreachable)
					}
					return reach(spec)
				}
			})
			text := report.ReportOf(c.status()).Text()
			require.Contains(t, text, "known_hosts")
			require.NotRegexp(t, "majority-lost|removeMember|etcdrill restore|nor its host", text)
		})
	}
}

func TestFailedStartIsQuotedAndNotAdvisedAgain(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.World.Starts = func(m *fake.Machine) bool { return m.Name != add.Host }
		c := &remedyCase{Rig: g}
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			f.Journals = map[string]string{config.UnitName: "panic: something new"}
			delete(f.Globs, view.BackendPath(config.DefaultDataDir)) // it exits before it writes data
			if dir, isAsked := f.Dirs[config.DefaultDataDir]; isAsked {
				dir.WAL, dir.WALHead, dir.Entries = false, nil, nil
				f.Dirs[config.DefaultDataDir] = dir
			}
		}, add.Host)
		_, err := c.newRun().Do(add)
		require.ErrorContains(t, err, "etcd has logged: panic: something new")

		g.Write(fake.InventoryText(4, "", ""))
		v := c.status()
		v.Admin.FailedRun = journal.History{{
			{Procedure: add.String(), State: journal.Failed, Detail: err.Error()},
		}}.LastFailure()
		d := diagnosesByID(v)["member-unstarted"]
		require.NotContains(t, strings.Join(d.Remedy, " "), "addMember", d.Text())
		require.NotEmpty(t, d.Choices, d.Text())
		require.Contains(t, d.Choices[0].OnlyIf, "removed the cause")
	})
}

func TestEnvironmentWithOnlyDeadEndpointsIsNamed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[2]
		g.PutFile(h, config.EnvPath, strings.ReplaceAll(g.FileOn(h, config.EnvPath), ":2379", "0:2379"))
		require.Contains(t, diagnosesByID(g.Examine())["endpoints-without-member"].Message, config.EnvPath+" on "+h)
	})
}

func TestWarningOfAPatroniThatCannotLeadIsQuoted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3).Leader = ""
		c := &remedyCase{Rig: g}
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			text := "WARNING: Watchdog device is not usable\nFATAL:  role \"report\" does not exist\n"
			f.Services = map[string]host.ServiceState{config.PatroniUnit: {Logs: []host.Log{{Source: host.JournalLog, Text: text}}}}
		}, fake.PgHosts[0])
		text := report.ReportOf(c.status()).Text()
		require.Contains(t, text, "Watchdog")
		require.NotContains(t, text, "report")
	})
}

func TestRowThatNoRuleExplainsIsAFinding(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.Empty(t, diagnose.UnexplainedMembers(g.Examine(), nil))
		g.StopEtcd(fake.Hosts[1])
		g.Settle()
		v := g.Examine()
		found := diagnose.UnexplainedMembers(v, nil)
		require.Len(t, found, 1)
		require.Contains(t, found[0].Evidence[0].Details, "etcd on "+fake.Hosts[1]+": process: etcd.service is inactive")
		require.NotContains(t, dueIDs(v), "member-inconsistent", "another rule explains it")
	})
}

// Each of these functions goes by one label: a URL or an ID. A row joins all the evidence.
func TestRulesDoNotMatchMembersThemselves(t *testing.T) {
	matching := regexp.MustCompile(`\bv\.(At|ByID|HostOf|LookAt|LookOf|Alive)\(|view\.(ReportOn|MemberBy\w+|MemberResidingOn)\(`)
	files, err := filepath.Glob("rules_*.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		if !strings.HasSuffix(file, "_test.go") {
			assert.Empty(t, matching.FindAllString(string(source), -1), "%s: read the row of package census", file)
		}
	}
}

func TestEmptyClustersAreNotRebuiltBesideAnUnreadHost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.TracksData = true
		g.UpWith()
		g.StopEtcd(fake.Hosts[:3]...)
		require.NoError(t, os.RemoveAll(g.Operator().Site.State))
		for _, name := range fake.Hosts[:3] {
			g.OnHost(name, host.Delete{Path: config.DefaultDataDir})
			g.World.Machines[name].StartsWithDefaults = true
			g.OnHost(name, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
		}
		g.Settle()
		require.Contains(t, report.ReportOf(g.Examine()).Text(), "createCluster")

		g.World.Machines[fake.Hosts[2]].PowerOff()
		text := report.ReportOf(g.Examine()).Text()
		require.Contains(t, text, "same IDs")
		require.NotContains(t, text, "createCluster")
	})
}

func TestParsersErrorIsMasked(t *testing.T) {
	for _, line := range []string{"discovery-password: *hunter2", "discovery-password: !!int hunter2"} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			h, file := fake.Hosts[2], config.Pigsty().Conf
			g.PutFile(h, file, g.FileOn(h, file)+line+"\n")
			text := report.ReportOf(g.Examine()).Text()
			require.Contains(t, text, "YAML")
			require.NotContains(t, text, "hunter2")
		})
	}
}
