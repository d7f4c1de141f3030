package recovery

import (
	"encoding/binary"
	"hash/crc32"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

const hostA, hostB, hostC = viewtest.A, viewtest.B, viewtest.C

func instanceOnA(v view.View) Instance {
	h := v.HostOrZero(hostA)
	return ReadInstance(v, h, h.PatroniInstances()[0])
}

// pgFile puts a file into the data directory of PostgreSQL.
func pgFile(name string, file host.File) func(*viewtest.Node) {
	return func(n *viewtest.Node) { n.Facts.Files[path.Join(viewtest.PGData, name)] = file }
}

func withEmptyDataDir(n *viewtest.Node) { pgFile(pgdata.ControlFile, host.File{})(n) }
func withHiddenDataDir(n *viewtest.Node) {
	pgFile(pgdata.ControlFile, host.File{Problem: viewtest.Denied})(n)
}
func withBrokenDisk(n *viewtest.Node) {
	pgFile(pgdata.ControlFile, host.File{Problem: "Input/output error"})(n)
}

func withDatabase(n *viewtest.Node) {
	control := make([]byte, 200)
	binary.LittleEndian.PutUint32(control[8:], 1700) // its version
	control = binary.LittleEndian.AppendUint32(control, crc32.Checksum(control, crc32.MakeTable(crc32.Castagnoli)))
	pgFile(pgdata.ControlFile, host.File{Exists: true, Content: control})(n)
}

func withSavedConfig(n *viewtest.Node) {
	pgFile(pgdata.ConfigFile, host.File{Exists: true, Content: []byte(`{"ttl":30}`)})(n)
}

func TestTagsAreReadAsPatroniReadsThem(t *testing.T) {
	for tags, mayBePromoted := range map[string]bool{
		`{}`:                                         true,
		`{"nofailover":true}`:                        false,
		`{"nofailover":false}`:                       true,
		`{"nofailover":"true"}`:                      false,
		`{"nofailover":"false"}`:                     false,
		`{"nofailover":1}`:                           false,
		`{"failover_priority":0}`:                    false,
		`{"failover_priority":2}`:                    true,
		`{"failover_priority":"2"}`:                  true,
		`{"failover_priority":"0"}`:                  false,
		`{"nofailover":false,"failover_priority":0}`: true,
	} {
		v := viewtest.New().Patroni("a", hostA, viewtest.Answering("replica", "running", `,"tags":`+tags)).View()
		require.Equal(t, mayBePromoted, instanceOnA(v).mayBePromoted(), tags)
	}
}

func TestWhoseAnswerItIs(t *testing.T) {
	for name, c := range map[string]struct {
		inFile, inAnswer string
		want             bool
	}{
		"the names agree":                  {"a", "a", true},
		"another instance has its address": {"a", "b", false},
		"its name comes from a variable":   {"", "a", true},
		"an old Patroni reports no name":   {"a", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			v := viewtest.New().Patroni(c.inAnswer, hostA, func(p *viewtest.Patroni) { p.Name = c.inFile }).View()
			require.Equal(t, c.want, instanceOnA(v).Answers())
		})
	}
}

func TestWhetherPatroniIsDisabled(t *testing.T) {
	disabled := func(p *viewtest.Patroni) { p.Service.Enabled = "disabled" }
	inContainer := func(p *viewtest.Patroni) { p.Service.Active = "inactive" }
	for name, c := range map[string]struct {
		site *viewtest.Site
		want bool
	}{
		"stopped and disabled":           {viewtest.New().Patroni("a", hostA, disabled, viewtest.Stopped), true},
		"stopped until the next boot":    {viewtest.New().Patroni("a", hostA, viewtest.Stopped), false},
		"disabled, and waits for etcd":   {viewtest.New().Patroni("a", hostA, disabled, viewtest.NotListening), false},
		"it answers outside of its unit": {viewtest.New().Patroni("a", hostA, disabled, inContainer), false},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, instanceOnA(c.site.View()).isDisabled) })
	}
}

func TestWhereTheWALEnds(t *testing.T) {
	const segmentEnd, onDisk = 1000, 8
	inspected := instance("a demoted", 1, 9).inspection
	for name, c := range map[string]struct {
		words             string
		inspection        pgdata.Inspection
		reported          pgdata.LSN
		isReported        bool
		mayReplay, noTail bool
	}{
		"its files are inspected": {words: "running replica", inspection: inspected, reported: 1},
		"a replica cannot be inspected": {
			words: "running replica", reported: onDisk, isReported: true, mayReplay: true,
		},
		"a streaming replica has replayed its own WAL": {
			words: "running replica streaming", reported: onDisk, isReported: true,
		},
		"a primary reports where it writes": {
			words: "running primary", reported: onDisk, isReported: true, noTail: true,
		},
		"it is still starting":   {words: "replica starting", reported: onDisk, noTail: true},
		"it reports no position": {words: "running replica", noTail: true},
		"it may lack the padding of a segment": {
			words: "running replica streaming", reported: segmentEnd, isReported: true, noTail: true,
		},
		"it has all of its last segment": {
			words: "running replica", reported: segmentEnd, isReported: true, mayReplay: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			i := instance("a "+c.words, 1, segmentEnd)
			i.tail, i.Data.Timeline = pgdata.Tail{}, 1
			i.Status.Written = int64(c.reported)
			if !i.IsPrimary() {
				i.Status.Replayed = c.reported
			}
			i.readWAL(c.inspection)
			require.Equal(t, c.isReported, i.EndUnknown == nil && i.WAL.End == c.reported)
			require.Equal(t, c.mayReplay, i.mayStillReplay)
			require.Equal(t, c.noTail, i.tail.IsZero())
		})
	}
}

func TestWhatAStoppedInstanceWouldStartAs(t *testing.T) {
	for name, c := range map[string]struct {
		dir       pgdata.Dir
		isPrimary bool
	}{
		"a primary":                             {pgdata.Dir{HasData: true}, true},
		"a primary that has got standby.signal": {pgdata.Dir{HasData: true, StartsAsStandby: true}, false},
		"a replica that has lost standby.signal": {
			pgdata.Dir{HasData: true, Control: pgdata.Control{InRecovery: true}}, false,
		},
		"an empty directory": {pgdata.Dir{}, false},
	} {
		require.Equal(t, c.isPrimary, Instance{Data: c.dir}.IsPrimary(), name)
	}
}

func TestARunningInstanceHasTheRoleThatItReports(t *testing.T) {
	justPromoted := changed(instance("a running replica", 1, 9), func(i *Instance) { i.Status.Role = "primary" })
	require.True(t, justPromoted.IsPrimary())
}

func TestTwoInstancesAreNotTheSame(t *testing.T) {
	a := instance("a stopped primary", 1, 9)
	require.True(t, a.is(a))
	for name, change := range map[string]func(*Instance){
		"a cloned host":                func(i *Instance) { i.Host = "b" },
		"a second file on its host":    func(i *Instance) { i.Config.Path = "/etc/second.yml" },
		"a second name for one file":   func(i *Instance) { i.Name = "a2" },
		"its position in the snapshot": func(i *Instance) { i.standing.isSnapshot = true },
	} {
		require.False(t, a.is(changed(a, change)), name)
	}
}

func TestWhoStreamsFromThePrimary(t *testing.T) {
	streaming, silent := instance("b running replica streaming", 1, 9), changed(instance("b silent", 0, 0), withoutName)
	for name, c := range map[string]struct {
		sender dcs.Sender
		other  Instance
		want   bool
	}{
		"a sender has its name":     {dcs.Sender{Name: "b", State: "streaming"}, streaming, true},
		"a sender has another name": {dcs.Sender{Name: "c", Address: "b", State: "streaming"}, streaming, false},
		"it still catches up":       {dcs.Sender{Name: "b", State: "catchup"}, streaming, false},
		"a clone streams under its name": {
			dcs.Sender{Name: "b", State: "streaming"}, instance("b stopped replica", 1, 9), false,
		},
		"a sender has the address of a silent host": {dcs.Sender{Name: "c", Address: "b", State: "streaming"}, silent, true},
		"a sender has another address":              {dcs.Sender{Address: "c", State: "streaming"}, silent, false},
	} {
		primary := instance("a running primary", 1, 9)
		primary.Status.Senders = []dcs.Sender{c.sender}
		require.Equal(t, c.want, primary.feeds(c.other), name)
	}
}

func TestWhetherCommitsWaitForAStandby(t *testing.T) {
	const strict = `{"synchronous_mode":true,"synchronous_mode_strict":true}`
	for name, c := range map[string]struct {
		words, config, standby string
		want                   bool
	}{
		"strict mode with an asynchronous standby": {"running primary", strict, "async", true},
		"it has a synchronous standby":             {"running primary", strict, "sync", false},
		"it has a standby in the quorum":           {"running primary", strict, "quorum", false},
		"the mode is not strict":                   {"running primary", `{"synchronous_mode":true}`, "", false},
		"strict, but not synchronous":              {"running primary", `{"synchronous_mode_strict":true}`, "", false},
		"a replica commits nothing":                {"running replica", strict, "", false},
	} {
		i := instance("a "+c.words, 1, 9)
		i.Data.Config, i.Status.Senders = []byte(c.config), []dcs.Sender{{Sync: c.standby}}
		require.Equal(t, c.want, i.LacksSyncStandby(), name)
	}
}

// startedAt sets when PostgreSQL has started, in seconds after Patroni last reached etcd.
func startedAt(seconds time.Duration) func(*Instance) {
	return func(i *Instance) {
		i.Status.LastSeen = viewtest.Now()
		i.Status.Started = viewtest.Now().Add(seconds * time.Second)
	}
}

func TestWhichInstanceWasTheLastPrimary(t *testing.T) {
	primary, replica := instance("a running primary", 1, 9), instance("a running replica", 1, 9)
	demoted := changed(replica, startedAt(30))
	for name, c := range map[string]struct {
		instances       []Instance
		wasLast, isSure bool
	}{
		"it holds the leader key": {[]Instance{primary}, true, true},
		"it runs in failsafe mode": {
			[]Instance{changed(changed(primary, seesNoLeader), inFailsafeMode)}, true, true,
		},
		"it sees no leader key":              {[]Instance{changed(primary, seesNoLeader)}, true, false},
		"it is paused":                       {[]Instance{changed(primary, seesPause)}, true, false},
		"its PostgreSQL has crashed":         {[]Instance{instance("a primary answering", 1, 9)}, true, false},
		"its Patroni is stopped":             {[]Instance{instance("a stopped primary", 1, 9)}, false, false},
		"two primaries run":                  {[]Instance{primary, instance("b running primary", 1, 9)}, false, false},
		"it has restarted as a replica":      {[]Instance{demoted}, true, false},
		"it was a replica before the outage": {[]Instance{changed(replica, startedAt(-30))}, false, false},
		"it has restarted, and streams": {
			[]Instance{changed(instance("a running replica streaming", 1, 9), startedAt(30))}, false, false,
		},
		"it is still starting": {
			[]Instance{changed(instance("a replica starting", 1, 9), startedAt(30))}, false, false,
		},
		"Patroni has never reached etcd": {
			[]Instance{changed(demoted, func(i *Instance) { i.Status.LastSeen = time.Time{} })}, false, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			last, isSure := scopeOf("", c.instances...).lastPrimary()
			require.Equal(t, c.wasLast, last == "a")
			require.Equal(t, c.isSure, isSure)
		})
	}
}
