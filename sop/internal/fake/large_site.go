package fake

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A largeWorld keeps the cost of a call from growing with the number of hosts, so that a benchmark
// measures etcdrill. A call advances only etcd and its own host. The Patronis follow once a second.
type largeWorld struct {
	clusters map[string]*Postgres // by name
	ticked   time.Time
	onTick   func()
}

func (l *largeWorld) tickPatronis(w *world) {
	now := time.Now()
	if now.Sub(l.ticked) < time.Second {
		return
	}
	l.ticked = now
	for _, c := range w.Clusters {
		c.tickLeases(now)
	}
	for _, pg := range l.clusters {
		for _, m := range pg.Machines {
			if m.On && now.Sub(m.Patroni.Phase) >= LoopWait {
				m.tickClients(now)
			}
		}
	}
	if l.onTick != nil {
		l.onTick()
	}
}

// keysOf returns the keys of one PostgreSQL cluster, without a search.
func (c *Cluster) keysOf(pg *Postgres) map[string]*mvccpb.KeyValue {
	keys := c.memberKeys(pg.Machines)
	for _, name := range []string{"config", "failover", "failsafe", "history", "initialize", "leader", "status", "sync"} {
		if kv := c.Keys[pg.key(name)]; kv != nil {
			keys[pg.key(name)] = kv
		}
	}
	return keys
}

// A LargeSite has three members, and many PostgreSQL clusters of three hosts each.
type LargeSite struct {
	*Rig
	Clusters []*Postgres
	// Listed has the hosts of the PostgreSQL clusters in the inventory.
	Listed map[string][]string
}

// WithManyClusters creates etcd and n PostgreSQL clusters. The first host of each has the primary.
func (g *Rig) WithManyClusters(n int) *LargeSite {
	g.T.Helper()
	g.UpWith()
	s := &LargeSite{Rig: g, Listed: map[string][]string{}}
	g.World.large = &largeWorld{clusters: map[string]*Postgres{}}
	for i := range n {
		name := fmt.Sprintf("pg-%03d", i)
		address := func(last int) string { return fmt.Sprintf("10.%d.%d.%d", 20+i/250, i%250, last) }
		s.Listed[name] = []string{address(1), address(2), address(3)}
		pg := g.Postgres(name, address(9), s.Listed[name]...)
		pg.systemID += uint64(i)
		pg.Races = true
		for j, m := range pg.Machines { // their loops are not in step
			m.Patroni.Phase = time.Now().Add(-time.Duration((3*i+5*j+4)%10) * time.Second)
			m.Patroni.Upstream = pg.Leader
		}
		s.Put(pg.key("initialize"), fmt.Sprint(pg.systemID))
		s.Put(pg.key("config"), pg.Machines[0].Patroni.Config)
		s.Put(pg.key("status"), fmt.Sprintf(`{"optime":%d}`, walEnd))
		s.Put(pg.key("leader"), name+"-1")
		pg.Machines[0].Lead(g.Etcd())
		s.Clusters = append(s.Clusters, pg)
		g.World.large.clusters[name] = pg
	}
	g.Write(WithPostgres(3, nil, s.Listed))
	s.Pass(time.Minute)
	return s
}

// Put writes a key.
func (s *LargeSite) Put(key, value string) {
	s.T.Helper()
	require.NoError(s.T, s.Etcd().Put(&pb.PutRequest{Key: []byte(key), Value: []byte(value)}))
}

// Pass lets time go by.
func (s *LargeSite) Pass(d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		s.World.Mu.Lock()
		s.World.Tick()
		s.World.Mu.Unlock()
	}
}

// EachSecond sets a function that is called under the world's lock, after the Patronis have advanced.
func (s *LargeSite) EachSecond(f func()) { s.World.large.onTick = f }

// CutPowerOfDatabases stops every primary that runs, and its replicas, which lack its last rows.
func (s *LargeSite) CutPowerOfDatabases() {
	for _, pg := range s.Clusters {
		if pg.Leader == "" {
			continue
		}
		for _, m := range pg.Machines {
			if m.Name != pg.Leader {
				m.Patroni.Lacks = 16
			}
		}
		s.CutPower(pg)
	}
	s.Pass(time.Minute)
}
