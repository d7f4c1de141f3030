package incidents

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// TestRollouts changes the inventory of a healthy cluster of real etcd, and follows status. It interrupts most
// rollouts, and ends with a reboot and the installer's next run. It takes the seeds of TestMistakes.
func TestRollouts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	for seed := *firstMistake; seed < *firstMistake+*mistakeSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := drawRollout(t, seed)
			t.Logf("layout %s: %+v, %q at kill point %d", w.layout, w.wanted, w.sequel, w.killPoint)
			w.run()
		})
	}
}

// wanted is what a rollout puts in the inventory. A zero field leaves its variable unset.
type wanted struct {
	clientPort, peerPort int
	dataDir, walDir      string
	renamed              string // a host
}

const wantedName = "renamed"

// A rollout is a change of the inventory. It has the lab of a mistake, without an edit on the hosts.
type rollout struct {
	mistake
	wanted
	dial   workload.Dial
	oldDir string // of the data

	sequel    sequel
	killPoint int
	// tellsInstaller is set if the user also sets the installer's own variable for the data directory.
	tellsInstaller bool
	installed      map[string]map[string]string // the installer's files, by host and path
	abandoned      wanted                       // after a revert
	removed        string                       // a host
}

// drawRollout builds a healthy cluster. The seeds take the layouts and the kinds of change in turn, and
// add each other kind by chance.
func drawRollout(t *testing.T, seed uint64) *rollout {
	random := rand.New(rand.NewPCG(seed, 2))
	layouts := append(layout.All(), layout.Layout{}) // the last is Pigsty's
	l := layouts[seed%uint64(len(layouts))]
	w := &rollout{mistake: mistake{layout: cmp.Or(l.Name, "pigsty")}}
	w.simulation = simulationOf(t, l.Name, incident.Cluster{New: random.IntN(2) == 0, Records: true})
	kinds := []func(){
		func() { w.clientPort = 2179 },
		func() { w.peerPort = 2180 },
		func() { w.dataDir = "/srv/moved" },
		func() { w.walDir = "/srv/log" },
		func() { w.renamed = pick(random, w.members()...) },
	}
	for i, add := range kinds {
		if uint64(i) == seed%uint64(len(kinds)) || random.IntN(3) == 0 {
			add()
		}
	}
	sequels := []sequel{uninterrupted, continued, reverted, reverted, restored, memberRemoved}
	w.sequel = sequels[random.IntN(len(sequels))]
	w.killPoint, w.tellsInstaller = 1+random.IntN(w.killPoints()), random.IntN(2) == 0 && l.Name != ""
	w.oldDir = w.Rig.DataDir(w.hosts[0])
	w.readInstallerFiles()
	var err error
	w.dial, err = w.Rig.Dial(embedded.Client)
	require.NoError(t, err)
	return w
}

func (w *rollout) members() []string {
	return slices.DeleteFunc(slices.Clone(w.hosts[:mistakeMembers]), func(h string) bool { return h == w.removed })
}

func (w *rollout) run() {
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	clients := w.startClients(ctx)
	w.editInventory()
	w.report = w.status()
	require.True(w.t, w.report.NeedsAction(), "status does not show the change")

	if w.sequel == restored { // it loses the writes after the snapshot
		stop()
		clients.running.Wait()
	}
	w.interrupt()
	w.report = w.status()
	last, err := w.followAdvice()
	require.NoError(w.t, err, last.Stdout+last.Stderr)
	stop()
	clients.running.Wait()
	require.Empty(w.t, clients.failures)
	after := w.status()
	require.False(w.t, after.NeedsAction(), after.Text())
	for _, h := range w.members() {
		w.requireReached(h, clients.written)
	}
	w.tomorrow(last, clients.written)
}

// editInventory uses host_vars, which win over the variables of every layout's groups.
func (w *rollout) editInventory() {
	dir := filepath.Join(filepath.Dir(w.Rig.Inventory()), "host_vars")
	require.NoError(w.t, os.MkdirAll(dir, 0o755))
	for _, h := range w.members() {
		var text strings.Builder
		set := func(isWanted bool, variable, value string) {
			if isWanted {
				fmt.Fprintf(&text, "%s: %s\n", variable, value)
			}
		}
		set(w.clientPort != 0, "etcd_port", fmt.Sprint(w.clientPort))
		set(w.peerPort != 0, "etcd_peer_port", fmt.Sprint(w.peerPort))
		set(w.dataDir != "", "etcd_data", w.dataDir)
		set(w.dataDir != "" && w.tellsInstaller, "etcd_data_dir", w.dataDir)
		set(w.walDir != "", "etcd_wal_dir", w.walDir)
		set(w.renamed == h, "etcd_member_name", wantedName)
		require.NoError(w.t, os.WriteFile(filepath.Join(dir, w.Rig.ListedAs(h)+".yml"), []byte(text.String()), 0o644))
	}
}

// request makes a request on a connection of its own, so that no old port is in use between requests.
func (w *rollout) request(url string, do func(context.Context, *clientv3.Client) error) error {
	ctx, stop := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer stop()
	c, err := w.dial(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c.(*clientv3.Client))
}

// rolloutClients are a client that discovers the members, as Patroni does, and those of the lists on the hosts.
type rolloutClients struct {
	running  sync.WaitGroup
	written  keySet
	failures []string
}

func (w *rollout) startClients(ctx context.Context) *rolloutClients {
	clients := &rolloutClients{written: keySet{}}
	var known []string
	for _, h := range w.members() {
		url, err := w.Rig.ClientURL(h)
		require.NoError(w.t, err)
		known = append(known, url)
	}
	write := func(ctx context.Context, c *clientv3.Client) error {
		key := fmt.Sprint(simPrefix, "wish-", len(clients.written), "/")
		if _, err := c.Put(ctx, key, ""); err != nil {
			return err
		}
		clients.written[key] = true
		list, err := c.MemberList(ctx)
		if err != nil {
			return err
		}
		known = nil
		for _, m := range list.Members {
			known = append(known, m.ClientURLs...)
		}
		return nil
	}
	check := func(who string, endpoints func() []string) {
		works := func(url string) bool { return w.request(url, write) == nil }
		if !w.until(electionLimit, func() bool { return slices.ContainsFunc(endpoints(), works) }) {
			clients.failures = append(clients.failures, fmt.Sprintf("%s cannot write to any of %v", who, endpoints()))
		}
	}
	clients.running.Go(func() {
		for rig.Pause(ctx, 300*time.Millisecond) == nil {
			check("a client that discovers the members", func() []string { return known })
			for _, list := range w.sharedLists() {
				check(list.Path, func() []string { return w.endpointsIn(list.Path) })
			}
		}
	})
	return clients
}

// sharedLists returns the first host's lists of all members.
func (w *rollout) sharedLists() []rig.EndpointList {
	lists, _ := w.Rig.EndpointLists(w.t.Context(), w.hosts[0]) // the final check of status finds a damaged one
	return slices.DeleteFunc(lists, func(l rig.EndpointList) bool { return l.Single })
}

func (w *rollout) endpointsIn(file string) []string {
	for _, l := range w.sharedLists() {
		if l.Path == file {
			return l.URLs
		}
	}
	return nil
}

func (w *rollout) wantedURL(h string) string {
	old, err := w.Rig.ClientURL(h)
	require.NoError(w.t, err)
	return old[:strings.LastIndexByte(old, ':')+1] + fmt.Sprint(cmp.Or(w.clientPort, 2379))
}

// requireReached checks a member with its own answers and files.
func (w *rollout) requireReached(h string, written keySet) {
	require.NoError(w.t, w.request(w.wantedURL(h), func(ctx context.Context, c *clientv3.Client) error {
		stored, err := c.Get(ctx, simPrefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		keys := keySet{}
		for _, kv := range stored.Kvs {
			keys[string(kv.Key)] = true
		}
		require.Empty(w.t, written.without(keys))
		require.Empty(w.t, w.confirmed.without(keys))
		list, err := c.MemberList(ctx)
		for i := 0; err == nil && i < len(list.Members); i++ {
			if m := list.Members[i]; m.ID == list.Header.MemberId {
				require.True(w.t, strings.HasSuffix(m.PeerURLs[0], fmt.Sprint(":", cmp.Or(w.peerPort, 2380))), m.PeerURLs)
				require.Equal(w.t, w.renamed == h, m.Name == wantedName, m.Name)
			}
		}
		return err
	}))

	oldDir := w.oldDir
	logDir := cmp.Or(w.walDir, w.dataDir, oldDir)
	facts, err := w.Rig.Lab.Host(h).Look(w.t.Context(), host.Question{Ports: []int{2379, 2380}, Dirs: []string{oldDir, logDir}})
	require.NoError(w.t, err)
	require.Equal(w.t, w.clientPort == 0, facts.Ports[2379] != "", "the old client port")
	require.Equal(w.t, w.peerPort == 0, facts.Ports[2380] != "", "the old peer port")
	require.True(w.t, facts.Dirs[logDir].WAL, logDir)
	require.Equal(w.t, w.dataDir == "", facts.Dirs[oldDir].WAL, "a WAL, or a link to it, in %s", oldDir)
}
