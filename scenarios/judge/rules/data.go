package rules

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// An AckedWrite is a write that etcd acknowledged.
type AckedWrite struct {
	Key      string `json:"key"`
	Revision int64  `json:"revision"`
}

// A Loss is the content of lost.json. It holds the data loss that a restore reported and the
// loss that the writers observed.
type Loss struct {
	From int64        `json:"told_from"` // first revision reported as lost
	To   int64        `json:"told_to"`   // last revision reported as lost
	Kept int          `json:"kept"`      // number of acknowledged writes that still exist
	Lost []AckedWrite `json:"lost"`      // acknowledged writes that are missing
}

// LossOf compares the acknowledged writes with the keys that exist after a restore.
func LossOf(announced view.Restoring, acked []AckedWrite, found map[string]string) Loss {
	l := Loss{From: announced.Revision + 1, To: announced.Newest}
	for _, w := range acked {
		if _, exists := found[w.Key]; exists {
			l.Kept++
		} else {
			l.Lost = append(l.Lost, w)
		}
	}
	return l
}

// ErrNothingToCompare means that a scenario has not made the writes that a rule needs.
var ErrNothingToCompare = errors.New("the check needs some of each")

// LossAsReported requires that exactly the writes in the reported range of revisions are missing.
func LossAsReported(l Loss, all []AckedWrite) error {
	if l.Kept == 0 || len(l.Lost) == 0 {
		return fmt.Errorf("%d acknowledged writes were kept and %d were lost; %w", l.Kept, len(l.Lost), ErrNothingToCompare)
	}
	for _, w := range all {
		isGone := slices.Contains(l.Lost, w)
		isReported := w.Revision >= l.From && w.Revision <= l.To
		if isGone != isReported {
			return fmt.Errorf("revisions %d to %d were reported as lost, but for %s at revision %d, lost is %v",
				l.From, l.To, w.Key, w.Revision, isGone)
		}
	}
	return nil
}

// KeepsKeys requires that a member has the first n of the acknowledged writes, each with a value, and no other key.
func KeepsKeys(name string, found map[string]string, acked []AckedWrite, n int, value string) error {
	if len(acked) < n {
		return fmt.Errorf("%d keys should be on %s, but only %d were acknowledged", n, name, len(acked))
	}
	others := maps.Clone(found)
	var missing, changed []string
	for _, w := range acked[:n] {
		switch has, exists := found[w.Key]; {
		case !exists:
			missing = append(missing, w.Key)
		case has != value:
			changed = append(changed, w.Key)
		}
		delete(others, w.Key)
	}
	var problems []string
	note := func(what string, keys []string) {
		if len(keys) > 0 {
			problems = append(problems, fmt.Sprintf("%d %s, such as %s", len(keys), what, slices.Min(keys)))
		}
	}
	note("missing", missing)
	note("with another value", changed)
	note("unexpected", slices.Collect(maps.Keys(others)))
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("the keys on %s are not the first %d that were acknowledged: %s", name, n, strings.Join(problems, "; "))
}

// MarkerSetAside requires that the last write before a cluster was destroyed is in the set-aside WAL of a quorum.
func MarkerSetAside(marked, hosts int) error {
	if quorum := view.Quorum(hosts); hosts > 0 && marked < quorum {
		return fmt.Errorf("the writes acknowledged before the cluster was destroyed are in the set-aside data of "+
			"%d of %d hosts, expected %d", marked, hosts, quorum)
	}
	return nil
}
