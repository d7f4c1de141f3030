package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

// What the script of package activity prints.
const (
	rewinding   = "worker rewind 70\nserver none 0\ndata valid 70\n"
	singleUser  = "server single 9\nworker single 9\ndata valid 9\n"
	replaying   = "server starting 9\nchild startup 0\ndata valid 9\n"
	invalidData = "server none 0\ndata invalid 600\n"
	idle        = "idle instance 0\n"
)

// shows keeps the PostgreSQL of a running Patroni down, with some processes, until a person acts.
func (c *remedyCase) shows(m *fake.Machine, processes string) {
	p := m.Patroni
	p.Processes = processes
	p.Down = true
	c.byHand = func() {
		p.Processes = ""
		time.Sleep(time.Minute)
	}
}

func (c *remedyCase) replicaShows(processes string) {
	c.WithClients(3)
	c.shows(c.World.Machines[fake.PgHosts[1]], processes)
}

func (c *remedyCase) flatReport() (text string, needsAction bool) {
	r, _ := c.checkedReport()
	return strings.Join(strings.Fields(r.Text()), " "), r.NeedsAction()
}

const anyInterruption = `systemctl (stop|restart) patroni|patronictl .*(restart|reinit|failover)|pg_ctl stop|startCluster`

func TestAFormerPrimaryIsNotInterrupted(t *testing.T) {
	testenv.Slow(t)
	row := func(name, processes string, needsAction bool, said string) {
		t.Run(name, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
				former := c.failOver(pg)
				former.StartPatroni()
				time.Sleep(time.Minute)
				former.Patroni.OtherRecords = true
				c.shows(former, processes)
				text, isDue := c.flatReport()
				require.Equal(t, needsAction, isDue, text)
				require.Regexp(t, said, text)
				require.NotRegexp(t, anyInterruption+"|SEVERAL", text)
			})
		})
	}
	row("a rewind", rewinding, false, `is rewinding for the last 1m10s \(pg_rewind runs\); wait, .* destroys the whole data directory`)
	row("a rewind that hangs", rewinding+idle, true, `makes no progress \[postgres-stalled`)
	row("a crash recovery", singleUser, true, "in crash recovery for the last 9s.*postgres-diverged.*Wait while .*patronictl .* pause")
	row("the moment before the rewind", "server none 0\ndata valid 2\n", true, "Patroni is about to start or rewind it")
}

func TestTheHolderOfTheLeaderKeyIsNoPrimaryWhileItIsDown(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.shows(c.World.Machines[pg.Leader], replaying)
		text, needsAction := c.flatReport()
		require.True(t, needsAction, text)
		require.Contains(t, text, "NO PRIMARY; "+pg.Leader+" holds the leader key; "+pg.Leader+" is in crash recovery for the last 9s")
		require.Regexp(t, "postgres-not-safe.*Wait while", text)
		require.NotRegexp(t, anyInterruption, text)
	})
}

func TestAStalledPrimaryIsTheFirstFinding(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.shows(c.World.Machines[pg.Leader], "server starting 90\nchild startup 0\n"+idle+"suspended 42 0")
		text, _ := c.flatReport()
		require.Contains(t, text, "Needs action: postgres-stalled; then run status again")
		require.Contains(t, text, "kill -CONT 42")
	})
}

func TestWithoutRootTheProgressIsNotKnown(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.shows(c.World.Machines[pg.Leader], "hidden directory 0")
		c.amendReplies(pg.Leader, `"state":"stopped"`, `"state":"restarting"`)
		text, _ := c.flatReport()
		require.Regexp(t, "is restarting .* needs -sudo.*Wait while .* etcdrill status -sudo", text)
	})
}

func TestAReplicaWithInvalidDataIsCopiedBeforeItIsReplaced(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.shows(c.World.Machines[fake.PgHosts[1]], invalidData)
		text, needsAction := c.flatReport()
		require.True(t, needsAction, text)
		require.Regexp(t, "postgres-failed.* cp -aLT /pg/data /pg/data.invalid && patronictl .* reinit", text)
	})
}
