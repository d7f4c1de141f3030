package health

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DescribeOtherHistory says where a replica has left the history of its primary. It returns "" if their history
// files show no such place.
func DescribeOtherHistory(v view.View, replica, primary InstanceState) string {
	read := func(i InstanceState) pgdata.Histories {
		return pgdata.ReadHistories(v.HostOrZero(i.Host).Facts, i.Config.Location())
	}
	reached := cmp.Or(replica.Report.Timeline, primary.Report.Timeline) // a replica does not always report one
	c, found := read(replica).ConflictWith(read(primary), reached, primary.Report.Timeline)
	if !found {
		return ""
	}
	return fmt.Sprintf("its %08X.history leaves timeline %d at %s, and the primary's leaves timeline %d at %s",
		c.Timeline, c.Replica.From, c.Replica.At, c.Primary.From, c.Primary.At)
}
