package observe

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A dataDir is the data directory of an instance of PostgreSQL.
type dataDir struct {
	pgdata.Dir
	location pgdata.Location
}

// readChecksums reads what each instance has in its WAL at the tails of all instances of its database.
// The tails were read before, so a leader that goes on writing has at least what its followers had.
func (s *Observer) readChecksums(ctx context.Context, v *view.View) {
	dirs := make([][]dataDir, len(v.Hosts))
	tails := map[string][]pgdata.TailEnds{} // by system identifier
	forks := map[timeline][]pgdata.TailEnds{}
	for n, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			data, err := pgdata.Read(h.Facts, i.Location())
			if err == nil && data.HasData && h.Reachable() {
				dirs[n] = append(dirs[n], dataDir{data, i.Location()})
				tails[data.SystemID] = append(tails[data.SystemID], tailsOf(*v, h, i)...)
				addForks(forks, data)
			}
		}
	}
	for _, d := range slices.Concat(dirs...) {
		own := timeline{d.SystemID, d.Timeline}
		tails[d.SystemID] = append(tails[d.SystemID], forks[own]...)
		delete(forks, own)
	}
	for _, seen := range divergedInstances(*v) {
		tails[seen.SystemID] = append(tails[seen.SystemID], seen.Tail.Ends())
	}
	positions := map[string][]pgdata.LSN{}
	for systemID, ends := range tails {
		positions[systemID] = pgdata.Positions(ends)
	}
	hosts := slices.Clone(v.Hosts)
	s.ForEachHost(ctx, len(hosts), func(n int) {
		hosts[n].PostgresChecksums = s.checksumsOn(ctx, *v, hosts[n], dirs[n], positions)
	}, func(int) {})
	v.Hosts = hosts
}

// tailsOf returns every tail that a recovery may take for the end of an instance's WAL.
func tailsOf(v view.View, h view.HostView, i clients.PatroniInstance) []pgdata.TailEnds {
	inspected := pgdata.ParseInspection(h.PostgresInspections[i.DataDir]).Tails()
	member, _ := view.InstanceStatus(v, h, i) // it is zero without an answer
	reported := cmp.Or(member.Replayed, pgdata.LSN(member.Written))
	return append(inspected, pgdata.TailEnds{Last: reported})
}

// A timeline is one of a database.
type timeline struct {
	systemID string
	number   int
}

// addForks notes where the history of an instance has left each timeline. If a failover has abandoned the
// rest of another instance's WAL, that instance is compared there.
func addForks(forks map[timeline][]pgdata.TailEnds, data pgdata.Dir) {
	for _, history := range data.Histories {
		for _, fork := range history {
			left := timeline{data.SystemID, fork.From}
			forks[left] = append(forks[left], pgdata.TailEnds{Last: fork.At})
		}
	}
}

// divergedInstances returns those in the records of the scopes on the hosts of a View.
func divergedInstances(v view.View) (all []view.DivergedInstance) {
	prefixes := instancePrefixes(v)
	paused, _ := v.PausedScopes()
	for _, scope := range paused { // the files of its instances may be unreadable
		prefixes = append(prefixes, scope.Prefix)
	}
	for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
		for _, pause := range view.KnownPauses(v, prefix) {
			all = append(all, pause.Diverged...)
		}
	}
	return all
}

// checksumsOn reuses the checksums of an earlier observation, unless the host was inspected again, the
// positions have changed, or they could not be read. The positions are by system identifier.
func (s *Observer) checksumsOn(ctx context.Context, v view.View, h view.HostView, dirs []dataDir,
	positions map[string][]pgdata.LSN,
) map[string]pgdata.Checksums {
	sums := map[string]pgdata.Checksums{}
	var missing []dataDir
	for _, d := range dirs {
		known, at := h.PostgresChecksums[d.location.DataDir], positions[d.SystemID]
		sums[d.location.DataDir] = known
		isCurrent := slices.Equal(known.Asked, at) && known.Problem() == nil
		if len(at) > 0 && !isCurrent {
			missing = append(missing, d)
		}
	}
	if len(missing) == 0 {
		return sums
	}
	t, leave := s.awaitTurnOn(h)
	defer leave()
	for _, d := range missing {
		at := positions[d.SystemID]
		question := host.Question{Trials: []host.Trial{pgdata.ChecksumTrial(d.location, d.Dir, at)}}
		tried := host.Tried{Said: "the host did not answer in time; " + varname.ForSlowHosts}
		if facts, err := s.queryInTurn(ctx, t, v, h.Name, question); err == nil && len(facts.Trials) == 1 {
			tried = facts.Trials[0]
		}
		sums[d.location.DataDir] = pgdata.ParseChecksums(tried, at)
	}
	return sums
}
