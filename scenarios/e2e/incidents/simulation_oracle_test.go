package incidents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// The oracle of the simulation asks etcd and reads its files, and asks package sop nothing.

const simPrefix = "/simulation/"

var aSimKey = regexp.MustCompile(simPrefix + `\d+/`)

type keySet map[string]bool

func (a keySet) without(b keySet) keySet {
	rest := maps.Clone(a)
	maps.DeleteFunc(rest, func(key string, _ bool) bool { return b[key] })
	return rest
}

// ask reports whether a request to the member on a host succeeds.
func (s *simulation) ask(h string, request func(context.Context, *clientv3.Client) error) bool {
	if s.gone[h] {
		return false
	}
	ctx, stop := context.WithTimeout(s.t.Context(), 2*time.Second)
	defer stop()
	c, err := s.Rig.Client(ctx, h)
	if err != nil {
		return false
	}
	defer c.Close()
	return request(ctx, c.(*clientv3.Client)) == nil
}

// until waits for a condition that a damaged cluster may never meet, and reports whether it was met.
func (s *simulation) until(limit time.Duration, met func() bool) bool {
	ctx, stop := context.WithTimeout(s.t.Context(), limit)
	defer stop()
	for !met() {
		if rig.Pause(ctx, 200*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// pid returns the process ID of the etcd on a host, or 0.
func (s *simulation) pid(h string) int {
	facts, _ := s.Rig.Lab.Host(h).Look(s.t.Context(), host.Question{Units: []string{config.UnitName}}) // a lost host has none
	return facts.Units[config.UnitName].PID
}

// inSight reports whether the admin host reaches a host.
func (s *simulation) inSight(h string) bool {
	_, err := s.Rig.Lab.Host(h).Look(s.t.Context(), host.Question{})
	return err == nil
}

// serving returns the hosts that answer a linearizable read.
func (s *simulation) serving() []string {
	hosts := make([]string, len(s.hosts))
	var asking sync.WaitGroup
	for i, h := range s.hosts {
		asking.Go(func() {
			if s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Get(clientv3.WithRequireLeader(ctx), simPrefix)
				return err
			}) {
				hosts[i] = h
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(hosts, func(h string) bool { return h == "" })
}

// statusOf returns what the member on a host reports, or nil if it does not answer.
func (s *simulation) statusOf(h string) (status *pb.StatusResponse) {
	s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Status(ctx, c.Endpoints()[0])
		status = (*pb.StatusResponse)(r)
		return err
	})
	return status
}

// leaderOf returns the host of the member that the one on a host follows, or "".
func (s *simulation) leaderOf(h string) (leader string) {
	id := s.statusOf(h).GetLeader()
	s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
		list, err := c.MemberList(ctx, clientv3.WithSerializable())
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID == id }); i >= 0 {
			peer, err := url.Parse(list.Members[i].PeerURLs[0])
			require.NoError(s.t, err)
			leader = s.Rig.Address(peer.Hostname())
		}
		return nil
	})
	return leader
}

// settle gives the running members time to start and to elect a leader.
func (s *simulation) settle() {
	s.until(5*time.Second, func() bool {
		serving := s.serving()
		return !slices.ContainsFunc(s.hosts, func(h string) bool { return s.pid(h) != 0 && !slices.Contains(serving, h) })
	})
}

// put writes a new key below a prefix.
func (s *simulation) put(h, prefix string) (key string, acknowledged bool) {
	s.written++
	key = fmt.Sprint(prefix, s.written, "/")
	return key, s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Put(ctx, key, "")
		return err
	})
}

// write writes through every member that serves, and lets the others catch up.
func (s *simulation) write() {
	s.settle()
	for _, h := range s.serving() {
		if key, ok := s.put(h, simPrefix); ok {
			s.confirmed[key] = true
		}
	}
	s.serving()
}

// clusters groups the serving hosts by whether they see each other's writes.
func (s *simulation) clusters() (groups [][]string) {
	for rest := s.serving(); len(rest) > 0; {
		key, ok := s.put(rest[0], "/probe/")
		group := []string{rest[0]}
		if rest = rest[1:]; !ok {
			continue
		}
		rest = slices.DeleteFunc(rest, func(h string) bool {
			keys, answered := s.keysOf(h, key)
			if keys[key] {
				group = append(group, h)
			}
			return keys[key] || !answered
		})
		groups = append(groups, group)
	}
	return groups
}

func (s *simulation) keysOf(h, prefix string, options ...clientv3.OpOption) (keys keySet, answered bool) {
	keys = keySet{}
	return keys, s.ask(h, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Get(ctx, prefix, append(options, clientv3.WithPrefix())...)
		for i := 0; err == nil && i < len(r.Kvs); i++ {
			keys[string(r.Kvs[i].Key)] = true
		}
		return err
	})
}

// keysInFile reads a copy of a database, which etcd may have locked. One that is missing or
// damaged has no keys.
func (s *simulation) keysInFile(file string) keySet {
	keys := keySet{}
	content, _ := os.ReadFile(file)
	require.NoError(s.t, os.WriteFile(s.Dir.Path("copy"), content, 0o600))
	db, err := bolt.Open(s.Dir.Path("copy"), 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return keys
	}
	defer db.Close()
	require.NoError(s.t, db.View(func(tx *bolt.Tx) error {
		if revisions := tx.Bucket([]byte("key")); revisions != nil {
			return revisions.ForEach(func(_, kv []byte) error {
				if key := aSimKey.Find(kv); key != nil {
					keys[string(key)] = true
				}
				return nil
			})
		}
		return nil
	}))
	return keys
}

// existing returns the acknowledged writes that the hosts' members or databases have.
func (s *simulation) existing(hosts []string) keySet {
	missing := s.confirmed
	for _, h := range hosts {
		keys, answered := s.keysOf(h, simPrefix, clientv3.WithSerializable())
		if !answered && !s.gone[h] {
			keys = s.keysInFile(s.dataFile(h, "snap/db"))
		}
		missing = missing.without(keys)
	}
	return s.confirmed.without(missing)
}

// backedUp returns the keys in the snapshots on the admin host.
func (s *simulation) backedUp() keySet {
	keys := keySet{}
	for _, dir := range []string{string(s.Dir), filepath.Join(s.Rig.State(), "snapshots")} {
		files, _ := filepath.Glob(filepath.Join(dir, "*.db"))
		for _, file := range files {
			maps.Copy(keys, s.keysInFile(file))
		}
	}
	return keys
}

// announce notes which writes a remedy says that it loses: those on the hosts that it names, and
// those out of sight. Its first choice loses what it does not keep.
func (s *simulation) announce(d report.Diagnosis) {
	var kept keySet
	switch {
	case len(d.Choices) > 0:
		kept = s.keptBy(d.Choices[0])
	case d.Loses != "":
		kept = s.existing(slices.DeleteFunc(s.inventoryHosts(), func(h string) bool {
			return d.Host == s.Rig.ListedAs(h) || strings.Contains(d.Loses, s.Rig.ListedAs(h)) || !s.inSight(h)
		}))
	default:
		return
	}
	maps.Copy(s.givenUp, s.confirmed.without(kept))
}

// keptBy returns the writes on the hosts that a choice names, or else those in the snapshot that it
// restores, or else those of the serving members.
func (s *simulation) keptBy(c report.Choice) keySet {
	named := slices.DeleteFunc(slices.Clone(s.hosts), func(h string) bool { return !strings.Contains(c.Keeps, s.Rig.ListedAs(h)) })
	if len(named) > 0 {
		return s.existing(named)
	}
	for _, line := range c.Commands {
		if words := scenario.CommandWords(line); slices.Contains(words, "restore") {
			return s.keysInFile(words[slices.Index(words, "restore")+1])
		}
	}
	return s.existing(s.serving())
}

// cannotRecover reports whether no host of the inventory has any write, and there is no backup or no
// host to restore it on.
func (s *simulation) cannotRecover() bool {
	listed := s.inventoryHosts()
	return len(s.existing(listed)) == 0 && (len(s.backedUp()) == 0 || !slices.ContainsFunc(listed, s.inSight))
}

func (s *simulation) inventoryHosts() []string {
	hosts, err := s.Rig.Hosts()
	require.NoError(s.t, err)
	return hosts
}

// unsound says why the inventory's hosts do not have one healthy cluster.
func (s *simulation) unsound() error {
	listed := s.inventoryHosts()
	groups := slices.DeleteFunc(s.clusters(), func(group []string) bool {
		return !slices.ContainsFunc(group, func(h string) bool { return slices.Contains(listed, h) })
	})
	if len(groups) != 1 {
		return fmt.Errorf("%d clusters serve: %v", len(groups), groups)
	}
	serving := groups[0]
	if !s.ask(serving[0], func(ctx context.Context, c *clientv3.Client) error {
		list, err := c.MemberList(ctx)
		if err == nil && len(list.Members) != len(serving) {
			err = errors.New("more members")
		}
		return err
	}) {
		return fmt.Errorf("only the members on %v serve", serving)
	}
	first, _ := s.keysOf(serving[0], simPrefix)
	for _, h := range serving {
		if keys, _ := s.keysOf(h, simPrefix); !maps.Equal(keys, first) {
			return fmt.Errorf("%s and %s have different keys", serving[0], h)
		}
		for _, file := range []string{s.dataFile(h, "snap/db"), s.configFile(h)} {
			if _, err := os.Stat(file); err != nil {
				return fmt.Errorf("%s would not restart: %w", h, err)
			}
		}
		if _, err := wal.ValidSnapshotEntries(zap.NewNop(), s.dataFile(h, "wal")); err != nil {
			return fmt.Errorf("%s would not restart: %w", h, err)
		}
	}
	return nil
}
