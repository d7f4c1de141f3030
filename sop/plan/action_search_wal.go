package plan

import (
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SearchWAL reads all the WAL that an instance would replay at its start, to find a damaged record. It changes nothing.
type SearchWAL struct {
	Host, File string // File is Patroni's configuration
}

func (a SearchWAL) String() string {
	return "search the WAL of the instance of " + a.File + " on " + a.Host + " for damage"
}

// ByHand implements Act.
func (a SearchWAL) ByHand(v view.View) []string {
	dir := PatroniReading(v.HostOrZero(a.Host), a.File).DataDir
	search := shell.Sprintf("pg_waldump --quiet -p %s/pg_wal -s REDO", dir)
	return []string{CommandOnHost(v, a.Host, search) + "   # REDO as pg_controldata shows it; only the last segment may have an error"}
}

// Effects implements Act.
func (SearchWAL) Effects(view.View) []Effect {
	return nil // it only reads
}

func (a SearchWAL) traits() ActionTraits {
	return ActionTraits{Kind: ActSearchWAL, Host: a.Host, ReadOnly: true, FilesOnly: true, Timeout: Saving}
}
