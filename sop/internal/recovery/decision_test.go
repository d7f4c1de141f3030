package recovery

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// forkAt is where each timeline of these tests leaves the one before.
const forkAt = 7

// divergedAt is the last position that an instance with the word "diverged" shares with the others.
const divergedAt = 3

// checksumsOf describes a WAL of one segment, in which recordAt identifies what it has up to a position.
// With the word "recycled" that segment is gone, and with "unreadable" nothing can be read.
func checksumsOf(w pgdata.WAL, words string, recordAt func(pgdata.LSN) int) pgdata.Checksums {
	switch {
	case strings.Contains(words, "unreadable"):
		return pgdata.ParseChecksums(host.Tried{Said: "cksum: not found"}, nil)
	case strings.Contains(words, "recycled"):
		return pgdata.ParseChecksums(host.Tried{Said: "oldest 1000 1000 later"}, nil)
	}
	said := "oldest 0 1000 later\n"
	for at := pgdata.LSN(1); at <= max(w.End, 9); at++ {
		said += fmt.Sprintf("sum %d %d %d %d\n", w.Timeline, at, uint32(recordAt(min(at, w.End))), at)
	}
	return pgdata.ParseChecksums(host.Tried{Said: said}, nil)
}

// readLater gives an instance the bytes that it has written since its position was read.
func readLater(i Instance) Instance {
	i.checksums = instance("a", i.WAL.Timeline, 29).checksums
	return i
}

// recorded returns a pause that has the tails of some instances.
func recorded(instances ...Instance) (pause view.Pause) {
	for _, i := range instances {
		pause.Diverged = append(pause.Diverged, view.DivergedInstance{Host: i.Host, Name: i.Name, SystemID: "1", Tail: i.tail})
	}
	return pause
}

// instance builds an instance from words such as "a stopped primary".
func instance(words string, timeline int, end pgdata.LSN) Instance {
	name, _, _ := strings.Cut(words, " ")
	is := func(word string) bool { return strings.Contains(words, word) }
	i := Instance{Host: name, Name: name, isDisabled: is("disabled")}
	i.Config.Path, i.Config.Unit, i.Config.NoFailover = "/etc/patroni.yml", "patroni.service", is("nofailover")
	switch {
	case is("silent"):
		i.Unread = errors.New("silent")
		return i
	case is("empty"):
		return i
	}
	i.Data = pgdata.Dir{HasData: true, StartsAsStandby: is("replica")}
	i.Data.InRecovery, i.Data.Updated = is("replica"), time.Unix(100, 0)
	i.WAL = pgdata.WAL{SystemID: "1", Timeline: timeline, End: end}
	if timeline == 2 {
		i.WAL.Forks = []pgdata.Fork{{From: 1, To: 2, At: forkAt}}
	}
	if is("running") {
		i.Status.State, i.Status.Role = "running", "replica"
	}
	if is("running primary") {
		i.Status.Role = "primary"
	}
	if is("by hand") {
		i.sources.Processes = serverOf(i, activity.ReadyServer)
	}
	if is("foreign") {
		i.WAL.SystemID = "2"
	}
	if is("uninspected") {
		i.EndUnknown = errors.New("pg_waldump was not found")
	}
	if is("feeds") {
		i.Status.Senders = []dcs.Sender{{Name: "b", State: "streaming"}}
	}
	if is("streaming") {
		i.Status.Replication = "streaming"
	}
	if is("starting") {
		i.Status.State = "starting"
		i.sources.Processes = serverOf(i, activity.StartingServer)
	}
	if is("answering") {
		i.Status.State = "stopped"
	}
	if is("demoted") {
		said := fmt.Sprintf("wal %d 0 1000 100 |rmgr: XLOG len: 1/ 1, tx: 0, lsn: 0/1, prev 0/0, desc: CHECKPOINT_SHUTDOWN", timeline)
		i.inspection = pgdata.ParseInspection(host.Tried{Said: said})
	}
	if is("following") {
		i.Data.Upstream = "a"
	}
	if is("slot") {
		i.Data.Slots = []string{"cdc"}
	}
	if end == 0 {
		return i
	}
	i.checksums = checksumsOf(i.WAL, words, func(at pgdata.LSN) int {
		if is("diverged") && at > divergedAt {
			return -int(at)
		}
		return int(at)
	})
	i.tail = i.checksums.Tail(i.WAL, pgdata.TailEnds{Last: end})
	if is("restarted") {
		i.Data.Updated = time.Unix(200, 0)
	}
	return i
}

// serverOf returns the processes of an instance whose postmaster runs.
func serverOf(i Instance, state activity.Server) activity.Processes {
	isStandby := i.Data.StartsAsStandby
	return activity.Processes{
		Server:       state,
		IsStandby:    isStandby,
		HasStartup:   isStandby,
		HasWALWriter: !isStandby && state == activity.ReadyServer,
	}
}

func TestDecide(t *testing.T) {
	const standby = `{"standby_cluster":{"host":"source"}}`
	demotedA, confirmedA := view.Pause{Primary: "a"}, view.Pause{Primary: "a", Confirmed: true}
	failedOver := view.Pause{Failovers: []view.Failover{
		{SystemID: "1", Fork: pgdata.Fork{From: 1, At: forkAt}, Time: time.Unix(150, 0)},
	}}
	aWasAt5 := view.Pause{Writer: map[string]view.InstanceWAL{"b": {Name: "a", WAL: pgdata.WAL{Timeline: 1, End: 5}}}}
	bDiverged := recorded(instance("b diverged", 1, 9))
	confirmedAndDiverged := confirmedA
	confirmedAndDiverged.Diverged = bDiverged.Diverged
	ledB := view.Pause{Leader: &view.InstanceWAL{Name: "b", WAL: pgdata.WAL{SystemID: "1", Timeline: 2, End: 9}}}
	for name, c := range map[string]struct {
		a, b    Instance
		pause   view.Pause
		config  string
		waive   string // hosts
		leader  string
		refusal string // a part of what was found
	}{
		"a running primary":   {a: instance("a running primary", 1, 9), b: instance("b stopped replica", 1, 5), leader: "a"},
		"a crashed primary":   {a: instance("a stopped primary", 1, 5), b: instance("b running replica", 1, 5), leader: "a"},
		"a replaced primary":  {a: instance("a stopped primary", 1, forkAt), b: instance("b stopped replica", 2, 9), leader: "b"},
		"the most WAL":        {a: instance("a running replica", 1, 5), b: instance("b stopped replica", 1, 9), pause: demotedA, leader: "b"},
		"equal WAL":           {a: instance("a stopped replica", 1, 9), b: instance("b running replica", 1, 9), pause: demotedA, leader: "a"},
		"equal WAL, a slot":   {a: instance("a running replica", 1, 9), b: instance("b running replica slot", 1, 9), leader: "b"},
		"promoted by hand":    {a: instance("a running replica", 1, forkAt), b: instance("b primary by hand", 2, 9), pause: demotedA, leader: "b"},
		"a moving position":   {a: readLater(instance("a running primary", 1, 8)), b: instance("b running replica streaming", 1, 9), leader: "a"},
		"without its Patroni": {a: readLater(instance("a running primary", 1, 8)), b: instance("b replica by hand", 1, 9), leader: "a"},

		"a start without a promotion": {a: instance("a stopped primary", 1, 5), b: instance("b running replica diverged", 1, 9), refusal: "different records"},
		"and a promotion after it":    {a: instance("a stopped primary", 1, 5), b: instance("b stopped primary diverged", 2, 9), refusal: "different records"},
		"a confirmed primary differs": {a: instance("a running primary", 1, 9), b: instance("b stopped replica diverged", 1, 5), pause: confirmedA, refusal: "different records"},
		"the leader is unreadable":    {a: instance("a stopped primary unreadable", 1, 9), b: instance("b stopped replica", 1, 5), refusal: "cksum: not found"},
		"the other is unreadable":     {a: instance("a stopped primary", 1, 9), b: instance("b stopped replica unreadable", 1, 5), refusal: "cksum: not found"},
		"streaming is a proof":        {a: instance("a running primary feeds unreadable", 1, 9), b: instance("b running replica streaming", 1, 9), leader: "a"},
		"a replica from last week":    {a: instance("a stopped primary recycled", 1, 9), b: instance("b stopped replica", 1, 5), leader: "a"},
		"a primary from last week":    {a: instance("a stopped primary recycled", 2, 9), b: instance("b stopped primary", 1, 5), refusal: "b on b may have been a primary"},
		"recycled, on one timeline":   {a: instance("a stopped replica recycled", 1, 9), b: instance("b stopped primary", 1, 5), refusal: "b on b may have been a primary on timeline 1"},
		"recycled, and demoted":       {a: instance("a running replica", 1, 5), b: instance("b running replica recycled", 1, 9), pause: demotedA, refusal: "a on a may have been a primary on timeline 1"},

		"recycled, demoted on disk":      {a: instance("a stopped replica demoted", 1, 5), b: instance("b running primary recycled", 1, 9), refusal: "a on a may have been a primary on timeline 1"},
		"it has an upstream since":       {a: instance("a running primary recycled", 1, 9), b: instance("b stopped replica demoted following", 1, 5), refusal: "b on b may have been a primary"},
		"a demoted primary is preferred": {a: instance("a stopped replica demoted", 1, 9), b: instance("b running replica demoted following", 1, 9), leader: "a"},
		"a demoted primary has a slot":   {a: instance("a stopped replica demoted disabled slot", 1, 9), b: instance("b running replica", 1, 9), refusal: "lacks replication slots"},
		"a cascade that lags":            {a: instance("a running primary recycled", 1, 9), b: instance("b running replica streaming", 1, 5), leader: "a"},

		"it streams from another":         {a: instance("a running primary unreadable", 1, 9), b: instance("b running replica streaming", 1, 5), refusal: "cksum: not found"},
		"and is a segment ahead":          {a: instance("a running primary", 1, 5), b: instance("b running replica streaming", 1, 29), pause: confirmedA, refusal: "b on b has WAL"},
		"it is fed, and differs":          {a: instance("a running primary feeds", 1, 9), b: instance("b running replica streaming diverged", 1, 9), refusal: "different records"},
		"it is fed, and may be ahead":     {a: instance("a running primary feeds unreadable", 1, 8), b: instance("b running replica streaming", 1, 9), refusal: "cksum: not found"},
		"of a confirmed primary":          {a: instance("a running primary feeds unreadable", 1, 8), b: instance("b running replica streaming", 1, 9), pause: confirmedA, leader: "a"},
		"segments that were not replayed": {a: readLater(instance("a running primary diverged", 1, 5)), b: instance("b running replica", 1, 9), refusal: "b on b has WAL"},

		"seen, and recycled since":    {a: instance("a running primary recycled", 1, 29), b: instance("b stopped replica diverged", 1, 9), pause: bDiverged, refusal: "earlier in this recovery"},
		"seen, and overwritten since": {a: instance("a running primary", 1, 29), b: instance("b running replica", 1, 29), pause: bDiverged, refusal: "earlier in this recovery"},
		"overwritten, and ahead":      {a: instance("a stopped primary", 1, 8), b: instance("b running replica", 1, 9), pause: bDiverged, refusal: "a on a"},
		"seen, and silent since":      {a: instance("a running primary", 1, 29), b: instance("b silent", 0, 0), pause: confirmedAndDiverged, refusal: "earlier in this recovery"},
		"seen, and given up":          {a: instance("a running primary", 1, 29), b: instance("b running replica", 1, 29), pause: bDiverged, waive: "b", leader: "a"},
		"seen, and the data is back":  {a: instance("a stopped primary diverged", 1, 9), b: instance("b stopped replica diverged", 1, 9), pause: bDiverged, leader: "a"},
		"seen, and its data is back":  {a: instance("a stopped replica", 1, 9), b: instance("b stopped primary", 1, 8), pause: bDiverged, leader: "a"},

		"a dead branch":              {a: instance("a stopped primary", 1, 8), b: instance("b stopped primary", 2, 29), refusal: "have diverged"},
		"a dead branch, given up":    {a: instance("a stopped primary", 1, 8), b: instance("b stopped primary", 2, 29), waive: "b", leader: "a"},
		"both are given up":          {a: instance("a stopped primary", 1, 8), b: instance("b stopped primary", 2, 29), waive: "a b", refusal: "give up every instance"},
		"an earlier failover":        {a: instance("a stopped primary", 1, 8), b: instance("b stopped primary", 2, 9), pause: failedOver, leader: "b"},
		"other rows before its fork": {a: instance("a stopped primary diverged", 1, 8), b: instance("b stopped primary", 2, 9), pause: failedOver, refusal: "different records"},
		"a failover, undone":         {a: instance("a stopped primary restarted", 1, 8), b: instance("b stopped primary", 2, 9), pause: failedOver, refusal: "have diverged"},

		"a silent host":            {a: instance("a running replica", 1, 9), b: instance("b silent", 0, 0), pause: demotedA, refusal: "b on b cannot be read"},
		"an unconfirmed primary":   {a: instance("a running primary", 1, 9), b: instance("b silent", 0, 0), refusal: "b on b cannot be read"},
		"a confirmed primary":      {a: instance("a running primary", 1, 9), b: instance("b silent", 0, 0), pause: confirmedA, leader: "a"},
		"confirmed, and overtaken": {a: instance("a running primary", 1, 9), b: instance("b stopped primary uninspected", 2, 8), pause: confirmedA, refusal: "have diverged"},
		"a silent host streams":    {a: instance("a running primary feeds", 1, 9), b: instance("b silent", 0, 0), leader: "a"},
		"an empty directory":       {a: instance("a stopped primary", 1, 9), b: instance("b empty", 0, 0), refusal: "b on b has no data"},
		"no pg_waldump":            {a: instance("a stopped primary", 1, 9), b: instance("b stopped replica uninspected", 1, 5), refusal: "pg_waldump was not found"},
		"no pg_waldump, given up":  {a: instance("a stopped primary uninspected", 1, 9), b: instance("b stopped replica uninspected", 1, 5), waive: "b", leader: "a"},
		"no data at all":           {a: instance("a silent", 0, 0), b: instance("b empty", 0, 0), waive: "a b", refusal: "the data of no instance"},

		"behind the snapshot":       {a: instance("a stopped primary", 1, 5), b: instance("b stopped replica", 1, 5), pause: ledB, refusal: "when the snapshot was taken"},
		"the snapshot is given up":  {a: instance("a stopped primary", 1, 5), b: instance("b stopped replica", 1, 5), pause: ledB, waive: "shop", leader: "a"},
		"its leader is given up":    {a: instance("a stopped primary", 1, 5), b: instance("b empty", 0, 0), pause: ledB, waive: "b", leader: "a"},
		"two running primaries":     {a: instance("a running primary", 2, 9), b: instance("b primary by hand", 1, 5), refusal: "both run as primaries"},
		"a given-up primary runs":   {a: instance("a stopped primary", 2, 9), b: instance("b running primary", 1, 8), waive: "b", refusal: "still runs as a primary"},
		"a stale running primary":   {a: instance("a running primary", 1, 5), b: instance("b stopped replica", 2, 9), refusal: "a on a runs as a primary, but b on b has WAL"},
		"two primaries, a timeline": {a: instance("a stopped primary", 1, 9), b: instance("b stopped primary diverged", 1, 5), refusal: "different records"},
		"an older copy":             {a: instance("a stopped primary", 1, 5), b: instance("b stopped replica", 1, 9), leader: "b"},
		"an older copy has run":     {a: instance("a stopped primary diverged", 1, 5), b: instance("b stopped replica", 1, 9), refusal: "different records"},
		"a slot of an older copy":   {a: instance("a stopped primary slot", 1, 5), b: instance("b stopped replica", 1, 9), refusal: "lacks replication slots that the primary a on a has: cdc"},
		"that slot is given up":     {a: instance("a stopped primary slot", 1, 5), b: instance("b stopped replica", 1, 9), waive: "a", leader: "b"},
		"that slot is permanent":    {a: instance("a stopped primary slot", 1, 5), b: instance("b stopped replica", 1, 9), config: `{"slots":{"cdc":{}}}`, leader: "b"},
		"it streams, but is ahead":  {a: instance("a running primary feeds", 1, 8), b: instance("b running replica streaming", 1, 9), refusal: "b on b has WAL"},
		"a record of release 6":     {a: instance("a running primary recycled", 1, 29), b: instance("b stopped replica", 1, 9), pause: aWasAt5, refusal: "earlier in this recovery"},
		"which the bytes refute":    {a: instance("a running primary", 1, 29), b: instance("b stopped replica", 1, 9), pause: aWasAt5, leader: "a"},
		"it hangs at its start":     {a: instance("a stopped replica", 1, 5), b: instance("b replica starting", 1, 9), waive: "b", leader: "a"},
		"given up, but it is back":  {a: instance("a running replica", 1, 5), b: instance("b stopped primary answering", 1, 9), pause: view.Pause{Missing: []string{"b"}}, waive: "b", leader: "b"},
		"another database":          {a: instance("a running primary", 1, 9), b: instance("b stopped replica foreign", 2, 9), refusal: "system identifiers"},

		"it cannot start":          {a: instance("a stopped replica", 1, 5), b: instance("b stopped replica", 1, 9), waive: "b", leader: "a"},
		"given up, but it runs":    {a: instance("a stopped replica", 1, 5), b: instance("b running replica", 1, 9), waive: "b", leader: "b"},
		"nofailover has the most":  {a: instance("a stopped replica nofailover", 1, 9), b: instance("b running replica", 1, 5), refusal: "tags forbid"},
		"nofailover is given up":   {a: instance("a stopped replica nofailover", 1, 9), b: instance("b running replica", 1, 5), waive: "a", leader: "b"},
		"disabled has the most":    {a: instance("a stopped primary disabled", 1, 9), b: instance("b running replica", 1, 5), refusal: "Patroni is disabled"},
		"disabled has as much":     {a: instance("a stopped primary disabled", 1, 9), b: instance("b stopped replica", 1, 9), leader: "b"},
		"a standby cluster":        {a: instance("a running replica", 1, 9), b: instance("b running replica", 1, 5), config: standby, leader: "a"},
		"a promoted standby":       {a: instance("a stopped primary", 2, 9), b: instance("b running replica", 1, 5), config: standby, refusal: "has standby_cluster"},
		"a standby was unread":     {a: instance("a running replica", 2, 9), b: instance("b stopped replica", 1, 5), config: standby, pause: view.Pause{MayHaveNewerConfig: []string{"b"}}, refusal: "may be outdated"},
		"the config of a replica":  {a: instance("a stopped primary", 1, 9), b: instance("b stopped replica", 1, 5), pause: view.Pause{MayHaveNewerConfig: []string{"a"}}, refusal: "may be outdated"},
		"the config of a snapshot": {a: instance("a running primary", 1, 9), b: instance("b stopped replica", 1, 5), pause: view.Pause{ConfigDoubt: "old"}, refusal: "may be outdated"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, instances := range [][]Instance{{c.a, c.b}, {c.b, c.a}} {
				scope := Scope{Prefix: "/pg/shop/", Instances: instances, keys: map[string]string{"config": c.config}}
				p, refusal := decideWith(scope, c.pause, strings.Fields(c.waive))
				if c.leader != "" {
					require.Nil(t, refusal)
					require.Equal(t, c.leader, p.Primary.Name)
					continue
				}
				require.NotNil(t, refusal, "%s is chosen", p.Primary)
				require.Contains(t, refusal.Found, c.refusal)
				require.Regexp(t, "-waive=|same command again", refusal.Hint.String())
				require.NotContains(t, refusal.Hint.String(), "empty")
			}
		})
	}
}

// decideWith applies the rule and the safeguards, with waivers for some hosts.
func decideWith(s Scope, pause view.Pause, givenUp []string) (Paused, *plan.Refusal) {
	var v view.View
	waived := advice.WaiversPerHost(safeguard.PostgresLeader, givenUp)
	v.WaivedSafeguards = waived
	p := newPaused(v, s, pause)
	for _, guard := range safeguardsFor(func(view.View) (Paused, bool) { return p, true }) {
		if refusals := plan.RefusalsIn(plan.UnwaivedError(guard, guard.Holds(v), waived)); len(refusals) > 0 {
			return p, refusals[0]
		}
	}
	return p, nil
}

func TestNoSlotOnDiskIsDropped(t *testing.T) {
	primary, replica := instance("a running primary", 1, 9), instance("PG-2 stopped replica", 1, 5)
	primary.Data.Slots, replica.Data.Slots = []string{"cdc", "known", "pg_2"}, []string{"cdc", "other"}
	p := Paused{
		Scope:    Scope{Instances: []Instance{primary, replica}, keys: map[string]string{"config": `{"pause":"on","slots":{"known":{}}}`}},
		Decision: Decision{Primary: primary},
	}
	config, kept := p.ResumedConfig()
	require.JSONEq(t, `{"slots":{"known":{}},"ignore_slots":[{"name":"cdc","kept_by":"etcdrill"}]}`, config)
	require.Equal(t, []string{"cdc"}, kept)

	p.ConfigDoubt = "old"
	_, kept = p.ResumedConfig()
	require.Equal(t, []string{"cdc", "other"}, kept)

	p.keys["status"] = `{"retain_slots":["other"]}`
	_, kept = p.ResumedConfig()
	require.Equal(t, []string{"cdc"}, kept, "Patroni has made that slot for a name that the seed had guessed")
}

func TestKeptSlots(t *testing.T) {
	const config = `{"slots":{"now_permanent":{}},"ignore_slots":[{"name":"of_the_user"},{"name":"a$$","kept_by":"etcdrill"},
		{"name":"unknown","kept_by":"etcdrill"},{"name":"now_permanent","kept_by":"etcdrill"}]}`
	require.Equal(t, []KeptSlot{{Name: "unknown"}}, KeptSlots(config))
}

func TestTheConfigurationOfAStoppedReplicaIsOutdated(t *testing.T) {
	const old, present = `{"postgresql":{"parameters":{"work_mem":"4MB"}}}`, `{"postgresql":{"parameters":{"work_mem":"8MB"}}}`
	for name, c := range map[string]struct {
		primaryEnd pgdata.LSN
		isOwn      bool
		snapshot   string
		taken      int64
		isDoubt    bool
	}{
		"the snapshot agrees":             {9, false, present, 150, false},
		"the primary has saved it":        {9, true, "", 0, false},
		"it has come with a base backup":  {9, false, "", 0, true},
		"the snapshot is older than both": {9, false, present, 10, true},
		"it is a former primary":          {3, true, present, 150, true},
		"the primary is an older copy":    {3, true, "", 0, true},
	} {
		primary, replica := instance("a stopped primary", 1, c.primaryEnd), instance("b stopped replica", 1, 5)
		primary.Data.Config, primary.Data.ConfigIsOwn, primary.configSaved = []byte(present), c.isOwn, time.Unix(100, 0)
		replica.Data.Config, replica.configSaved = []byte(old), time.Unix(20, 0)
		scope := Scope{Instances: []Instance{primary, replica}, keys: map[string]string{"config": c.snapshot}}
		config, doubts := scope.presentConfig(view.View{}, time.Unix(c.taken, 0))
		require.JSONEq(t, present, config.String(), name)
		require.Equal(t, c.isDoubt, doubts.ConfigDoubt != "", "%s: %s", name, doubts.ConfigDoubt)
	}
}

func TestConfigurationsThatDisagreeAreADoubt(t *testing.T) {
	const old, present = `{"slots":{}}`, `{"slots":{"cdc":{}}}`
	withCopy := func(name, config string, saved int64) Instance {
		i := instance(name+" running replica", 1, 5)
		i.Data.Config, i.configSaved = []byte(config), time.Unix(saved, 0)
		return i
	}
	for name, c := range map[string]struct {
		instances []Instance
		snapshot  string
		taken     int64
		isDoubt   bool
	}{
		"an older snapshot":     {[]Instance{withCopy("a", present, 100), withCopy("b", present, 90)}, old, 50, false},
		"a newer snapshot":      {[]Instance{withCopy("a", old, 100)}, present, 150, true},
		"a copy from a backup":  {[]Instance{withCopy("a", old, 120), withCopy("b", present, 100)}, present, 150, true},
		"a copy that is behind": {[]Instance{withCopy("a", old, 20), withCopy("b", present, 100)}, old, 50, true},
	} {
		scope := Scope{Instances: c.instances, keys: map[string]string{"config": c.snapshot}}
		config, doubts := scope.presentConfig(view.View{}, time.Unix(c.taken, 0))
		require.JSONEq(t, present, config.String(), name)
		require.Equal(t, c.isDoubt, strings.HasSuffix(doubts.ConfigDoubt, "differs in slots"), "%s: %s", name, doubts.ConfigDoubt)
	}
}

func TestARunningPrimaryKeepsItsKeys(t *testing.T) {
	primary := instance("a running primary", 1, 9)
	for words, want := range map[string]string{
		"b stopped replica foreign": "a",
		"b stopped primary":         "a",
		"b running replica":         placeholder, // Patroni would rewind it
	} {
		scope := Scope{Instances: []Instance{instance(words, 2, 29), primary}}
		require.Equal(t, want, scope.leaderKey(nil, view.Pause{}, false).Value, words)
		require.Equal(t, "1", scope.systemID(view.Pause{}), words)
	}
}

// A primary that somebody starts to look at its rows must not get the key: the others would be rewound.
func TestNoInstanceCanTakeTheKeyOfAPausedScope(t *testing.T) {
	keyWith := func(a, b Instance) string {
		return Scope{Instances: []Instance{a, b}}.leaderKey(nil, view.Pause{}, false).Value
	}
	require.Equal(t, placeholder, keyWith(instance("a running replica", 1, 9), instance("b stopped primary", 2, 8)))
	require.Equal(t, placeholder, keyWith(instance("a running replica", 1, 9), instance("b silent", 0, 0)))
	require.Empty(t, keyWith(instance("a running replica streaming", 1, 9), instance("b silent", 0, 0)), "b serves")
}

func TestThePauseRecordsInstancesThatHaveDiverged(t *testing.T) {
	primary, silent := instance("a running primary", 1, 5), instance("c silent", 0, 0)
	lagging := instance("d stopped replica", 1, 2)
	for name, other := range map[string]Instance{
		"it has other records":     instance("b stopped replica diverged", 1, 4),
		"the primary is behind it": instance("b stopped replica", 1, 9),
	} {
		scope := Scope{Instances: []Instance{primary, other, silent, lagging}}
		_, pause := scope.newPause(emptySite(view.View{}), view.Saved{})
		require.Len(t, pause.Diverged, 2, name)
		require.Equal(t, primary.tail, pause.Diverged[0].Tail, name)
		require.Equal(t, recorded(other).Diverged, pause.Diverged[1:], name)
		require.Equal(t, []string{"c"}, pause.Missing)
		require.Empty(t, Decide(scope, pause, nil).newlyDiverged, "the first tail stays")
	}
	_, pause := Scope{Instances: []Instance{primary, silent, lagging}}.newPause(emptySite(view.View{}), view.Saved{})
	require.Empty(t, pause.Diverged)

	unread := []Instance{instance("a running primary unreadable", 1, 5), instance("b replica by hand", 1, 9)}
	_, pause = Scope{Instances: unread}.newPause(emptySite(view.View{}), view.Saved{})
	require.Empty(t, pause.Diverged, "a comparison that fails is a doubt only for this run")
}

func TestADemotedPrimaryStaysADoubtOnceItHasAnUpstream(t *testing.T) {
	impostor := instance("a running primary recycled", 1, 9)
	scope := Scope{Instances: []Instance{impostor, instance("b running replica demoted", 1, 5)}}
	_, pause := scope.newPause(emptySite(view.View{}), view.Saved{})

	scope.Instances[1] = instance("b running replica following", 1, 5)
	_, refusal := decideWith(scope, view.Pause{Diverged: pause.Diverged}, nil)
	require.NotNil(t, refusal)
	require.Contains(t, refusal.Found, "earlier in this recovery")
}

func TestAReplicaHasAtLeastWhatItHasReplayed(t *testing.T) {
	i := instance("a running replica demoted", 1, 9)
	i.Data.Timeline, i.Status.Written, i.Status.Replayed = 1, 50, 50
	i.readWAL(i.inspection)
	require.EqualValues(t, 50, i.WAL.End)
}

func TestADivergenceIsNotHeldAgainstAThirdInstance(t *testing.T) {
	follower, impostor := instance("c stopped replica", 1, 5), instance("b stopped replica diverged", 1, 9)
	scope := Scope{Instances: []Instance{instance("a running primary", 1, 6), impostor, follower}}
	_, pause := scope.newPause(emptySite(view.View{}), view.Saved{})
	require.Len(t, pause.Diverged, 3)

	scope.Instances[0] = instance("a running primary recycled", 1, 29)
	p, refusal := decideWith(scope, view.Pause{Diverged: pause.Diverged}, []string{"b"})
	require.Nil(t, refusal)
	require.Equal(t, "a", p.Primary.Name)
}

func TestTheUpstreamOfAReplicaIsAnInstance(t *testing.T) {
	replica := instance("a running replica", 1, 5)
	replica.Data.Upstream = "10.0.0.2"
	s := siteOf(view.View{}, map[string][]Instance{"/pg/a/": {replica}})
	unknown := Decide(s.scope("/pg/a/", nil, nil, nil), view.Pause{}, nil).Doubts
	require.Len(t, unknown, 1)
	require.Equal(t, "10.0.0.2", unknown[0].Host)
}

// The primary's host answers, but its Patroni is stopped and its configuration is not found.
func TestAHostThatShowsNoInstanceMayHaveMoreRows(t *testing.T) {
	const former = "10.0.0.2"
	v := view.View{Hosts: []view.HostView{{Name: former}}}
	replica := instance("a running replica", 1, 5)
	streaming := replica
	streaming.Data.Upstream = former
	for name, c := range map[string]struct {
		instance   Instance
		remembered []string
	}{
		"the pause remembers it":    {replica, []string{former}},
		"a replica has it upstream": {streaming, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteOf(v, map[string][]Instance{"/pg/a/": {c.instance}})
			unknown := Decide(s.scope("/pg/a/", nil, nil, c.remembered), view.Pause{}, nil).Doubts
			require.Len(t, unknown, 1)
			require.Equal(t, former+": no instance was found", unknown[0].Describe())
		})
	}
}

func TestAHostOfAnotherScopeIsNoDoubt(t *testing.T) {
	const other = "10.0.0.2"
	hosts := []string{other}
	for name, c := range map[string]struct {
		pause    view.Pause
		upstream string
		instance string
		promoted bool
		doubts   int
	}{
		"it was silent":                      {pause: view.Pause{Hosts: hosts, Missing: hosts}},
		"it had an instance of this scope":   {pause: view.Pause{Hosts: hosts}, doubts: 1},
		"it was silent, and has no data":     {pause: view.Pause{Hosts: hosts, Missing: hosts}, instance: "empty", doubts: 1},
		"this scope was its standby cluster": {upstream: other, promoted: true},
		"the primary's namespace was edited": {upstream: other, doubts: 1},
		"the upstream has another database":  {upstream: other, promoted: true, instance: "foreign", doubts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			replica := instance("a running replica", 1, 5)
			replica.Data.Upstream = c.upstream
			outsider := instance(other+" running primary "+c.instance, 1, 5)
			outsider.Config.PostgresConnect = other + ":5432"
			byPrefix := map[string][]Instance{"/pg/a/": {replica}, "/pg/b/": {outsider}}
			if c.promoted {
				byPrefix["/pg/a/"] = []Instance{replica, instance("b stopped primary", 2, 9)}
			}
			s := siteOf(view.View{Hosts: []view.HostView{{Name: other}}}, byPrefix)
			c.pause.Prefix = "/pg/a/"
			scope := s.scope("/pg/a/", nil, nil, s.rememberedBy(c.pause))
			require.Len(t, Decide(scope, c.pause, nil).Doubts, c.doubts)
		})
	}
}

func TestADoubtNamesTheOtherNamespaceOfItsHost(t *testing.T) {
	stray := instance("b running primary", 1, 9)
	stray.Config.Prefix = "/service/shop/"
	s := siteOf(view.View{Hosts: []view.HostView{{Name: "b"}}}, map[string][]Instance{
		"/pg/shop/":      {instance("a running replica", 1, 5)},
		"/service/shop/": {stray},
	})
	p := newPaused(s.view, s.scope("/pg/shop/", nil, nil, []string{"b"}), view.Pause{})
	require.Len(t, p.Doubts, 1)
	require.Contains(t, p.Doubts[0].Describe(), "the Patroni there uses /service/shop/")
	require.Contains(t, p.refusalFor(p.Doubts[0]).Hint.String(), "wrong scope or namespace")
}

func TestPatronictlForAScopeWithoutInstances(t *testing.T) {
	for prefix, want := range map[string]string{
		"/pg/shop/":   "patronictl resume shop",
		"/pg/shop/2/": "patronictl resume shop --group 2",
	} {
		p := Paused{Scope: Scope{Prefix: prefix}}
		require.Equal(t, want, p.patroni().Ctl("resume").Shell)
	}
}

// Host b has two instances. The one of this scope has no data at first, and is not found at all later.
func TestASecondInstanceDoesNotHideAMissingOne(t *testing.T) {
	old, unmounted := instance("a stopped primary", 1, 5), instance("b empty", 0, 0)
	unmounted.Config.Prefix = "/pg/a/"
	_, pause := Scope{Prefix: "/pg/a/", Instances: []Instance{old, unmounted}}.newPause(emptySite(view.View{}), view.Saved{})
	s := siteOf(view.View{}, map[string][]Instance{"/pg/a/": {old}, "/pg/b/": {instance("b running primary foreign", 1, 5)}})
	require.Equal(t, []string{"a", "b"}, s.rememberedBy(pause))
	require.Len(t, Decide(s.scope("/pg/a/", nil, pause.Named, s.rememberedBy(pause)), pause, nil).Doubts, 1)
}

func TestTheInventoryKeepsAHostInItsScope(t *testing.T) {
	for cluster, doubts := range map[string]int{"shop": 1, "other": 0} {
		var v view.View
		v.Wanted.Hosts = []inventory.Host{{Name: "b", Vars: map[string]any{"pg_cluster": cluster}}}
		v.Wanted.Postgres = []inventory.Postgres{{Host: "b", Cluster: cluster}}
		s := siteOf(v, map[string][]Instance{
			"/pg/shop/":  {instance("a stopped primary", 1, 5)},
			"/pg/other/": {instance("b stopped primary", 2, 9)},
		})
		require.Len(t, Decide(s.scope("/pg/shop/", nil, nil, nil), view.Pause{}, nil).Doubts, doubts, cluster)
	}
}

func TestScopesOfASnapshot(t *testing.T) {
	snapshot := view.WithPatroniKeys(view.Saved{}, map[string]string{
		"/shop/initialize":        "7000000000000000001",
		"/shop/config":            `{"ttl":60,"pause":true}`,
		"/pg/citus/1/members/w-1": `{"api_url":"http://10.0.0.7:8008/patroni"}`,
		"/app/config":             `{"color":"red"}`,
		"/app/members/alice":      `{}`,
	})
	scopes := Scopes(view.View{}, snapshot)
	require.Len(t, scopes, 2)
	require.Equal(t, "citus/1", scopes[0].Name())
	require.Equal(t, "10.0.0.7", scopes[0].Instances[0].Host)

	written := map[string]string{}
	for _, edit := range NewSeed(view.View{}, snapshot).Edits {
		if !edit.Delete {
			written[edit.Key] = edit.Value
		}
	}
	require.JSONEq(t, `{"ttl":60,"pause":"on"}`, written["/shop/config"])
	require.Contains(t, written[view.PauseKeys+"/shop/"], "config_doubt")
	require.Contains(t, written, "/pg/citus/1/initialize")
	require.NotContains(t, written, "/shop/leader")
}

func TestThePauseRecordsTheWALOfTheSnapshot(t *testing.T) {
	saved := view.Saved{Leaders: map[string]string{"/shop/leader": "b"}}
	seed := NewSeed(view.View{}, view.WithPatroniKeys(saved, map[string]string{
		"/shop/initialize": "7000000000000000001",
		"/shop/members/b":  `{"api_url":"http://10.0.0.7:8008/patroni","timeline":2,"xlog_location":900}`,
		"/shop/history":    `[[1,700,"no recovery target specified","1970-01-01T00:00:50Z","b"],["wrong"]]`,
	}))
	const id = "7000000000000000001"
	promoted := time.Unix(50, 0).UTC()
	require.Equal(t, &view.InstanceWAL{Name: "b", WAL: pgdata.WAL{SystemID: id, Timeline: 2, End: 900}}, seed.Pauses[0].Leader)
	require.Equal(t, []view.Failover{{SystemID: id, Fork: pgdata.Fork{From: 1, At: 700}, Time: promoted}}, seed.Pauses[0].Failovers)
}

// siteOf returns a site with some instances, by the prefix of their scope.
func siteOf(v view.View, byPrefix map[string][]Instance) site {
	s := emptySite(v)
	for prefix, instances := range byPrefix {
		for _, i := range instances {
			i.Config.Prefix = prefix
			s.add(i)
		}
	}
	return s
}
