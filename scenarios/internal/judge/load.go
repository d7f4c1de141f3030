package judge

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Collect reads from the members what the checkers of the load need.
func (ev *Evidence) Collect(ctx context.Context) (check.Evidence, error) {
	defer ev.ExcuseBroken(ctx)()
	ev.Progress("checking %d acknowledged writes", ev.History.Acked())
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return check.Evidence{}, err
	}
	q := check.Query{Dial: dial, History: ev.History, Log: true, Hash: true}
	for _, h := range ev.Members {
		client, err := ev.Rig.ClientURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		peer, err := ev.Rig.PeerURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		q.Endpoints, q.Intended = append(q.Endpoints, client), append(q.Intended, peer)
	}
	if ev.membersUnknown() {
		q.Intended = nil
	}
	e, err := check.Collect(ctx, q)
	e.Halfway, e.Addresses = ev.UnfinishedOnPurpose, ev.Rig.Layout.Addresses()
	return e, err
}

// CheckInventory checks that the inventory lists the intended members. The check is skipped if they
// are unknown, or if etcdrill does not maintain the inventory.
func (ev *Evidence) CheckInventory(e check.Evidence) {
	if len(e.Intended) == 0 || ev.InventoryMayDiffer {
		return
	}
	found := result.Finding{Checker: InventoryCheck, Verdict: result.Pass}
	want := rig.MapHosts(ev.Members, ev.Rig.ListedAs)
	if inv, err := inventory.Read(ev.Rig.Inventory()); err == nil { // else CheckInventoryLists reports it
		for _, h := range ev.FormerMembers {
			if inv.ManualRemoval(ev.Rig.Group, h) != "" { // etcdrill leaves this edit to the user
				want = append(want, h)
			}
		}
	}
	if err := rig.CheckInventoryLists(ev.Rig.Inventory(), ev.Rig.Group, want); err != nil {
		found.Verdict, found.Reason = result.Violation, err.Error()
		result.BlameFinding(ev.Summary, found)
	}
	ev.Summary.Checks = append(ev.Summary.Checks, found)
}

// CheckWriteGap measures from the start of the main command to the end of the load, because
// a gap may outlast the command.
func (ev *Evidence) CheckWriteGap(ctx context.Context, began time.Time, limit time.Duration) {
	if began.IsZero() || ev.History == nil {
		return // the run has failed before
	}
	var err error
	if gap := result.WriteGap(ev.History, result.Window{From: began, To: ev.History.Base.Add(ev.History.End())}).Longest; gap > limit {
		err = fmt.Errorf("writes paused for %v, and the limit is %v", gap.Round(time.Millisecond), limit)
	}
	ev.Record(ctx, WriteGapCheck, err)
}

// LoadPrefix is the prefix of the load's keys.
const LoadPrefix = "/etcdrill/load/"
