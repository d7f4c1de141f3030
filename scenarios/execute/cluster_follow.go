package execute

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// followMembers gives the cluster's own client the endpoints of new voters while a command runs. Otherwise
// safeguard stale-clients would wait for that client before it removes the last old member.
func (c *Cluster) followMembers(ctx context.Context, m moment.Moment) {
	hasPromoted := m.StepID == plan.StepPromote && m.State == journal.Done
	waitsForClients := m.Safeguard == safeguard.StaleClients && m.State == journal.Waiting
	if c.client == nil || (!hasPromoted && !waitsForClients) {
		return
	}
	voters, _ := c.Executor.MemberHosts(ctx, judge.OnlyVoters) // after an error, the next of these moments tries again
	known := c.client.Endpoints()
	added := slices.DeleteFunc(c.endpointsOf(voters), func(url string) bool { return slices.Contains(known, url) })
	switch {
	case len(added) > 0:
		c.client.SetEndpoints(append(known, added...)...)
	case waitsForClients && c.Notices != nil:
		fmt.Fprintln(c.Notices, "etcdrill waits for clients that are connected only to a member that it will remove. "+
			"Close them, or give them the new endpoints; migrate also takes -stale=ignore.")
	}
}
