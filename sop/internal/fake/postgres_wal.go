package fake

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// searchWAL returns what the search for damage adds to the output of an inspection.
func (p *patroniProcess) searchWAL(t host.Trial) string {
	switch {
	case slices.Contains(t.Args, string(pgdata.NoSearch)):
	case p.HasMuchWAL && !slices.Contains(t.Args, string(pgdata.WholeSearch)):
		return "unsearched\n"
	case p.HasDamagedWAL:
		return "its WAL is damaged: incorrect resource manager data checksum\n"
	}
	return ""
}
