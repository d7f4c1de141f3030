package judge

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// checkLoad checks the clients' history against the members' data. Without a history, it only compares the members.
func (ev *Evidence) checkLoad(ctx context.Context) error {
	history := cmp.Or(ev.History, &workload.History{Prefix: LoadPrefix, Base: time.Now(), Complete: true})
	asked := time.Now()
	collected, err := ev.collect(ctx, history)
	ev.Summary.Time.Etcd += result.Seconds(time.Since(asked)) // for a long event log, a compaction and hashes
	if err != nil {
		result.Blame(ev.Summary, result.Unknown, "%v", err) // one reason for all of these checks
		return nil
	}
	ev.IntendedPeers = collected.Intended
	if ev.History == nil {
		ev.NoteUntested("the reads and writes of clients: no load ran")
		ev.RunCheckers(ctx, collected, check.HashesAgree(), check.MembershipAgrees())
		return nil
	}
	ev.Collected = collected
	ev.RunCheckers(ctx, collected, check.ForLoad(collected)...)
	return nil
}

// checkJournals checks the runs of etcdrill, and the pauses that any command has caused.
func (ev *Evidence) checkJournals(ctx context.Context) error {
	ev.Collected.Faults = append(ev.Collected.Faults, ev.Damage.AsFaults(ev.Summary.Began)...)
	ev.RunCheckers(ctx, ev.Collected, check.ForOperators(ev.Collected)...)
	return nil
}

// collect reads from the members what the checkers of the load need.
func (ev *Evidence) collect(ctx context.Context, history *workload.History) (check.Evidence, error) {
	defer ev.ExcuseBroken(ctx)()
	ev.Progress("checking %d acknowledged writes", history.Acked())
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return check.Evidence{}, err
	}
	q := check.Query{Dial: dial, History: history, Log: true, Hash: true}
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

// CheckInventory checks that the inventory lists the intended members. It does not apply if they
// are unknown, or if etcdrill does not maintain the inventory.
func (ev *Evidence) CheckInventory(context.Context) error {
	if len(ev.IntendedPeers) == 0 || ev.InventoryMayDiffer {
		return nil
	}
	want := rig.MapHosts(ev.Members, ev.Rig.ListedAs)
	content, _ := os.ReadFile(ev.Rig.Inventory()) // CheckInventoryLists reports the error
	for _, h := range rig.MapHosts(ev.FormerMembers, ev.Rig.ListedAs) {
		if rules.HasSharedEntry(content, ev.Rig.Group, h) {
			want = append(want, h)
		}
	}
	ev.recordHarm(InventoryCheck, rig.CheckInventoryLists(ev.Rig.Inventory(), ev.Rig.Group, want))
	return nil
}

// checkWriteGap measures from the start of the main command.
func (ev *Evidence) checkWriteGap(context.Context) error {
	h := ev.History
	if h == nil && ev.hasOtherFailure() {
		return notRun("no load could run")
	}
	if h == nil {
		return rules.Undecided("no load ran, so no pause could be measured")
	}
	return rules.MaxWriteGap(h, ev.MainBegan, ev.Scope.MaxWriteGap, ev.Meter.Stalls())
}

// LoadPrefix is the prefix of the load's keys.
const LoadPrefix = rules.LoadPrefix
