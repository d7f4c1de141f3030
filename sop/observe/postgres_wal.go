package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inspectPostgres finds where the WAL ends, for each instance on a host that does not report that.
// An instance whose inspection fails is left without a result.
func (s *Observer) inspectPostgres(ctx context.Context, on host.Host, h view.HostView, v view.View) view.HostView {
	if !v.ReadsPostgresData || !h.Reachable() {
		return h
	}
	if s.run.SkipsWAL.Load() {
		return h
	}
	results := map[string]host.Tried{}
	for _, i := range h.PatroniInstances() {
		data, err := pgdata.Read(h.Facts, i.Location())
		if err != nil || !data.HasData || reportsEndOfWAL(v, h, i) {
			continue
		}
		wal := walToSearch(v, h, i, data)
		search := pgdata.Search{From: wal.from, Time: pgdata.QuickSearch}
		earlier, wasSearched := s.run.walSearches.Load(wal)
		if wasSearched {
			search.Time = pgdata.NoSearch
		}
		q := host.Question{Trials: []host.Trial{pgdata.SearchTrial(i.Location(), data, search)}}
		limited, stop := context.WithTimeout(ctx, s.timeoutOf(q))
		facts, err := on.Look(limited, q)
		stop()
		if err != nil || len(facts.Trials) != 1 {
			continue
		}
		tried := facts.Trials[0]
		if wasSearched {
			tried.Said = earlier.(string) + tried.Said
		} else if tried.Status == 0 {
			s.run.walSearches.LoadOrStore(wal, pgdata.SearchResult(tried))
		}
		results[i.DataDir] = tried
	}
	h.PostgresInspections = results
	return h
}

// reportsEndOfWAL is true for a running primary. A replica may have more WAL than it reports, and only
// its files show the last record, at which it is compared.
func reportsEndOfWAL(v view.View, h view.HostView, i clients.PatroniInstance) bool {
	state := v.InstanceState(h, i)
	return state.IsConfirmed && state.Activity == activity.Primary
}

// A searchedWAL identifies the WAL that an instance has yet to replay.
type searchedWAL struct {
	host, dataDir string
	from          pgdata.LSN
}

func walToSearch(v view.View, h view.HostView, i clients.PatroniInstance, data pgdata.Dir) searchedWAL {
	wal := searchedWAL{host: h.Name, dataDir: i.DataDir, from: data.Redo}
	if report, err := view.InstanceStatus(v, h, i); err == nil && v.InstanceState(h, i).IsConfirmed {
		wal.from = max(wal.from, report.Replayed)
	}
	return wal
}

// SearchWAL reads all the WAL that an instance would replay. The later observations of the run show what it has found.
func (s *Observer) SearchWAL(ctx context.Context, v view.View, a plan.SearchWAL) error {
	h := v.HostOrZero(a.Host)
	i := plan.PatroniReading(h, a.File)
	data, err := pgdata.Read(h.Facts, i.Location())
	if err != nil {
		return err
	}
	wal := walToSearch(v, h, i, data)
	trial := pgdata.SearchTrial(i.Location(), data, pgdata.Search{From: wal.from, Time: pgdata.WholeSearch})
	facts, err := s.QueryHost(ctx, v, a.Host, host.Question{Trials: []host.Trial{trial}})
	switch {
	case err != nil:
		return err
	case len(facts.Trials) != 1:
		return errors.New("the host has not run pg_waldump")
	case facts.Trials[0].Status != 0:
		return fmt.Errorf("search %s: %w", i.DataDir, pgdata.ParseInspection(facts.Trials[0]).Problem())
	}
	if pgdata.ParseInspection(facts.Trials[0]).IsUnsearched() {
		return fmt.Errorf("search %s: pg_waldump has not finished in %s seconds", i.DataDir, pgdata.WholeSearch)
	}
	s.run.walSearches.Store(wal, pgdata.SearchResult(facts.Trials[0]))
	return nil
}
