package diagnose_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// failOver stops the primary's Patroni, and promotes the replica. It returns the former primary.
func (c *remedyCase) failOver(pg *fake.Postgres) *fake.Machine {
	former := c.World.Machines[pg.Leader]
	former.StopPatroni()
	former.Patroni.Behind = 1
	pg.Leader = fake.PgHosts[1]
	pg.Timeline++
	time.Sleep(time.Minute)
	return former
}

// inspectionSays replaces a word in what the script says about a data directory.
func (c *remedyCase) inspectionSays(m *fake.Machine, old, word string) {
	c.amend(func(_ string, _ host.Question, f *host.Facts) {
		for i := range f.Trials {
			f.Trials[i].Said = strings.Replace(f.Trials[i].Said, old, word, 1)
		}
	}, m.Name)
}

func (c *remedyCase) startByHand(m *fake.Machine) {
	c.inspectionSays(m, "server none 0", "server ready 60\nchild walwriter 0")
}

// rejoins stands for the commands that save an instance, and start its Patroni.
func (c *remedyCase) rejoins(m *fake.Machine) {
	c.byHand = func() {
		c.newRun = c.Operator
		m.Patroni.Behind, m.Patroni.Lacks = 0, 0
		m.StartPatroni()
		time.Sleep(time.Minute)
	}
}

func TestPostgresIsReadWherePatroniIsSilent(t *testing.T) {
	testenv.Slow(t)
	const copies = `mkdir -m 700 /pg/data.timeline-1 && cp -aLT /pg/data /pg/data.timeline-1`
	const starts = " && systemctl start patroni.service"
	row := func(name string, needsAction bool, said string, change func(c *remedyCase, former *fake.Machine)) {
		t.Run(name, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
				change(c, c.failOver(pg))
				r, _ := c.checkedReport()
				text := strings.Join(strings.Fields(r.Text()), " ")
				require.Equal(t, needsAction, r.NeedsAction(), text)
				require.Regexp(t, said, text)
				require.NotRegexp(t, `[^&] systemctl (re)?start patroni|'systemctl (re)?start patroni`, text, "a start without a copy")
				if needsAction {
					require.NotContains(t, text, "start the unit")
				}
			})
		})
	}
	row("it was stopped cleanly", false, `start the unit \[client-stopped\]`, func(*remedyCase, *fake.Machine) {})
	row("it was started by hand", true, "SEVERAL PRIMARIES.*postgres-second-primary.*pg_ctl stop -D /pg/data && "+copies+starts,
		(*remedyCase).startByHand)
	row("it has WAL after the fork", true, "postgres-diverged.*'"+copies+starts,
		func(_ *remedyCase, former *fake.Machine) { former.Patroni.Lacks = -16 })
	row("it has other WAL before the fork", true, "postgres-diverged",
		func(_ *remedyCase, former *fake.Machine) { former.Patroni.OtherRecords = true })
	row("so, and is retired", false, "copy /pg/data before you start", func(_ *remedyCase, former *fake.Machine) {
		former.Patroni.OtherRecords = true
		former.Patroni.Disabled = true
	})
	row("so, and its unit has failed", true, "postgres-diverged.*client-fails.*"+copies+" && systemctl restart patroni",
		func(c *remedyCase, former *fake.Machine) {
			former.Patroni.OtherRecords = true
			c.amend(func(_ string, q host.Question, f *host.Facts) {
				reportService(q, f, config.PatroniUnit, host.ServiceState{Result: "exit-code"})
			}, former.Name)
		})
	row("its WAL cannot be read", true, "could not be compared.*postgres-not-checked.*"+copies+starts, func(c *remedyCase, former *fake.Machine) {
		c.inspectionSays(former, "wal ", "pg_waldump was not found ")
	})
	withoutRoot := func(processes string) func(*remedyCase, *fake.Machine) {
		return func(c *remedyCase, former *fake.Machine) { c.hidePatroniFile(former, processes) }
	}
	row("without root, it runs as a primary", true, "second primary, beside the one on .*postgres-second-primary.*status -sudo",
		withoutRoot("server ready 0\nchild walwriter 0"))
	row("without root, it is stopped", true, `has rows that the primary on \S+ lacks was not checked \(that needs root\) \[postgres-not-checked\].*status -sudo`,
		withoutRoot("server none 0"))
	row("without root, it streams", false, "runs as a replica without its Patroni",
		withoutRoot("server ready 0\nchild startup 0\nstandby process 0"))
	row("without root, its processes are hidden too", true, `was not seen \(that needs root\) \[postgres-not-checked\]`, withoutRoot(""))
}

// hidePatroniFile shows a host as to a user who can see only some processes.
func (c *remedyCase) hidePatroniFile(m *fake.Machine, processes string) {
	m.Patroni.Processes = processes + "\nhidden directory 0"
	c.amend(func(_ string, _ host.Question, f *host.Facts) {
		if _, asked := f.Files[config.PatroniPath]; asked {
			f.Files[config.PatroniPath] = host.File{Exists: true, Problem: "Permission denied"}
		}
	}, m.Name)
}

func TestPatroniWithoutEtcdIsStoppedForTheCopy(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		former := c.failOver(pg)
		former.Patroni.On, former.Patroni.OtherRecords = true, true
		c.loseEtcd(former.Name)
		require.Regexp(t, "systemctl stop patroni.service && mkdir .* && systemctl restart patroni.service",
			c.diagnosis("postgres-diverged", former.Name).Remedy[0])
	})
}

func TestReplicaThatDoesNotStreamIsCompared(t *testing.T) {
	for _, hasDiverged := range []bool{true, false} {
		inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
			former := c.failOver(pg)
			former.StartPatroni()
			time.Sleep(time.Minute)
			former.Patroni.OtherRecords = hasDiverged
			c.amendReplies(former.Name, `"replication_state":"streaming"`, `"replication_state":""`)
			r, _ := c.checkedReport()
			require.Equal(t, hasDiverged, strings.Contains(r.Text(), "postgres-diverged"), r.Text())
		})
	}
}

func TestStoppedPrimaryUnderAPauseIsCompared(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		former := c.failOver(pg)
		c.Etcd().Keys["/pg/pg-test/config"] = &mvccpb.KeyValue{Key: []byte("/pg/pg-test/config"), Value: []byte(`{"pause":true}`)}
		former.StartPatroni()
		time.Sleep(time.Minute)
		former.Patroni.OtherRecords = true
		c.amendReplies(former.Name, `"role":"replica"`, `"role":"primary"`)
		require.Contains(t, c.diagnosis("postgres-diverged", former.Name).Remedy[0], "cp -aLT /pg/data")
	})
}

// amendReplies replaces a text in what the Patroni on a host answers.
func (c *remedyCase) amendReplies(name, old, text string) {
	c.amend(func(_ string, _ host.Question, f *host.Facts) {
		for url, reply := range f.HTTP {
			reply.Body = []byte(strings.Replace(string(reply.Body), old, text, 1))
			f.HTTP[url] = reply
		}
	}, name)
}

// streamsTwice gives the primary two connections with one name.
func (c *remedyCase) streamsTwice(pg *fake.Postgres, first, second string) {
	const sender = `{"application_name":"pg-test-2","state":"streaming","client_addr":%q,"sync_state":%q}`
	senders := fmt.Sprintf(sender, "10.10.10.99", first) + "," + fmt.Sprintf(sender, fake.PgHosts[1], second)
	c.amendReplies(pg.Leader, `"role":"primary"`, `"role":"primary","replication":[`+senders+`]`)
	c.byHand = func() { c.newRun = c.Operator }
}

func TestAsynchronousStandbysMayShareAName(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.streamsTwice(pg, "async", "async")
		r, _ := c.checkedReport()
		require.False(t, r.NeedsAction(), r.Text())
	})
}

func TestPostgresWithoutItsPatroni(t *testing.T) {
	for name, needsAction := range map[string]bool{fake.PgHosts[0]: true, fake.PgHosts[1]: false} {
		inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
			c.World.Machines[name].Patroni.On = false
			require.Equal(t, needsAction, c.diagnosis("postgres-without-patroni", name).NeedsAction(), name)
		})
	}
}

// failRequests makes the third member fail some kinds of request.
func (c *remedyCase) failRequests(err error, kinds ...string) {
	c.World.Hazards = func(at, what string) fake.Fault {
		if strings.Contains(at, fake.Hosts[2]) && slices.Contains(kinds, what) {
			return fake.Fault{Err: err}
		}
		return fake.Fault{}
	}
	c.byHand = func() { c.World.Hazards = nil }
}

func TestStatusTriesARead(t *testing.T) {
	for id, err := range map[string]error{
		"member-cannot-read":  errors.New("etcdserver: request timed out"),
		"credentials-missing": rpctypes.ErrUserEmpty,
	} {
		inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
			c.failRequests(err, "get")
			r, _ := c.checkedReport()
			require.Contains(t, r.Text(), "Needs action: "+id)
		})
	}
}

func TestReplicaOnAnEarlierTimelineFailsTheCheckWithoutRoot(t *testing.T) {
	for timelinesBehind, fails := range []bool{false, true} {
		inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
			former := c.failOver(pg)
			former.StartPatroni()
			time.Sleep(time.Minute)
			former.Patroni.Behind = timelinesBehind
			c.amend(func(_ string, _ host.Question, f *host.Facts) {
				for url, reply := range f.HTTP {
					reply.Body = bytes.Replace(reply.Body, []byte(`"replication_state":"streaming"`), []byte(`"replication_state":""`), 1)
					f.HTTP[url] = reply
				}
				if _, asked := f.Files["/pg/data/"+pgdata.ControlFile]; asked {
					f.Files["/pg/data/"+pgdata.ControlFile] = host.File{Exists: true, Problem: "Permission denied"}
				}
			}, former.Name)
			r, _ := c.checkedReport()
			require.Equal(t, fails, strings.Contains(r.Text(), "postgres-not-checked"), r.Text())
		})
	}
}
