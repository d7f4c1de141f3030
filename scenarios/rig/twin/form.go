package twin

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	root   = "root"
	prefix = "/twin/" // of the generated keys
	// timeout allows for an election with a long timeout on a busy machine.
	timeout = 90 * time.Second
)

// retry calls try until it succeeds. Each call has a part of the time.
func retry(ctx context.Context, within time.Duration, try func(context.Context) error) error {
	ctx, stop := context.WithTimeout(ctx, within)
	defer stop()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		attempt, cancel := context.WithTimeout(ctx, within/4)
		err := try(attempt)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-tick.C:
		}
	}
}

type request func(ctx context.Context, c *clientv3.Client) error

func (b *builder) once(ctx context.Context, h capture.Host, do request) error {
	c, err := b.lab.Dial(ctx, b.lab.Here(h.Installation.ClientURL), b.login)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// ask repeats a request until it succeeds. It goes to the voter that is taken down last, and is
// skipped if there is no cluster.
func (b *builder) ask(ctx context.Context, do request) error {
	voters := b.inOrderOfFailure()
	if len(voters) == 0 {
		return nil
	}
	return retry(ctx, timeout, func(ctx context.Context) error { return b.once(ctx, voters[len(voters)-1], do) })
}

// bootstrap starts the first members.
func (b *builder) bootstrap(ctx context.Context) error {
	initial := b.hostsWhere(isInitialMember)
	if err := parallel.Each(initial, func(h capture.Host) error { return b.do(ctx, h, b.restore(h, initial)...) }); err != nil {
		return err
	}
	return parallel.Each(initial, func(h capture.Host) error { return b.do(ctx, h, systemctl(host.Start)) })
}

// restore returns the actions that give a first member the data of the snapshot, if there is one.
func (b *builder) restore(h capture.Host, initial []capture.Host) []host.Act {
	in, s := h.Installation, b.lab.Snapshot
	if s.Path == "" {
		return nil
	}
	file := path.Join(in.DataDir, "snapshot.db")
	a := host.RestoreData{Program: toolPath(h, "etcdutl"), Snapshot: file, Work: in.DataDir, DataDir: in.DataDir, WALWork: in.WALDir, WALDir: config.LogIn(in.WALDir),
		Name: in.Name, PeerURL: b.lab.Here(in.PeerURL), Initial: b.initialCluster(initial), Token: token, Owner: in.User, Group: in.User}
	acts := []host.Act{host.PutFile{From: s.Path, Path: file, SHA256: s.FileSHA}, a, host.RemoveFile{Path: file}}
	if !has(h, capture.Etcdutl) {
		acts = append(acts, host.RemoveFile{Path: a.Program})
	}
	return acts
}

// idOf returns the ID of the member on a host, or zero.
func (b *builder) idOf(ctx context.Context, c *clientv3.Client, h capture.Host) (uint64, error) {
	list, err := c.MemberList(ctx)
	if err != nil {
		return 0, err
	}
	for _, m := range list.Members {
		if slices.Contains(m.PeerURLs, b.lab.Here(h.Installation.PeerURL)) {
			return m.ID, nil
		}
	}
	return 0, nil
}

func (b *builder) removeFormer(ctx context.Context) error {
	for _, h := range b.hostsWhere(func(h capture.Host) bool { return isInitialMember(h) && h.Member == nil && h.Data != capture.Split }) {
		if err := b.remove(ctx, h); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return nil
}

func (b *builder) remove(ctx context.Context, h capture.Host) error {
	return b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		id, err := b.idOf(ctx, c, h)
		if id != 0 {
			_, err = c.MemberRemove(ctx, id)
		}
		return err
	})
}

// fill writes random data of the captured size, and leaves the captured share of it unused.
func (b *builder) fill(ctx context.Context) error {
	var size, used int64
	for _, h := range b.Members() {
		size, used = max(size, h.Member.Size), max(used, h.Member.Used)
	}
	if b.lab.Snapshot.Path != "" || b.Revision <= 1 && b.Keys == 0 && b.Leader != "" {
		return nil
	}
	if used = min(cmp.Or(used, size), size); size > MaxData {
		b.note("the size of the database, %s: the twin has %s; give a snapshot for the real data", textfmt.Bytes(size), textfmt.Bytes(MaxData))
		size, used = MaxData, int64(float64(used)/float64(size)*MaxData)
	}
	const mostKeys, chunk, small = 200, 256 << 10, 1 << 20
	keys := min(max(b.Keys, 1), mostKeys)
	if err := b.put(ctx, "key", keys, 16); err != nil || size < small {
		return err
	}
	// A value takes a little more than its length in the database.
	if err := cmp.Or(b.put(ctx, "data", used/chunk, chunk-4096), b.put(ctx, "unused", (size-used)/chunk, chunk-4096)); err != nil || size-used < chunk {
		return err
	}
	maps.DeleteFunc(b.written, func(key string, _ bool) bool { return strings.HasPrefix(key, prefix+"unused/") })
	var deleted int64
	err := b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Delete(ctx, prefix+"unused/", clientv3.WithPrefix())
		if err == nil {
			deleted = r.Header.Revision
		}
		return err
	})
	if err != nil {
		return err
	}
	return b.compact(ctx, deleted)
}

// compact returns when each voter has finished a compaction. etcd also waits for that before it
// answers that the revision is compacted already.
func (b *builder) compact(ctx context.Context, revision int64) error {
	return parallel.Each(b.inOrderOfFailure(), func(h capture.Host) error {
		return retry(ctx, timeout, func(ctx context.Context) error {
			return b.once(ctx, h, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Compact(ctx, revision, clientv3.WithCompactPhysical())
				return unless(err, rpctypes.ErrCompacted)
			})
		})
	})
}

// largeData is half the size above which procedures require cached hashes. The load of a rehearsal
// adds to the data.
const largeData = 64 << 20

// cacheHashes gives the voters of a large database the hashes that two compactions leave. Without
// them, the safeguard data-compared would refuse the twin. It discards only two revisions of history.
func (b *builder) cacheHashes(ctx context.Context) error {
	var large bool
	var compacted, latest int64
	err := b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		s, err := c.Status(ctx, c.Endpoints()[0])
		if large = err == nil && s.DbSize > largeData; !large {
			return err
		}
		for i := range 2 { // so that there are revisions to compact
			if _, err := c.Put(ctx, prefix+"compacted", fmt.Sprint(i)); unless(err, rpctypes.ErrNoSpace) != nil {
				return err
			}
		}
		h, err := c.HashKV(ctx, c.Endpoints()[0], 0)
		if err == nil {
			compacted, latest = max(h.CompactRevision, 0), h.Header.Revision
		}
		return err
	})
	if err != nil || !large || latest < compacted+2 {
		return err
	}
	return cmp.Or(b.compact(ctx, compacted+1), b.compact(ctx, compacted+2))
}

func unless(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// put writes n keys with random values. A full database ends it early, as it did in production.
func (b *builder) put(ctx context.Context, name string, n int64, bytes int) error {
	value := make([]byte, bytes)
	return b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		for ; n > 0; n-- {
			_, _ = rand.Read(value) // it never fails
			key := fmt.Sprintf("%s%s/%d", prefix, name, n)
			if _, err := c.Put(ctx, key, string(value)); err != nil {
				return unless(err, rpctypes.ErrNoSpace)
			}
			b.written[key] = true
		}
		return nil
	})
}

// CountLost returns how many of the generated keys a cluster does not have, and how many there were.
func (t *Twin) CountLost(ctx context.Context, c workload.Etcd) (lost, written int, err error) {
	r, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return 0, 0, err
	}
	missing := maps.Clone(t.written)
	for _, kv := range r.Kvs {
		delete(missing, string(kv.Key))
	}
	return len(missing), len(t.written), nil
}

// add puts a host into the member list. etcd refuses that until the voters have been connected
// for some seconds.
func (b *builder) add(ctx context.Context, h capture.Host) error {
	return b.ask(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		add := c.MemberAdd
		if h.Member.Learner {
			add = c.MemberAddAsLearner
		}
		_, err = add(ctx, []string{b.lab.Here(h.Installation.PeerURL)})
		return unless(err, rpctypes.ErrPeerURLExist)
	})
}

func (b *builder) addLearners(ctx context.Context) error {
	peers := b.hostsWhere(func(h capture.Host) bool { return isInitialMember(h) && (h.Member != nil || h.Data == capture.Split) })
	for _, h := range b.hostsWhere(func(h capture.Host) bool { return h.Member != nil && h.Member.Learner && !h.Member.Unstarted }) {
		peers = append(peers, h)
		if err := b.add(ctx, h); err != nil {
			return err
		}
		if err := b.do(ctx, h, append(b.files(h, b.firstSettings(h, peers, config.StateExisting)), systemctl(host.Start))...); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) addUnstarted(ctx context.Context) error {
	for _, h := range b.hostsWhere(func(h capture.Host) bool { return h.Member != nil && h.Member.Unstarted }) {
		if err := b.add(ctx, h); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return nil
}

func (b *builder) enableAuth(ctx context.Context) error {
	if !b.Auth {
		return nil
	}
	err := b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		_, role := c.RoleAdd(ctx, root)
		_, user := c.UserAdd(ctx, root, b.lab.Password)
		if errors.Is(user, rpctypes.ErrUserAlreadyExist) { // in the snapshot
			_, user = c.UserChangePassword(ctx, root, b.lab.Password)
		}
		_, grant := c.UserGrantRole(ctx, root, root)
		if err := errors.Join(unless(role, rpctypes.ErrRoleAlreadyExist), user, grant); err != nil {
			return err
		}
		_, err := c.AuthEnable(ctx)
		return err
	})
	b.login = true
	return err
}

// record writes what the admin host remembers: the cluster ID, a snapshot, pending updates and
// the journals of earlier runs.
func (b *builder) record(ctx context.Context) error {
	id := uint64(1) // of no cluster
	err := b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		list, err := c.MemberList(ctx)
		if err == nil && b.Admin.Recorded != "other" {
			id = list.Header.ClusterId
		}
		return err
	})
	if err != nil {
		return err
	}
	if a := b.Admin; !a.Snapshot.IsZero() && len(b.inOrderOfFailure()) == 0 {
		b.note("the snapshot on the admin host: the twin has no cluster to take it of")
	} else if !a.Snapshot.IsZero() {
		if err := b.lab.Backup(ctx, b.labTime(a.Snapshot)); err != nil {
			b.note("the snapshot on the admin host: %v", err)
		}
		if err := b.put(ctx, "later", min(b.Revision-a.SnapshotRevision, 3), 16); err != nil {
			return err
		}
	}
	files := map[string]string{}
	if b.Admin.Recorded != "" {
		files["cluster-id."+b.Group] = view.ID(id) + "\n"
	}
	if len(b.Admin.Pending) > 0 {
		files["debts."+b.Group] = b.lab.Here(strings.Join(b.Admin.Pending, "\n")) + "\n"
	}
	for i, run := range b.Admin.Runs {
		verb, _, _ := strings.Cut(run.Procedure, " ")
		name := fmt.Sprintf("%s-%s-%d", b.labTime(run.Began).UTC().Format("20060102T150405Z"), verb, i)
		files[filepath.Join("runs", name, "journal.jsonl")] = b.lab.Here(b.journal(name, run))
	}
	for name, content := range files {
		file := filepath.Join(b.lab.State, name)
		if err := cmp.Or(statedir.Make(b.lab.State), os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			return err
		}
	}
	return nil
}

// journal returns the records of a run that later runs read.
func (b *builder) journal(name string, run capture.Run) string {
	records := []journal.Record{{State: journal.Began}}
	for _, h := range run.Added {
		records = append(records, journal.Record{State: journal.Recorded, ActKind: plan.ActAddLearner, ActHost: h})
	}
	for _, h := range run.Removed {
		records = append(records, journal.Record{State: journal.Recorded, ActKind: plan.ActRemoveMember, ActHost: h})
	}
	if run.Interrupted == "" {
		records = append(records, journal.Record{State: journal.Finished})
	} else {
		records = append(records, journal.Record{State: journal.Recorded, StepID: plan.StepID(run.Interrupted)})
	}
	var text strings.Builder
	for i, r := range records {
		r.Time, r.Run, r.Group, r.Procedure, r.Seq = b.labTime(run.Began), name, b.Group, run.Procedure, i+1
		_ = json.NewEncoder(&text).Encode(r) // a Record can always be encoded
	}
	return text.String()
}

// moveLeader makes the voter that is taken down last the leader.
func (b *builder) moveLeader(ctx context.Context) error {
	return b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		s, err := c.Status(ctx, c.Endpoints()[0])
		if err != nil || s.Leader == s.Header.MemberId {
			return err
		}
		for _, h := range b.hostsWhere(isInitialMember) {
			if id, err := b.idOf(ctx, c, h); err == nil && id != 0 && id == s.Leader {
				return b.once(ctx, h, func(ctx context.Context, leader *clientv3.Client) error {
					_, err := leader.MoveLeader(ctx, s.Header.MemberId)
					return err
				})
			}
		}
		return errors.New("the cluster has no leader")
	})
}

// setAlarms raises the captured alarms, and disarms all others.
func (b *builder) setAlarms(ctx context.Context) error {
	return b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error {
		if _, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
			return err
		}
		var alarms []*pb.AlarmRequest
		for _, h := range b.Members() {
			for _, kind := range h.Member.Alarms {
				id, err := b.idOf(ctx, c, h)
				if err != nil {
					return err
				}
				alarms = append(alarms, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType(pb.AlarmType_value[kind])})
			}
		}
		for _, a := range alarms {
			if _, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, a); err != nil {
				return err
			}
		}
		return nil
	})
}
