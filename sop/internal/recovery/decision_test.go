package recovery

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// instance builds an instance from words such as "a stopped primary".
func instance(words string, timeline int, position int64) Instance {
	name, _, _ := strings.Cut(words, " ")
	is := func(word string) bool { return strings.Contains(words, word) }
	i := Instance{Host: name, Name: name}
	i.Config.Path = "/etc/patroni.yml"
	switch {
	case is("silent"):
		i.Unread = errors.New("silent")
		return i
	case is("empty"), is("unmounted"):
		i.Data.Exists = is("empty")
		return i
	}
	control := pgdata.Control{SystemID: "1", InRecovery: is("replica"), Timeline: timeline, Checkpoint: pgdata.LSN(position)}
	i.Data = pgdata.Dir{Exists: true, HasData: true, Control: control, StartsAsStandby: is("replica") && !is("no-signal")}
	i.Status.State = "stopped"
	if is("running") {
		i.Status.State, i.Status.Timeline, i.Status.Written, i.Status.Role = "running", timeline, position, "replica"
	}
	if is("running primary") {
		i.Status.Role = "primary"
	}
	if is("foreign") {
		i.Data.SystemID = "2"
	}
	if is("heard") {
		i.Data.NewestHistory = timeline + 1
	}
	if is("feeds") {
		i.Status.Senders = []Sender{{Name: "b"}}
	}
	if is("nofailover") {
		i.Status.Tags.Priority = new(0)
	}
	if is("slot") {
		i.Data.Slots = []string{"cdc"}
	}
	return i
}

func describe(d Decision) string {
	var words []string
	if d.Primary.Name != "" {
		words = append(words, "primary "+d.Primary.Name)
	}
	for _, i := range d.ToStart {
		words = append(words, "start "+i.Name)
	}
	for _, i := range d.Unknown {
		words = append(words, "unknown "+i.Name)
	}
	if d.Conflict != "" {
		words = append(words, "conflict")
	}
	if d.ConfigDoubt != "" {
		words = append(words, "config")
	}
	return strings.Join(words, ", ")
}

func TestDecide(t *testing.T) {
	const standby = `{"standby_cluster":{"host":"source"}}`
	demotedA, confirmedA := view.Pause{Primary: "a"}, view.Pause{Primary: "a", Confirmed: true}
	for name, c := range map[string]struct {
		a, b   Instance
		pause  view.Pause
		config string
		want   string
	}{
		"a running primary":         {a: instance("a running primary", 1, 9), b: instance("b stopped replica", 1, 5), want: "primary a"},
		"a crashed primary":         {a: instance("a stopped primary", 1, 5), b: instance("b running replica", 1, 5), want: "primary a, start a"},
		"a replaced primary":        {a: instance("a stopped primary", 1, 5), b: instance("b running replica", 2, 9), want: "primary b"},
		"an old crashed primary":    {a: instance("a stopped primary", 1, 5), b: instance("b stopped primary", 2, 9), want: "primary b, start b"},
		"a dead branch":             {a: instance("a stopped primary", 1, 9), b: instance("b stopped primary", 2, 5), want: "conflict"},
		"a dead branch, when idle":  {a: instance("a running replica", 1, 5), b: instance("b running replica", 2, 9), pause: demotedA, want: "conflict"},
		"equal WAL, and a slot":     {a: instance("a running replica", 1, 9), b: instance("b running replica slot", 1, 9), want: "primary b"},
		"demoted, a missing disk":   {a: instance("a running replica", 1, 9), b: instance("b unmounted", 0, 0), pause: demotedA, want: "primary a, unknown b"},
		"a silent standby":          {a: instance("a stopped replica", 1, 5), b: instance("b silent", 0, 0), config: standby, pause: view.Pause{MayHaveNewerConfig: []string{"b"}}, want: "unknown b, config"},
		"a standby that was unread": {a: instance("a running replica", 2, 9), b: instance("b stopped replica", 1, 5), config: standby, pause: view.Pause{MayHaveNewerConfig: []string{"a"}}, want: "config"},
		"a later history file":      {a: instance("a stopped primary", 1, 9), b: instance("b stopped replica heard", 1, 5), want: "start b"},
		"stopped replicas":          {a: instance("a stopped replica", 1, 5), b: instance("b running replica", 1, 9), want: "start a"},
		"the most WAL":              {a: instance("a running replica", 1, 5), b: instance("b running replica", 1, 9), pause: demotedA, want: "primary b"},
		"equal WAL":                 {a: instance("a running replica", 1, 9), b: instance("b running replica", 1, 9), pause: view.Pause{Primary: "b"}, want: "primary b"},
		"a demoted primary":         {a: instance("a running replica", 1, 9), b: instance("b stopped replica", 1, 5), pause: demotedA, want: "primary a"},
		"a silent host":             {a: instance("a running replica", 1, 9), b: instance("b silent", 0, 0), pause: demotedA, want: "primary a, unknown b"},
		"an unconfirmed primary":    {a: instance("a running primary", 1, 9), b: instance("b silent", 0, 0), want: "primary a, unknown b"},
		"a confirmed primary":       {a: instance("a running primary", 1, 9), b: instance("b silent", 0, 0), pause: confirmedA, want: "primary a"},
		"a silent host streams":     {a: instance("a running primary feeds", 1, 9), b: instance("b silent", 0, 0), want: "primary a"},
		"a wiped replica":           {a: instance("a stopped primary", 1, 9), b: instance("b empty", 0, 0), want: "primary a, start a"},
		"a wiped primary":           {a: instance("a running replica", 1, 9), b: instance("b empty", 0, 0), want: "primary a, unknown b"},
		"a missing disk":            {a: instance("a stopped primary", 1, 9), b: instance("b unmounted", 0, 0), want: "primary a, start a, unknown b"},
		"two running primaries":     {a: instance("a running primary", 2, 9), b: instance("b running primary", 1, 5), want: "conflict"},
		"two crashed primaries":     {a: instance("a stopped primary", 1, 9), b: instance("b stopped primary", 1, 5), want: "conflict"},
		"a stale running primary":   {a: instance("a running primary", 1, 9), b: instance("b stopped replica", 2, 5), want: "conflict"},
		"a rolled back primary":     {a: instance("a stopped primary", 1, 5), b: instance("b stopped replica", 1, 9), want: "conflict"},
		"an interrupted rewind":     {a: instance("a stopped primary heard", 1, 9), b: instance("b running replica", 2, 9), want: "conflict"},
		"another database":          {a: instance("a running primary", 1, 9), b: instance("b stopped replica foreign", 1, 5), want: "conflict"},
		"no standby.signal":         {a: instance("a stopped replica no-signal", 1, 5), b: instance("b running replica", 1, 9), want: "conflict"},
		"nofailover has the most":   {a: instance("a running replica nofailover", 1, 9), b: instance("b running replica", 1, 5), want: "conflict"},
		"a standby cluster":         {a: instance("a stopped replica", 1, 9), b: instance("b running replica", 1, 5), config: standby, want: ""},
		"a promoted standby":        {a: instance("a stopped primary", 2, 9), b: instance("b running replica", 1, 5), config: standby, want: "conflict"},
		"the config of a replica":   {a: instance("a stopped primary", 1, 9), b: instance("b empty", 0, 0), pause: view.Pause{MayHaveNewerConfig: []string{"a"}}, want: "primary a, start a, config"},
		"the config of a snapshot":  {a: instance("a running primary", 1, 9), b: instance("b empty", 0, 0), pause: view.Pause{ConfigDoubt: "old"}, want: "primary a, config"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, instances := range [][]Instance{{c.a, c.b}, {c.b, c.a}} {
				scope := Scope{Instances: instances, keys: map[string]string{"config": c.config}}
				require.Equal(t, c.want, describe(Decide(scope, c.pause)))
			}
		})
	}
}

func TestADoubtedConfigDropsNoSlot(t *testing.T) {
	primary := instance("a running primary", 1, 9)
	primary.Data.Slots = []string{"cdc", "known", "pg_2"}
	p := Paused{
		Scope:    Scope{Instances: []Instance{primary, {Name: "PG-2"}}, keys: map[string]string{"config": `{"pause":"on","slots":{"known":{}}}`}},
		Decision: Decision{Primary: primary, ConfigDoubt: "old"},
	}
	config, kept := p.ResumedConfig()
	require.JSONEq(t, `{"slots":{"known":{}},"ignore_slots":[{"name":"cdc"}]}`, config)
	require.Equal(t, []string{"cdc"}, kept)
}

func TestASnapshotMayHaveANewerConfigThanAStoppedInstance(t *testing.T) {
	stopped := instance("a stopped replica", 1, 5)
	stopped.Status, stopped.Data.Config, stopped.configSaved = Status{}, []byte(`{"slots":{}}`), time.Unix(100, 0)
	scope := Scope{Instances: []Instance{stopped}, keys: map[string]string{"config": `{"slots":{"cdc":{}}}`}}

	config, doubts := scope.presentConfig(view.View{}, time.Unix(50, 0))
	require.JSONEq(t, `{"slots":{}}`, config.String())
	require.Empty(t, doubts.ConfigDoubt)

	config, doubts = scope.presentConfig(view.View{}, time.Unix(150, 0))
	require.JSONEq(t, `{"slots":{"cdc":{}}}`, config.String())
	require.NotEmpty(t, doubts.ConfigDoubt)
}

func TestTheUpstreamOfAReplicaIsAnInstance(t *testing.T) {
	replica := instance("a running replica", 1, 5)
	replica.Data.Upstream = "10.0.0.2"
	s := site{byPrefix: map[string][]Instance{"/pg/a/": {replica}}}
	unknown := Decide(s.scope("/pg/a/", nil, nil, nil), view.Pause{}).Unknown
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
			s := site{view: v, byPrefix: map[string][]Instance{"/pg/a/": {c.instance}}}
			unknown := Decide(s.scope("/pg/a/", nil, nil, c.remembered), view.Pause{}).Unknown
			require.Len(t, unknown, 1)
			require.Equal(t, former+": no instance was found", unknown[0].Describe())
		})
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
