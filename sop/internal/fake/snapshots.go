package fake

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Lose simulates a lost disk on each named host: it kills etcd and deletes the data directory.
func (g *Rig) Lose(names ...string) {
	for _, name := range names {
		m := g.World.Machines[name]
		m.Kill()
		for _, p := range m.Under(config.DefaultDataDir) {
			delete(m.Files, p)
		}
	}
}

// WALPath is the path of a member's WAL file in the fake world.
const WALPath = config.DefaultDataDir + "/member/wal/0000000000000000-0000000000000000.wal"

// Stands returns the cluster and the member ID that the data on a host belongs to.
func (g *Rig) Stands(name string) (*Cluster, uint64) {
	g.T.Helper()
	who, err := view.Identify(g.World.Machines[name].File(WALPath).Content)
	require.NoError(g.T, err)
	return g.World.Clusters[who.Cluster], who.Member
}

// FallBehind makes a stopped member's log end n entries before the last one.
func (g *Rig) FallBehind(name string, n uint64) {
	c, id := g.Stands(name)
	c.Applied[id] -= n
}

// KnowsLess leaves the last n entries in a member's log but marks them as not committed.
func (g *Rig) KnowsLess(name string, n uint64) {
	c, id := g.Stands(name)
	c.Applied[id] -= n
	c.beyond[id] += n
}

func (g *Rig) Survivors(since time.Time) backup.Snapshot {
	_, err := os.Lstat(g.File())
	return backup.Snapshot{File: g.File(), Since: since, Survivors: true, Exists: err == nil}
}

// LostHosts returns the waivers that declare the data on the named hosts permanently lost.
func LostHosts(names ...string) (waive []string) {
	for _, name := range names {
		waive = append(waive, "survivors:"+name)
	}
	return waive
}

// LoseThreeHosts destroys three of five members, waives the survivors safeguard for their hosts,
// and stops the other two members.
func (g *Rig) LoseThreeHosts() {
	g.UpWith()
	g.Etcd().Revision = 9
	g.Lose(Hosts[:3]...)
	g.Waive = LostHosts(Hosts[:3]...)
	g.World.Machines[Hosts[3]].Kill()
	g.World.Machines[Hosts[4]].Kill()
	time.Sleep(2 * time.Second)
}

// File returns the snapshot path in this environment's directory, which differs for each
// clone.
func (g *Rig) File() string { return filepath.Join(g.Dir, "s.db") }

func (g *Rig) Snapshot() backup.Snapshot {
	return backup.Snapshot{File: g.File(), Since: time.Now()}
}

// LoseQuorum saves a snapshot, advances the revision, and kills two of the three members.
func (g *Rig) LoseQuorum() {
	g.T.Helper()
	g.Must(g.Snapshot())
	g.Etcd().Revision = 9
	g.World.Machines[Hosts[0]].Kill()
	g.World.Machines[Hosts[1]].Kill()
	time.Sleep(2 * time.Second)
}

func (g *Rig) Restore(since time.Time) backup.Restore {
	g.T.Helper()
	g.ops++
	var seed [32]byte
	seed[0], seed[1] = byte(g.ops), 98
	token, err := config.NewRestoreToken(time.Now(), rand.NewChaCha8(seed))
	require.NoError(g.T, err)
	p := backup.Restore{File: g.File(), Since: since, Token: token, Stamp: StampNow()}
	if p.Snapshot, err = snapshotfile.ReadSnapshot(p.File); err != nil {
		p.Problem = err.Error()
	}
	return p
}

// Reaching returns a run behind a firewall, which can connect to etcd only on the given hosts.
func (g *Rig) Reaching(names ...string) *Operator {
	op := g.Operator()
	dial := op.Site.Dial
	op.Site.Dial = func(ctx context.Context, endpoint string) (observe.Etcd, error) {
		if !slices.Contains(names, view.HostOfURL(endpoint)) {
			return nil, errors.New("connection timed out")
		}
		return dial(ctx, endpoint)
	}
	return op
}

// RestoreElsewhere sets up a cluster with PostgreSQL clients that has lost quorum. One host is
// permanently lost, and another host replaces it in the inventory.
func (g *Rig) RestoreElsewhere() {
	g.T.Helper()
	g.WithClients(3)
	g.LoseQuorum()
	text := WithPostgres(4, []string{InfraHost}, map[string][]string{"pg-test": PgHosts})
	g.Write(strings.Replace(text, "        "+Hosts[0]+": { etcd_seq: 1 } # host 1\n", "", 1))
	g.World.Machines[Hosts[0]].PowerOff()
}

func ReadBackup(t testing.TB, dir string, content []byte) (view.Saved, error) {
	t.Helper()
	path := filepath.Join(dir, "backup")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return snapshotfile.ReadSnapshot(path)
}
