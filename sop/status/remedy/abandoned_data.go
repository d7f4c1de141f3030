package remedy

import (
	"cmp"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReturnToAbandonedData returns the choice to restore the most advanced data that the members have left in
// other directories. There is none if only their WAL was found.
func ReturnToAbandonedData(v view.View, reason string) advice.Choices {
	databases := slices.DeleteFunc(slices.Clone(v.AbandonedCopies()), func(c copies.Copy) bool {
		return path.Base(c.Path) != "db"
	})
	if len(databases) == 0 {
		return nil
	}
	best := slices.MaxFunc(databases, func(a, b copies.Copy) int { return cmp.Compare(a.Commit, b.Commit) })
	return advice.Choices{{
		Keeps:    best.String(),
		Loses:    "what is only in the running cluster; its data is set aside",
		Commands: RestoreFrom(v, best, reason),
	}}
}
