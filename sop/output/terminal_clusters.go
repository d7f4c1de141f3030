package output

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A clusterCounter replaces the lines of many PostgreSQL clusters in one stage. It is nil for any other stage.
type clusterCounter struct {
	stepsLeft map[string]int // by cluster
	done      int
	lastWait  time.Time // when one was printed
}

func newClusterCounter(stage plan.Stage) *clusterCounter {
	c := &clusterCounter{stepsLeft: map[string]int{}}
	for _, s := range stage.Steps {
		if cluster := s.PostgresCluster; cluster != "" {
			c.stepsLeft[cluster]++
		}
	}
	if len(c.stepsLeft) <= view.ManyClusters {
		return nil
	}
	return c
}

// follow counts the record of a step. It returns a line each time that another quarter of the clusters is done.
func (c *clusterCounter) follow(r journal.Record, cluster string) string {
	hasEnded := r.State == journal.Done || r.State == journal.Skipped
	if c == nil || cluster == "" || !hasEnded {
		return ""
	}
	c.stepsLeft[cluster]--
	if c.stepsLeft[cluster] != 0 {
		return ""
	}
	total := len(c.stepsLeft)
	c.done++
	if 4*c.done/total == 4*(c.done-1)/total {
		return ""
	}
	return fmt.Sprintf("%d of %d PostgreSQL clusters are done", c.done, total)
}

// usualClusterWait covers the expiry of a leader key, and a loop of Patroni.
const usualClusterWait = 45 * time.Second

// leavesOut is true for the answers and the waits of a healthy cluster, and for a wait just after another.
func (c *clusterCounter) leavesOut(r journal.Record, waited time.Duration) bool {
	switch {
	case c == nil:
		return false
	case r.State == journal.Waiting:
		return waited < usualClusterWait || r.Time.Sub(c.lastWait) < repeatWait
	}
	return r.ActKind == plan.ActStartPostgres || r.ActKind == plan.ActWriteLeaderKeys
}

func (c *clusterCounter) noteWait(r journal.Record) {
	if c != nil {
		c.lastWait = r.Time
	}
}
