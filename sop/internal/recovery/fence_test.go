package recovery

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A taggedHost has the replica b, whose file got the tag a minute ago. Its Patroni has run for an hour.
type taggedHost struct {
	Instance
	unit    host.Unit
	changed time.Time
}

func tagged(words string, changes ...func(*Instance)) taggedHost {
	i := placed(hostB, instance("b nofailover "+words, 1, 5), changes)
	unit := host.Unit{PID: 7, Since: viewtest.Now().Add(-time.Hour)}
	return taggedHost{Instance: i, unit: unit, changed: viewtest.Now().Add(-time.Minute)}
}

func (h taggedHost) with(change func(*taggedHost)) taggedHost {
	change(&h)
	return h
}

func (h taggedHost) view() view.View {
	return viewtest.New().Edit(viewtest.FactsOf(hostB, func(f *host.Facts) {
		f.Clock = viewtest.Now()
		f.Units[h.Config.Unit] = h.unit
		f.Files[h.Config.Path] = host.File{Exists: true, Changed: h.changed}
	})).View()
}

func wasSignaled(h *taggedHost)    { h.Fence.SignaledPID = h.unit.PID }
func hasJustStarted(h *taggedHost) { h.unit.Since = viewtest.Now() }
func hasNoProcess(h *taggedHost)   { h.unit.PID = 0 }
func lacksTheTag(h *taggedHost)    { h.Config.NoFailover = false }

func TestWhenATagIsInForce(t *testing.T) {
	row := viewtest.RowsOf(t, func(h taggedHost) bool { return h.CheckTagInForce(h.view()) == nil })
	waiting := tagged(aDownReplica, portIsClosed)
	row("Patroni shows it", tagged(aReplica, userTagged), true)
	row("it is only signaled", tagged(aReplica).with(wasSignaled), false)
	row("it waits for etcd", waiting, false)
	row("and is signaled", waiting.with(wasSignaled), true)
	row("and has started after the edit", waiting.with(hasJustStarted), true)
	row("and the time of the edit is unknown", waiting.with(func(h *taggedHost) { h.changed = time.Time{} }), false)
	row("systemd is about to start it", waiting.with(hasNoProcess), true)

	row = viewtest.RowsOf(t, func(h taggedHost) bool { return h.CheckTagIsSignaled(h.view()) == nil })
	hanging := tagged(aDownReplica, hangs)
	row("it hangs", hanging, false)
	row("it hangs, and is signaled", hanging.with(wasSignaled), true)
	row("and the tag is removed", hanging.with(wasSignaled).with(lacksTheTag), false)
}

func TestWhenATagIsGone(t *testing.T) {
	row := viewtest.RowsOf(t, func(h taggedHost) bool { return h.CheckTagIsGone() == nil })
	row("Patroni has loaded its file", tagged(aReplica).with(lacksTheTag), true)
	row("it has not", tagged(aReplica, userTagged).with(lacksTheTag), false)
	row("the tag is the user's", tagged(aReplica, userTagged), true)
}

func TestWhenPatroniMayBeSignaled(t *testing.T) {
	row := viewtest.RowsOf(t, func(h taggedHost) bool { return h.CheckSurvivesSignal(h.view()) == nil })
	waiting := tagged(aDownReplica, portIsClosed)
	row("it has waited for long", waiting, true)
	row("it has just started", waiting.with(hasJustStarted), false)
	row("and has exited", waiting.with(hasJustStarted).with(hasNoProcess), true)
	row("and answers", tagged(aReplica).with(hasJustStarted), true)
}

func TestWhenAnExclusionEnds(t *testing.T) {
	row := viewtest.RowsOf(t, func(h taggedHost) bool { return h.IsExcluded() })
	row("it has its old data", tagged(aDownReplica, excluded), true)
	setAside := func(i *Instance) { i.ExcludedCopies = []string{"/pg/data.excluded-1"} }
	row("its data was set aside", tagged("empty", excluded, setAside), false)
	row("its disk may be unmounted", tagged("empty", excluded), true)
	row("only an earlier exclusion has set data aside", tagged("empty", excluded, setAside,
		func(i *Instance) { i.Fence.EarlierCopies = i.ExcludedCopies }), true)
	row("it cannot be read", tagged("empty", excluded, func(i *Instance) { i.Unread = errors.New("denied") }), true)
	row("it has a base backup", tagged(aDownReplica, excluded, func(i *Instance) { i.Data.HasBackupLabel = true }), false)
}

func TestWhichFencesAreNotAsRecorded(t *testing.T) {
	row := viewtest.RowsOf(t, func(h taggedHost) [2]bool { return [2]bool{h.LacksItsTag(), h.HasUnmarkedTag()} })
	intact, lacking, unmarked := [2]bool{}, [2]bool{true, false}, [2]bool{false, true}
	fenced := tagged(aReplica, func(i *Instance) { i.Fence = view.Fence{By: "startMember", Tagged: true, AddedTag: true} })
	row("the tag has its comment", fenced.with(func(h *taggedHost) { h.Config.HasFenceTag = true }), intact)
	row("the comment is gone", fenced, unmarked)
	row("the user had set the tag", fenced.with(func(h *taggedHost) { h.Fence.AddedTag = false }), intact)
	gone := fenced.with(lacksTheTag)
	row("the tag is gone", gone, lacking)
	row("because it is lifted", gone.with(func(h *taggedHost) { h.Fence.Tagged = false }), intact)
	row("and Patroni is stopped instead", gone.with(func(h *taggedHost) { h.Fence.Stopped = true }), intact)
	row("only root can read the file", gone.with(func(h *taggedHost) { h.Config.Unreadable = errors.New("denied") }), intact)
}

func TestWhenAStandbyHasTheSynchronousCommits(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool {
		return Live{Scope: o.scope()}.Choice(o.view()).hasSynchronousCommitsOf(o.instances[0])
	})
	o := func(keys ...string) *outage {
		usual := []string{"config", `{"synchronous_mode":true}`, "sync", `{"leader":"a","sync_standby":"b"}`}
		return stoppedEtcd().a("silent").serving(append(usual, keys...)...)
	}
	row("the key names it", o(), true)
	row("the mode is off", o("config", "{}"), false)
	row("the key is invalid", o("sync", `{"leader":"a","sync_standby":"b","quorum":"x"}`), false)
	row("the position is invalid", o("status", "{"), false)
	row("it lags too far", o("status", `{"optime":99999999}`), false)
	row("another instance has written the key", o("sync", `{"leader":"b","sync_standby":"b"}`), false)
	row("and the primary's name is unknown", o("sync", `{"leader":"b","sync_standby":"b"}`).a("silent", withoutName), false)
	row("a failover has left its timeline", o("history", "[[1,5]]"), false)
	row("the history is invalid", o("history", "{"), false)
	row("it has another database", o("initialize", "2"), false)
}

func TestWhenASilentReplicaAnnouncesMostWAL(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool { return o.scope().announcesMostWAL(o.instances[0]) })
	o := func(role string, at pgdata.LSN) *outage {
		return stoppedEtcd().a("silent").serving("members/a", fmt.Sprintf(`{"role":%q,"xlog_location":%d}`, role, uint64(at)))
	}
	row("it is ahead", o("replica", 6), true)
	row("another is as far", o("replica", 5), false)
	row("the key is that of a dead primary", o("primary", 6), false)
}
