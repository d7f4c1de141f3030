package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A dataDir is the data directory of an instance of PostgreSQL.
type dataDir struct {
	pgdata.Dir
	location pgdata.Location
}

// readCheckpoints reads what each instance has in its WAL at the last checkpoints of the others. It
// leaves out the checkpoints of instances that write or receive WAL now, so a cluster that runs needs none.
func (s *Site) readCheckpoints(ctx context.Context, v *view.View) {
	if !view.ReadsPostgresData(*v) {
		return
	}
	dirs := make([][]dataDir, len(v.Hosts))
	checkpoints := map[string][]pgdata.Position{} // by system identifier
	for n, h := range v.Hosts {
		for _, i := range view.PatroniInstances(h) {
			data, err := pgdata.Read(h.Facts, i.Location())
			if err != nil || !data.HasData || !h.Reachable() {
				continue
			}
			dirs[n] = append(dirs[n], dataDir{data, i.Location()})
			known := checkpoints[data.SystemID]
			if !reportsEndOfWAL(*v, h, i) && !slices.Contains(known, data.LastCheckpoint()) {
				checkpoints[data.SystemID] = append(known, data.LastCheckpoint())
			}
		}
	}
	hosts := slices.Clone(v.Hosts)
	s.forEachHost(ctx, len(hosts), func(n int) {
		records := map[string]pgdata.Records{}
		for _, d := range dirs[n] {
			records[d.location.DataDir] = s.readRecords(ctx, *v, hosts[n], d, checkpoints[d.SystemID])
		}
		view.SetPostgresRecords(&hosts[n], records)
	}, func(int) {})
	v.Hosts = hosts
}

// readRecords reuses the records of an earlier observation, unless the host was inspected again or the
// positions have changed.
func (s *Site) readRecords(ctx context.Context, v view.View, h view.HostView, d dataDir, at []pgdata.Position) pgdata.Records {
	if known := view.PostgresRecords(h)[d.location.DataDir]; len(at) == 0 || slices.Equal(known.Asked, at) {
		return known
	}
	facts, err := s.QueryHost(ctx, v, h.Name, host.Question{Trials: []host.Trial{pgdata.RecordsTrial(d.location, d.Dir, at)}})
	if err != nil || len(facts.Trials) != 1 {
		return pgdata.Records{}
	}
	return pgdata.ParseRecords(facts.Trials[0], at)
}
