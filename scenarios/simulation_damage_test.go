package scenarios

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// damage applies an event in phases. Each phase is done on all its hosts before the next.
func (s *simulation) damage(e incident.Event) {
	ctx := s.t.Context()
	systemctl := func(verb host.Verb) func(string) {
		return func(h string) { // a former member may have no unit
			_ = s.rig.Lab.Host(h).Do(ctx, host.Systemctl{Verb: verb, Unit: config.UnitName, NoBlock: verb == host.Start})
		}
	}
	power := func(on bool) func(string) {
		return func(h string) { require.NoError(s.t, s.rig.Lab.Power(ctx, h, on)); s.gone[h] = !on }
	}
	stop, start := systemctl(host.Stop), systemctl(host.Start)
	wipe := func(h string) { require.NoError(s.t, os.RemoveAll(s.dataFile(h, ""))) }
	phases := map[incident.Kind][]func(string){
		incident.Stop:         {stop},
		incident.Reboot:       {power(false), power(true)},
		incident.LoseHost:     {power(false)},
		incident.Hide:         {func(h string) { s.cutLinks(h, embedded.Admin) }},
		incident.Partition:    {func(h string) { s.cutLinks(h, s.hosts...) }},
		incident.Wipe:         {stop, wipe},
		incident.Reinstall:    {stop, wipe, start},
		incident.Unlink:       {wipe},
		incident.DamageWAL:    {stop, s.damageWAL, start},
		incident.RotWAL:       {s.damageWAL},
		incident.DamageDB:     {stop, func(h string) { s.overwrite(s.dataFile(h, "snap/db"), 0, 8192) }, start},
		incident.LoseWrites:   {stop, s.loseWrites, start},
		incident.ForceNew:     {stop, func(h string) { s.forceNew(h, start) }},
		incident.DeleteConfig: {stop, s.deleteConfig},
		incident.RemoveByHand: {func(h string) { s.changeMembers(h, false) }},
		incident.AddByHand:    {func(h string) { s.changeMembers(h, true) }},
		incident.Unlist:       {s.unlist},
	}[e.Kind]
	require.NotEmpty(s.t, phases, "the lab cannot do %s", e.Kind)
	if e.Kind == incident.AddByHand {
		e.Hosts = []int{len(s.hosts) - 1}
	}
	// The damage goes through the admin host, so a hidden host is spared.
	reachable := slices.DeleteFunc(slices.Clone(e.Hosts), func(n int) bool {
		_, err := s.rig.Lab.Host(s.hosts[n]).Look(ctx, host.Question{})
		return err != nil
	})
	for _, phase := range phases {
		for _, n := range reachable {
			phase(s.hosts[n])
		}
	}
}

func (s *simulation) dataFile(h, name string) string {
	return filepath.Join(s.rig.Lab.Root(h), s.rig.dataDir(h), "member", name)
}

func (s *simulation) configFile(h string) string {
	return filepath.Join(s.rig.Lab.Root(h), s.rig.confPath())
}

func (s *simulation) cutLinks(h string, others ...string) {
	for _, other := range others {
		if other != h {
			require.NoError(s.t, s.rig.Lab.Link(s.t.Context(), h, other, netswitch.Rule{Cut: true}))
			require.NoError(s.t, s.rig.Lab.Link(s.t.Context(), other, h, netswitch.Rule{Cut: true}))
		}
	}
	s.cut = true
}

func (s *simulation) healNetwork() {
	_, err := s.rig.Lab.HealLinks(s.t.Context())
	require.NoError(s.t, err)
	s.t.Log("the network is repaired")
	s.cut = false
}

// overwrite destroys n bytes of a file, if it exists.
func (s *simulation) overwrite(file string, offset, n int) {
	if f, err := os.OpenFile(file, os.O_WRONLY, 0); err == nil {
		defer f.Close()
		_, err = f.WriteAt(bytes.Repeat([]byte{'X'}, n), int64(offset))
		require.NoError(s.t, err)
	}
}

func (s *simulation) damageWAL(h string) {
	segments, _ := filepath.Glob(s.dataFile(h, "wal/*.wal"))
	for _, file := range segments {
		content, err := os.ReadFile(file)
		require.NoError(s.t, err)
		if i := bytes.LastIndex(content, []byte(simPrefix)); i >= 0 {
			s.overwrite(file, i, 1)
		}
	}
}

func (s *simulation) loseWrites(h string) {
	if len(s.keysInFile(s.dataFile(h, "snap/db"))) == 0 {
		return
	}
	db, err := bolt.Open(s.dataFile(h, "snap/db"), 0o600, nil)
	require.NoError(s.t, err)
	defer db.Close()
	require.NoError(s.t, db.Update(func(tx *bolt.Tx) error {
		revisions := tx.Bucket([]byte("key")).Cursor()
		revisions.Last()
		return revisions.Delete()
	}))
}

// editConfig edits a member's settings, if it has any.
func (s *simulation) editConfig(h string, edit func(string) string) {
	if text, err := os.ReadFile(s.configFile(h)); err == nil {
		require.NoError(s.t, os.WriteFile(s.configFile(h), []byte(edit(string(text))), 0o644))
		require.NoError(s.t, s.rig.Lab.Host(h).Do(s.t.Context(), host.Systemctl{Verb: host.DaemonReload}))
	}
}

func (s *simulation) forceNew(h string, start func(string)) {
	var original string
	s.editConfig(h, func(text string) string {
		switch original = text; {
		case strings.Contains(text, "ExecStart="):
			return strings.Replace(text, "--name", "--force-new-cluster --name", 1)
		case strings.Contains(text, "\nETCD_"):
			return text + "\nETCD_FORCE_NEW_CLUSTER=true\n"
		}
		return text + "\nforce-new-cluster: true\n"
	})
	start(h)
	s.settle()
	s.editConfig(h, func(string) string { return original })
}

func (s *simulation) deleteConfig(h string) {
	if text, err := os.ReadFile(s.configFile(h)); err == nil && s.rig.confPath() != config.UnitPath {
		s.undo[s.configFile(h)] = func() { require.NoError(s.t, os.WriteFile(s.configFile(h), text, 0o644)) }
		require.NoError(s.t, os.RemoveAll(s.configFile(h)))
	}
}

// changeMembers adds or removes a member as etcdctl does. It retries, because etcd refuses
// a change soon after members have connected.
func (s *simulation) changeMembers(h string, add bool) {
	peer, err := s.rig.peerURL(h)
	require.NoError(s.t, err)
	serving := s.serving()
	s.until(sop.HealthInterval+time.Second, func() bool {
		return len(serving) == 0 || s.ask(serving[0], func(ctx context.Context, c *clientv3.Client) error {
			if add {
				_, err := c.MemberAdd(ctx, []string{peer})
				return err
			}
			list, err := c.MemberList(ctx)
			for i := 0; err == nil && i < len(list.Members); i++ {
				if m := list.Members[i]; slices.Contains(m.PeerURLs, peer) {
					_, err = c.MemberRemove(ctx, m.ID)
				}
			}
			return err
		})
	})
}

func (s *simulation) unlist(h string) {
	if len(s.inventoryHosts()) > 1 {
		text, err := os.ReadFile(s.rig.Inventory())
		require.NoError(s.t, err)
		entry := regexp.MustCompile(`(?m)^ *` + regexp.QuoteMeta(s.rig.listedAs(h)) + `\b.*\n`)
		require.NoError(s.t, os.WriteFile(s.rig.Inventory(), entry.ReplaceAll(text, nil), 0o600))
		if line := entry.Find(text); line != nil {
			s.undo[h] = func() {
				now, err := os.ReadFile(s.rig.Inventory())
				require.NoError(s.t, err)
				now = regexp.MustCompile(`(hosts:|\[etcd\])\n`).ReplaceAll(now, append([]byte("${0}"), line...))
				require.NoError(s.t, os.WriteFile(s.rig.Inventory(), now, 0o600))
			}
		}
	}
}
