package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A release without fences protected rows by renewing the leader key. If its run ended too early, the key expired.

// A Fate is what has become of the rows that an abandoned key protected.
type Fate struct {
	// Loss says which promotion has left them behind, and Advice how to save them. Both are empty if none has.
	Loss, Advice string
	// IsOpen is set if a later run has to check again.
	IsOpen bool
}

// FateOf needs the keys of the scope. A loss is reported until the instance with the rows runs again, or is given up.
func FateOf(v view.View, kept view.KeptKey) Fate {
	if !v.HasReadKeysOf(kept.Prefix) {
		return Fate{IsOpen: true}
	}
	live, _ := LiveScope(v, kept.Prefix)
	return live.fateOf(kept, v.WaivedSafeguards)
}

func (s Scope) fateOf(kept view.KeptKey, waived []string) Fate {
	holder := s.keys.Leader()
	switch {
	case s.keys.SystemID() != kept.WAL.SystemID, isWaived(waived, kept.Host):
		return Fate{}
	case holder == "":
		return Fate{IsOpen: true}
	case holder == kept.Name:
		return Fate{IsOpen: s.checkHasPrimary() != nil}
	}
	lacks := "rows"
	switch at, hasForked := s.forkFrom(kept.WAL.Timeline); {
	case hasForked && at < kept.WAL.End:
		lacks = walBetween(at, kept.WAL.End) + " of WAL"
	case hasForked:
		return Fate{}
	case !slices.Contains(kept.Lagging, holder): // a new leader writes the key "history" only after its promotion
		return Fate{IsOpen: true}
	}
	fate := Fate{Loss: fmt.Sprintf("%s of %s was promoted after %s had ended too early, and lacks %s that %s on %s had",
		holder, s.Name(), kept.By, lacks, kept.Name, kept.Host)}
	if i, _ := s.named(kept.Name); i.Streams() {
		fate.Advice = fmt.Sprintf("%s has lost rows. Patroni has made %s a replica, so %s there no longer has them.",
			s.Name(), i, kept.DataDir)
		return fate
	}
	fate.IsOpen = true
	fate.Advice = fmt.Sprintf("Rows of %s are only in %s on %s, and Patroni removes them when it runs there. "+
		"Copy that directory while Patroni and PostgreSQL are stopped; status -sudo prints the command. "+
		"Then start Patroni, or add %s -reason=TEXT.",
		s.Name(), kept.DataDir, kept.Host, waiverFor(kept.Host))
	return fate
}

// forkFrom returns where a promotion has left a timeline.
func (s Scope) forkFrom(timeline int) (at pgdata.LSN, hasForked bool) {
	failovers, _ := s.failovers() // after an error, the caller goes by the leader key
	for _, f := range failovers {
		if f.Fork.From == timeline {
			return f.Fork.At, true
		}
	}
	return 0, false
}
