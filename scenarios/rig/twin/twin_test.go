package twin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
)

const first, second, third = "10.0.0.1", "10.0.0.2", "10.0.0.3"

var taken = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// An edit changes a healthy voter.
type edit = func(h *capture.Host)

func healthy(*capture.Host)          {}
func learner(h *capture.Host)        { h.Member.Learner = true }
func unstarted(h *capture.Host)      { h.Member.Unstarted = true }
func unlisted(h *capture.Host)       { h.Member = nil }
func stopped(h *capture.Host)        { h.Service = capture.Stopped }
func lagging(h *capture.Host)        { h.Member.Behind = 9 }
func noVersion(h *capture.Host)      { h.Version = "" }
func service(s capture.Service) edit { return func(h *capture.Host) { h.Service = s } }
func data(d capture.Data) edit       { return func(h *capture.Host) { h.Data = d } }
func reach(r capture.Reach) edit     { return func(h *capture.Host) { h.Reach = r } }
func cutFrom(others ...string) edit  { return func(h *capture.Host) { h.CutOff = others } }
func peerURL(url string) edit        { return func(h *capture.Host) { h.Installation.PeerURL = url } }
func clientURL(url string) edit      { return func(h *capture.Host) { h.Installation.ClientURL = url } }

func expiresIn(d time.Duration) edit {
	return func(h *capture.Host) { h.CertificateExpires = taken.Add(d) }
}

func all(edits ...edit) edit {
	return func(h *capture.Host) {
		for _, e := range edits {
			e(h)
		}
	}
}

var plainHTTP = all(peerURL("http://10.0.0.1:2380"), clientURL("http://10.0.0.1:2379"))

// captureOf returns three members as Pigsty installs them. The first edit is for the first host, and so on.
func captureOf(t *testing.T, edits ...edit) *capture.Capture {
	c := &capture.Capture{Group: "etcd", Taken: taken, Admin: capture.Admin{CA: "key"}}
	inventory := "all:\n vars: {etcd_version: 3.6.1, etcd_root_password: hidden}\n children:\n  etcd:\n   hosts:\n"
	for i, name := range []string{first, second, third} {
		inventory += fmt.Sprintf("    %s: {etcd_seq: %d}\n", name, i+1)
		c.Hosts = append(c.Hosts, capture.Host{
			Name: name, Address: name, Version: "3.6.1",
			Member: &capture.Member{}, Service: capture.Running, Data: capture.Own,
			Installation: &capture.Installation{
				PeerURL: "https://" + name + ":2380", ClientURL: "https://" + name + ":2379",
			},
		})
	}
	for i, e := range edits {
		e(&c.Hosts[i])
	}
	require.NoError(t, c.SetInventory([]byte(inventory)))
	return c
}

func twinOf(t *testing.T, edits ...edit) *Twin {
	twin, err := New(captureOf(t, edits...))
	require.NoError(t, err)
	return twin
}

// numbers abbreviates hosts to their last digits.
func numbers(hosts []capture.Host) (digits string) {
	for _, h := range hosts {
		digits += strings.TrimPrefix(h.Name, "10.0.0.")
	}
	return digits
}

func TestQuorumAndBrokenMembers(t *testing.T) {
	for name, c := range map[string]struct {
		hosts  []edit
		quorum bool
		broken string
	}{
		"all serve":                       {nil, true, ""},
		"one is stopped":                  {[]edit{stopped}, true, "1"},
		"two are stopped":                 {[]edit{stopped, stopped}, false, "123"},
		"two hosts are off":               {[]edit{reach(capture.Down), reach(capture.Down)}, false, "123"},
		"two are hidden from the admin":   {[]edit{reach(capture.Hidden), reach(capture.NoClientPort)}, true, "12"},
		"only SSH fails":                  {[]edit{reach(capture.NoSSH)}, true, ""},
		"data deleted under a member":     {[]edit{data(capture.Deleted)}, true, ""},
		"corrupt data":                    {[]edit{data(capture.Corrupt)}, true, "1"},
		"learners need no vote":           {[]edit{learner, learner}, true, "12"},
		"an unstarted voter counts":       {[]edit{unstarted, unlisted}, false, "13"},
		"a former member":                 {[]edit{unlisted}, true, ""},
		"an expired certificate":          {[]edit{expiresIn(-time.Hour), expiresIn(time.Hour)}, true, "1"},
		"one reaches no other":            {[]edit{cutFrom(second, third)}, true, "1"},
		"no other reaches one":            {[]edit{cutFrom(third), cutFrom(third)}, true, "3"},
		"only a stopped one reaches both": {[]edit{stopped, cutFrom(third)}, false, "123"},
	} {
		twin := twinOf(t, c.hosts...)
		require.Equal(t, c.quorum, twin.HasQuorum(), name)
		require.Equal(t, c.broken, numbers(twin.Broken()), name)
	}
}

func TestWhichProcessesRun(t *testing.T) {
	setAside := func(h *capture.Host) { h.Has = []capture.Part{capture.SetAside} }
	for name, c := range map[string]struct {
		host                            edit
		isInitial, starts, keepsRunning bool
	}{
		"a voter":             {healthy, true, true, true},
		"a hung voter":        {service(capture.Hung), true, true, true},
		"corrupt data":        {data(capture.Corrupt), true, true, true},
		"deleted data":        {data(capture.Deleted), true, true, true},
		"a damaged WAL":       {data(capture.DamagedWAL), true, true, false},
		"a stopped voter":     {stopped, true, true, false},
		"a host that is off":  {reach(capture.Down), true, true, false},
		"a learner":           {learner, false, true, true},
		"an unstarted member": {all(unstarted, data("")), false, false, false},
		"a former member":     {unlisted, true, true, false},
		"data set aside":      {all(unlisted, data(""), setAside), true, true, false},
		"another cluster":     {all(unlisted, data(capture.Foreign)), false, true, false},
		"a spare host":        {all(unlisted, data("")), false, false, false},
	} {
		h := captureOf(t, c.host).Hosts[0]
		require.Equal(t, c.isInitial, isInitialMember(h), name)
		require.Equal(t, c.starts, runsAtFirst(h), name)
		require.Equal(t, c.keepsRunning, keepsRunning(h), name)
	}
}

func TestOrderOfFailure(t *testing.T) {
	for name, c := range map[string]struct {
		hosts []edit
		order string
	}{
		"the leader is last":                {nil, "231"},
		"unless it is stopped":              {[]edit{stopped}, "123"},
		"the most behind is first":          {[]edit{healthy, stopped, all(stopped, lagging)}, "321"},
		"no data is before old data":        {[]edit{healthy, all(stopped, lagging), data("")}, "321"},
		"a minority is before the majority": {[]edit{healthy, healthy, cutFrom(first, second)}, "321"},
		"only voters":                       {[]edit{healthy, learner, unlisted}, "1"},
	} {
		twin := twinOf(t, c.hosts...)
		twin.Leader = first
		require.Equal(t, c.order, numbers(twin.inOrderOfFailure()), name)
	}
}

func TestMembersMustNoticeAPartition(t *testing.T) {
	twin := twinOf(t, cutFrom(second, third))
	for _, hasLeader := range []bool{true, false} {
		require.Equal(t, !hasLeader, twin.isLeaderStateFinal(twin.Hosts[0], hasLeader))
		require.Equal(t, hasLeader, twin.isLeaderStateFinal(twin.Hosts[1], hasLeader))
	}
}

func TestWhatIsNotReproduced(t *testing.T) {
	unit := func(name string) edit { return func(h *capture.Host) { h.Installation.Unit = name } }
	clients := func(h *capture.Host) { h.Clients = []capture.Client{{Kind: "patroni", Runs: true}, {Kind: "other"}} }
	for name, c := range map[string]struct {
		hosts    []edit
		ca, want string
	}{
		"the usual unit":         {[]edit{unit("etcd.service")}, "key", "^$"},
		"another unit":           {[]edit{unit("dcs.service")}, "key", "^the unit's name dcs.service"},
		"running clients":        {[]edit{clients, clients}, "key", "^the running patroni.*$"},
		"a running member lags":  {[]edit{lagging}, "key", "9 entries behind"},
		"a stopped member lags":  {[]edit{all(lagging, stopped)}, "key", "^$"},
		"a lag without a quorum": {[]edit{lagging, stopped, stopped}, "key", "^$"},
		"no key of the CA":       {nil, "certificate", "without the CA's key"},
		"no key, and no TLS":     {[]edit{plainHTTP}, "", "^$"},
		"no key, and no cluster": {[]edit{unlisted, unlisted, unlisted}, "", "^$"},
	} {
		captured := captureOf(t, c.hosts...)
		captured.Admin.CA = c.ca
		twin, err := New(captured)
		require.NoError(t, err)
		require.Regexp(t, c.want, strings.Join(twin.Unlike, "\n"), name)
	}
}

func TestMissingValues(t *testing.T) {
	spare := all(noVersion, unlisted, data(""))
	for name, c := range map[string]struct {
		host    edit
		version string
	}{
		"its own version":         {func(h *capture.Host) { h.Version = "3.5.9" }, "3.5.9"},
		"a member without a unit": {all(noVersion, service("")), "3.6.1"},
		"a unit without a member": {all(spare, stopped), "3.6.1"},
		"a masked unit":           {all(spare, service(capture.Masked)), ""},
		"an empty host":           {all(spare, service("")), ""},
	} {
		require.Equal(t, c.version, twinOf(t, healthy, c.host).Hosts[1].Version, name)
	}
	require.False(t, twinOf(t, plainHTTP).TLS())
	require.True(t, twinOf(t, peerURL("http://10.0.0.1:2380")).TLS())
	require.True(t, twinOf(t, clientURL("http://10.0.0.1:2379")).TLS())

	hosts := twinOf(t, func(h *capture.Host) { h.Installation.Form = "flags" }).Hosts
	require.Empty(t, hosts[0].Installation.Conf)
	require.Equal(t, config.ConfPath, hosts[1].Installation.Conf)
}

func TestSpareHosts(t *testing.T) {
	c := captureOf(t, func(h *capture.Host) { h.Name = "db1" })
	twin, err := New(c, "db1", first, "fd00::4")
	require.NoError(t, err)
	require.Len(t, twin.Hosts, 4)
	require.Equal(t, "https://[fd00::4]:2380", twin.Hosts[3].Installation.PeerURL)

	_, err = New(c, "db4")
	require.ErrorContains(t, err, "give a spare host by its IP address")
	c.Hosts = nil
	_, err = New(c)
	require.ErrorContains(t, err, "no host with an installation")
}

func TestInventory(t *testing.T) {
	for name, c := range map[string]struct {
		auth, login         bool
		installed, password string
	}{
		"no authentication":         {false, false, "3.6.1", "lab"},
		"a login that works":        {true, true, "3.6.1", "lab"},
		"a login that fails":        {true, false, "3.6.1", "not-lab"},
		"the lab lacks the version": {false, false, "3.7.0", "lab"},
	} {
		twin := twinOf(t)
		twin.Auth = c.auth
		twin.Admin.Login = c.login
		text, err := twin.InventoryFor("lab", []string{c.installed})
		require.NoError(t, err)
		require.Contains(t, string(text), "etcd_root_password: "+c.password, name)
		require.Equal(t, c.installed == "3.6.1", strings.Contains(string(text), "etcd_version"), name)
	}
}

func TestLayoutIsNeededWherePigstyDiffers(t *testing.T) {
	require.Nil(t, twinOf(t).Layout(strings.Clone))
	for name, c := range map[string]struct {
		host      edit
		namedURLs bool
	}{
		"another file":           {func(h *capture.Host) { h.Installation.Conf = "/etc/etcd.env" }, false},
		"another CA":             {func(h *capture.Host) { h.Installation.TLS.CA = "/etc/ca.pem" }, false},
		"another data directory": {func(h *capture.Host) { h.Installation.DataDir = "/srv/etcd" }, false},
		"an alias":               {func(h *capture.Host) { h.Name = "db1" }, false},
		"a named peer URL":       {peerURL("https://db1:2380"), true},
		"a named client URL":     {clientURL("https://db1:2379"), true},
	} {
		cluster := twinOf(t, c.host, unlisted).Layout(strings.Clone)
		require.NotNil(t, cluster, name)
		require.Equal(t, c.namedURLs, cluster.NamedURLs, name)
		require.Len(t, cluster.Members, 2, name)
		require.Len(t, cluster.Spares, 1, name)
	}
	kubespray := twinOf(t, func(h *capture.Host) {
		h.Hostname = "node1"
		h.Installation.TLS.Cert = "/ssl/member-node1.pem"
	})
	require.Equal(t, "/ssl/member-HOST.pem", kubespray.Layout(strings.Clone).Pairs[0].Cert)
}

func TestPatroniNamesItsEndpointAsInProduction(t *testing.T) {
	b := builder{lab: Lab{Password: "lab"}}
	for _, key := range []string{"", "host", "url"} {
		client := capture.Client{Kind: "patroni", EndpointKey: key, UseProxies: key == "", Login: true}
		p, err := config.ParsePatroni(b.clientFile(capture.Host{}, client, []string{"http://10.0.0.1:2379"}))
		require.NoError(t, err)
		require.Equal(t, key == "host", p.OneHost, key)
		require.Equal(t, key == "url", p.ByURL, key)
		require.Equal(t, client.UseProxies, p.UseProxies, key)
		require.Equal(t, "lab", p.Password, key)
	}
}
