package diagnose_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// amend changes what some hosts report, until a person has removed the cause.
func (c *remedyCase) amend(change func(name string, q host.Question, f *host.Facts), names ...string) {
	c.withSite(func(s *observe.Observer) {
		reach := s.Hosts
		s.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			if slices.Contains(names, spec.Name) {
				h = amendedHost{h, func(q host.Question, f *host.Facts) { change(spec.Name, q, f) }}
			}
			return h, err
		}
	})
}

// reportService answers the questions about a unit that has failed.
func reportService(q host.Question, f *host.Facts, unit string, state host.ServiceState) {
	if u, asked := f.Units[unit]; asked {
		u.Active, u.Sub, u.PID, u.Exit = "failed", "failed", 0, 1
		f.Units[unit] = u
	}
	if slices.ContainsFunc(q.Services, func(s host.Service) bool { return s.Unit == unit }) {
		f.Services = map[string]host.ServiceState{unit: state}
	}
}

// patroniExits makes the replica's Patroni exit with a line in its journal.
func (c *remedyCase) patroniExits(line string) {
	c.WithClients(3)
	replica := c.World.Machines[fake.PgHosts[1]]
	replica.Patroni.On = false
	state := host.ServiceState{Result: "exit-code", Logs: []host.Log{{Source: host.JournalLog, Text: line}}}
	c.amend(func(_ string, q host.Question, f *host.Facts) { reportService(q, f, config.PatroniUnit, state) }, replica.Name)
	c.byHand = func() { c.newRun, replica.Patroni.On = c.Operator, true }
}

const oldSystemID = "7000000000000000001" // that of the fake instances

// replaceDatabases makes Patroni exit on some hosts, and gives each a database with a system ID, or none for 0.
func (c *remedyCase) replaceDatabases(ids map[string]uint64) {
	const controlFile = "/pg/data/global/pg_control"
	pg := c.WithClients(3)
	setKey := func(name, value string) {
		key := "/pg/pg-test/" + name
		c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
	setKey("initialize", oldSystemID)
	if _, isReplaced := ids[pg.Leader]; !isReplaced {
		setKey("leader", "pg-test-1")
	}
	var names []string
	for name := range ids {
		names, c.World.Machines[name].Patroni.On = append(names, name), false
	}
	c.amend(func(name string, q host.Question, f *host.Facts) {
		reportService(q, f, config.PatroniUnit, host.ServiceState{Result: "exit-code"})
		if slices.Contains(q.Files, controlFile) {
			file := make([]byte, 288)
			binary.LittleEndian.PutUint64(file, ids[name])
			binary.LittleEndian.PutUint32(file[8:], 1700) // its version
			file = binary.LittleEndian.AppendUint32(file, crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli)))
			f.Files[controlFile] = host.File{Exists: ids[name] != 0, Content: file}
		}
	}, names...)
	c.byHand = func() {
		c.newRun = c.Operator
		for _, name := range names {
			c.World.Machines[name].Patroni.On = true
		}
	}
}

func TestFailedPatroniIsQuotedWithItsSource(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		c := &remedyCase{Rig: g}
		c.patroniExits("ValueError: hush is no port\n")
		d := diagnosesByID(c.status())["client-fails"]
		require.Equal(t, fake.PgHosts[1], d.Host)
		require.Equal(t, "Patroni exits with the error that it has logged.", d.Cause)
		require.Contains(t, textfmt.Strings(d.Evidence)[1], "(journalctl -u patroni.service): ValueError: ******** is no port")
	})
}

func TestHealthyClusterIsAskedForNoEvidence(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		c := &remedyCase{Rig: g}
		var asked atomic.Int32
		c.amend(func(_ string, q host.Question, _ *host.Facts) {
			asked.Add(int32(len(q.Services) + len(q.Journals)))
		}, fake.Hosts...)
		require.Empty(t, dueIDs(c.status()))
		require.Zero(t, asked.Load())
		g.World.Machines[fake.Hosts[2]].Kill()
		c.status()
		require.NotZero(t, asked.Load())
	})
}

func TestMemberThatLogsToAFileIsQuoted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h, c := fake.Hosts[2], &remedyCase{Rig: g}
		g.World.Machines[h].Kill()
		g.AddSettings("log-outputs: [/var/log/etcd.log]", h)
		c.amend(func(_ string, q host.Question, f *host.Facts) {
			state := host.ServiceState{Result: "exit-code"}
			if len(q.Services) > 0 && slices.Contains(q.Services[0].Logs, "/var/log/etcd.log") {
				text := `{"level":"fatal","msg":"something new"}`
				state.Logs = []host.Log{{Source: "/var/log/etcd.log", Text: text, Modified: time.Now()}}
			}
			reportService(q, f, config.UnitName, state)
		}, h)
		d := diagnosesByID(c.status())["member-stopped"]
		require.Equal(t, "etcd exits with the error that it has logged.", d.Cause)
		require.Contains(t, textfmt.Strings(d.Evidence), "etcd on "+h+" has logged (/var/log/etcd.log): something new")
	})
}

func TestSilentMembersHaveNotLostTheirQuorum(t *testing.T) {
	for _, isSuspended := range []bool{false, true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			c := &remedyCase{Rig: g}
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Hidden = true
			}
			c.amend(func(name string, q host.Question, f *host.Facts) {
				if isSuspended && slices.Contains(q.Processes, "etcd") {
					f.Processes = map[string][]host.Process{"etcd": {{PID: f.Units[config.UnitName].PID, Stopped: true}}}
				}
				full := host.ServiceState{Limits: []host.Limit{{Resource: host.OpenFiles, Used: 300, Max: 300}}}
				f.Services = map[string]host.ServiceState{config.UnitName: full}
			}, fake.Hosts[:3]...)
			r := report.ReportOf(c.status())
			d := r.Diagnoses[0]
			if isSuspended {
				require.Equal(t, "quorum-lost", d.ID, r.Text())
				require.Contains(t, r.Text(), "SIGSTOP")
				return
			}
			require.Equal(t, "cluster-unreachable", d.ID, r.Text())
			require.Contains(t, d.Cause, "limit of open files")
			require.NotContains(t, strings.ToLower(r.Text()), "no quorum")
			require.Equal(t, []string{"etcdrill status"}, d.Remedy, "a restart is only a choice")
		})
	}
}

func TestRejectionNamesTheFileOfItsStage(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		replica := g.World.Machines[fake.PgHosts[1]]
		replica.Distrust[fake.Hosts[0]+":2379"] = "x509: certificate signed by unknown authority"
		d := diagnosesByID(g.Examine())["client-rejected"]
		require.Contains(t, d.Cause, "the server's certificate")
		require.Contains(t, d.Manual, "/pg/cert/ca.crt (etcd-ca-file in "+config.VIPManagerPath+")")
		require.NotContains(t, d.Text(), "password")
	})
}

func TestKeysAreComparedWithTheInstances(t *testing.T) {
	testenv.Slow(t)
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	const old = 7000000000000000001
	for name, c := range map[string]struct {
		ids                    map[string]uint64
		unreachable            string
		message, manual, loses string
	}{
		"a new database":      {ids: map[string]uint64{primary: 5, replica: 0}, message: "has 5", loses: "the database on " + primary},
		"the old one is left": {ids: map[string]uint64{primary: 5, replica: old}, manual: "still exists", loses: "without its rows"},
		"all data is gone":    {ids: map[string]uint64{primary: 0, replica: 0}, message: "has no database", loses: "a new, empty database"},
		"a leader serves":     {ids: map[string]uint64{replica: 5}, manual: "Do not remove the keys: pg-test-1 leads"},
		"a host is silent":    {ids: map[string]uint64{primary: 5}, unreachable: replica, manual: "could not be read"},
		"the same database":   {ids: map[string]uint64{primary: old, replica: 0}},
		"it may be elsewhere": {ids: map[string]uint64{primary: 0}, unreachable: replica},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				broken := &remedyCase{Rig: g}
				broken.replaceDatabases(c.ids)
				if c.unreachable != "" {
					g.World.Machines[c.unreachable].Reach = false
				}
				d, found := diagnosesByID(broken.status())["patroni-keys-mismatch"]
				require.Equal(t, c.message+c.manual != "", found, d.Text())
				require.Contains(t, d.Message, c.message)
				require.Contains(t, d.Manual, c.manual)
				require.NotContains(t, strings.Join(d.Remedy, "\n"), "patronictl", "it is only a choice")
				require.Equal(t, c.loses != "", strings.Contains(d.Text(), "patronictl"), d.Text())
				if c.loses != "" {
					require.Contains(t, d.Choices[0].Loses, c.loses)
					require.Contains(t, d.Choices[0].Commands[0], "patronictl -c "+config.PatroniPath+" remove pg-test")
				}
			})
		})
	}
}

func TestKeysAreNotRemovedIfInstancesCompete(t *testing.T) {
	first, second := fake.PgHosts[0], fake.PgHosts[1]
	const elect = "pausePatroni pg-test; .*startCluster -waive=postgres-leader:pg-test"
	row := func(name string, ids map[string]uint64, want ...string) {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				broken := &remedyCase{Rig: g}
				broken.replaceDatabases(ids)
				choices := diagnosesByID(broken.status())["patroni-keys-mismatch"].Choices
				require.Len(t, choices, len(want))
				for n, choice := range choices {
					require.Regexp(t, want[n], strings.Join(choice.Commands, "; "))
				}
			})
		})
	}
	row("another Patroni runs", map[string]uint64{first: 5}, elect+",postgres-leader:"+second+" ")
	row("two copies of one database", map[string]uint64{first: 5, second: 5}, elect+" ")
	row("two stopped databases do not", map[string]uint64{first: 5, second: 6}, first+" .*remove", second+" .*remove")
}

func TestKeysAreNotRemovedDuringAPause(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		broken := &remedyCase{Rig: g}
		broken.replaceDatabases(map[string]uint64{fake.PgHosts[0]: 5})
		const key = "/pg/pg-test/config"
		g.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(`{"pause":true}`)}
		g.Settle()
		d := diagnosesByID(broken.status())["patroni-keys-mismatch"]
		require.Contains(t, d.Manual, "Do not remove the keys while the cluster is paused")
		require.NotContains(t, d.Text(), "patronictl", "a resumed replica of the old database could be promoted")
	})
}

func TestKeysOfAClusterThatIsGoneAreNoted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for _, key := range []string{"pg-test/initialize", "gone/initialize", "other/initialize", "other/members/other-1"} {
			g.Etcd().Keys["/pg/"+key] = &mvccpb.KeyValue{Key: []byte("/pg/" + key), Value: []byte(oldSystemID)}
		}
		found := report.ReportOf(g.Examine()).Diagnoses
		require.Len(t, found, 1)
		require.False(t, found[0].NeedsAction())
		require.Contains(t, found[0].Text(), "only if that database is gone:\n")
		require.Contains(t, found[0].Text(), "    run    etcdctl del --prefix /pg/gone/\n")
		require.Contains(t, found[0].Choices[0].Loses, "If it still exists, an empty instance could become its primary")
	})
}

func TestDeclinedStartOfAMemberIsQuoted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h, c := fake.Hosts[2], &remedyCase{Rig: g}
		g.StopEtcd(h)
		c.amend(func(_ string, q host.Question, f *host.Facts) {
			if len(q.Journals) > 0 {
				f.Journals = map[string]string{config.UnitName: "Dependency failed for etcd.service - etcd.\n"}
			}
		}, h)
		d := diagnosesByID(c.status())["member-stopped"]
		require.Contains(t, d.Cause, "A unit that it requires has failed")
		require.Contains(t, strings.Join(textfmt.Strings(d.Evidence), "\n"), "Dependency failed for etcd.service")
	})
}

func TestReplicaWithoutWALIsQuotedFromPostgreSQLsLog(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		c := &remedyCase{Rig: g}
		c.amend(func(_ string, q host.Question, f *host.Facts) {
			for url, reply := range f.HTTP {
				reply.Body = bytes.ReplaceAll(reply.Body, []byte(`"streaming"`), []byte(`""`))
				f.HTTP[url] = reply
			}
			for _, s := range q.Services {
				logs := []host.Log{{Source: host.JournalLog, Text: `HINT: Future log output will appear in directory "/pg/log".`}}
				if slices.Contains(s.Logs, "/pg/log") {
					logs = append(logs, host.Log{Source: "/pg/log/a.log", Text: "FATAL: no such role", Modified: time.Now()})
				}
				f.Services = map[string]host.ServiceState{s.Name: {Logs: logs}}
			}
		}, fake.PgHosts[1])
		d := diagnosesByID(c.status())["client-fails"]
		require.False(t, d.NeedsAction())
		require.Contains(t, d.Text(), "receives no WAL")
		require.Contains(t, d.Message, "(/pg/log/a.log): FATAL: no such role")
	})
}

func TestSilentVIPManagerIsExplainedByItsFile(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		h, c := fake.PgHosts[1], &remedyCase{Rig: g}
		g.PutFile(h, config.VIPManagerPath, g.Content(h, config.VIPManagerPath)+"etcd-password: *hush\n")
		state := host.ServiceState{Result: "exit-code", Logs: []host.Log{{Source: host.JournalLog, Text: "\n"}}}
		c.amend(func(_ string, q host.Question, f *host.Facts) { reportService(q, f, config.VIPManagerUnit, state) }, h)
		v := c.status()
		evidence := strings.Join(textfmt.Strings(diagnosesByID(v)["client-fails"].Evidence), "\n")
		require.Contains(t, evidence, "has logged no error")
		require.Contains(t, evidence, config.VIPManagerPath+" on "+h+": ")
		require.NotContains(t, report.ReportOf(v).Text(), "hush")
	})
}
