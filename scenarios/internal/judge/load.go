package judge

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/starvation"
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
	if ev.Summary.Verdict == result.Violation && ev.isBroken(ctx) {
		q.Timeout = ev.Meter.Stretch(3 * time.Second)
	}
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
	e.Halfway, e.Addresses, e.Stalls = ev.UnfinishedOnPurpose, ev.Rig.Layout.Addresses(), ev.Meter.Stalls()
	if err == nil && len(ev.Quorum.Scripts) > 0 { // ListChanges reports the new URLs
		e.Intended = withChangedPeerURLs(e.Intended, e.Views, func(url string) bool { return ev.listens(ctx, url) })
	}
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
	content, _ := os.ReadFile(ev.Rig.Inventory()) // CheckInventoryLists reports the error
	for _, h := range rig.MapHosts(ev.FormerMembers, ev.Rig.ListedAs) {
		if hasSharedEntry(content, ev.Rig.Group, h) {
			want = append(want, h)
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
	h := ev.History
	longest := func(from, to time.Time) (time.Time, time.Duration) {
		gap := result.WriteGap(h, result.Window{From: from, To: to})
		return h.Base.Add(gap.At), gap.Longest
	}
	ev.Record(ctx, WriteGapCheck, checkPauses("writes", result.Window{From: began, To: h.Base.Add(h.End())}, limit, ev.Meter.Stalls(), longest))
}

// checkPauses returns an error if the longest pause in a window exceeds a limit. It wraps
// starvation.ErrStarved if the lab's stalls explain that.
func checkPauses(what string, w result.Window, limit time.Duration, stalls check.Stalls, longest func(from, to time.Time) (time.Time, time.Duration)) error {
	_, pause := longest(w.From, w.To)
	if pause <= limit {
		return nil
	}
	err := fmt.Errorf("%s paused for %v, and the limit is %v", what, pause.Round(time.Millisecond), limit)
	if excuse := stalls.ExcusePauses(w.From, w.To, limit, longest); excuse != nil {
		return fmt.Errorf("%w: %w, but %w", starvation.ErrStarved, err, excuse)
	}
	return err
}

// LoadPrefix is the prefix of the load's keys.
const LoadPrefix = "/etcdrill/load/"
