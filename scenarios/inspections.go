package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// standing returns the inspections that apply to every scenario that has members.
func standing() []Inspection {
	return []Inspection{
		{"starts-at-boot", startsAtBoot},
		{"same-quota", sameQuota},
		{"no-drop-in", noDropIn},
		{"data-kept", dataKept},
	}
}

// standing leaves out etcdrill's own conventions for a script, unless the scenario expects
// one of them to fail.
func (s Scenario) standing() []Inspection {
	conventions := []string{"same-quota", "no-drop-in", "data-kept"}
	return slices.DeleteFunc(standing(), func(i Inspection) bool {
		return s.runsScript() && slices.Contains(conventions, i.Name) && !slices.Contains(s.extras.violations, i.Name)
	})
}

// everyMember calls look with the status of each expected member.
func (ev *evidence) everyMember(ctx context.Context, look func(name string, r *clientv3.StatusResponse) error) error {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	for _, h := range ev.intended {
		r, err := ev.rig.status(ctx, dial, h)
		if err != nil {
			return fmt.Errorf("query the member on %s: %w", h, err)
		}
		if err := look(h, r); err != nil {
			return err
		}
	}
	return nil
}

// noAlarm checks that no member reports an alarm.
func noAlarm(ctx context.Context, ev *evidence) error {
	return ev.everyMember(ctx, func(name string, r *clientv3.StatusResponse) error {
		for _, e := range r.Errors {
			if strings.Contains(e, "alarm:") {
				return fmt.Errorf("%s says: %s", name, e)
			}
		}
		return nil
	})
}

func startsAtBoot(ctx context.Context, ev *evidence) error {
	for _, h := range ev.intended {
		f, err := ev.rig.backend.Host(h).Look(ctx, host.Question{Units: []string{config.UnitName}})
		if err != nil {
			return err
		}
		if e := f.Units[config.UnitName].Enabled; e != "enabled" {
			return fmt.Errorf("%s is %q on %s: it would not start after a reboot", config.UnitName, e, h)
		}
	}
	return nil
}

// aQuota matches the setting in YAML, as a variable and as a flag.
var aQuota = regexp.MustCompile(`(?im)^[^#\n]*quota[-_]backend[-_]bytes[:= "']+([1-9]\d*)`)

func sameQuota(ctx context.Context, ev *evidence) error {
	quotas := map[string][]string{}
	for _, h := range ev.intended {
		content, _, err := ev.rig.backend.Read(ctx, h, ev.rig.confPath())
		if err != nil {
			return err
		}
		quota := "default"
		if set := aQuota.FindSubmatch(content); set != nil {
			quota = string(set[1])
		}
		quotas[quota] = append(quotas[quota], h)
	}
	if len(quotas) > 1 {
		return fmt.Errorf("the members' quotas differ, in bytes: %v", quotas)
	}
	return nil
}

func noDropIn(ctx context.Context, ev *evidence) error {
	for _, h := range ev.intended {
		found, err := ev.rig.backend.Glob(ctx, h, config.JoinDropInPath)
		if err != nil {
			return err
		}
		if len(found) > 0 {
			return fmt.Errorf("%s was left on %s", config.JoinDropInPath, h)
		}
	}
	return nil
}

// dataKept checks that the data of each former member is still on its host, either set aside
// or in place.
func dataKept(ctx context.Context, ev *evidence) error {
	for _, h := range ev.left {
		aside, err := ev.rig.backend.Glob(ctx, h, filepath.Join(ev.rig.dataDir(h), host.AsidePrefix+"*", "*"))
		if err != nil {
			return err
		}
		data, err := ev.rig.backend.Glob(ctx, h, filepath.Join(ev.rig.dataDir(h), "member"))
		if err != nil {
			return err
		}
		if len(aside) == 0 && len(data) == 0 {
			return fmt.Errorf("the data of the former member on %s is gone", h)
		}
	}
	return nil
}

// staysApart checks that an old member that came back does not rejoin or disturb the cluster.
// The member list must not contain it, and writes must continue. If runs is set, the check
// first waits until etcd has been started on that host.
func staysApart(name string, runs bool) Inspection {
	return Inspection{Name: "stays-apart", Look: func(ctx context.Context, ev *evidence) error {
		// Long enough for the old member to start several elections.
		const watch = 4 * time.Second
		name := ev.rig.here(name)
		if runs {
			if err := ev.began(ctx, name); err != nil {
				return err
			}
		}
		peer, err := ev.rig.peerURL(name)
		if err != nil {
			return err
		}
		etcd, err := ev.rig.member(ctx, ev.intended[0])
		if err != nil {
			return err
		}
		defer etcd.Close()
		var r *clientv3.MemberListResponse
		if err := fault.Unbroken(ctx, watch, func(ctx context.Context) error {
			_, err := etcd.Put(ctx, "/etcdrill/apart", "x")
			if err == nil {
				r, err = etcd.MemberList(ctx)
			}
			return err
		}); err != nil {
			return fmt.Errorf("%w: after the old member on %s came back, no write succeeds: %w", fault.ErrBroken, name, err)
		}
		for _, m := range r.Members {
			if slices.Contains(m.PeerURLs, peer) {
				return fmt.Errorf("the old member on %s is in the member list again, as %x", name, m.ID)
			}
		}
		return nil
	}}
}

// began waits until etcd has been started on a host, even if it has exited since.
func (ev *evidence) began(ctx context.Context, name string) error {
	ctx, stop := context.WithTimeout(ctx, 20*time.Second)
	defer stop()
	for {
		f, err := ev.rig.backend.Host(name).Look(ctx, host.Question{Units: []string{config.UnitName}})
		if u := f.Units[config.UnitName]; err == nil && (u.PID != 0 || u.Exit != 0 || u.Active == "failed") {
			return nil
		}
		if pause(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("etcd on %s was never restarted, so this was not tested: %w", name, errors.Join(ctx.Err(), err))
		}
	}
}

// freshToken checks that the cluster's initial-cluster-token differs from that of the former
// cluster, whose configuration is still on the host that was unavailable. With the same token,
// the former member would be accepted as a member of the new cluster.
func freshToken(away string) Inspection {
	return Inspection{Name: "fresh-token", Look: func(ctx context.Context, ev *evidence) error {
		former, err := ev.token(ctx, ev.rig.here(away))
		if err != nil {
			return err
		}
		now, err := ev.token(ctx, ev.intended[0])
		if err == nil && now == former {
			err = fmt.Errorf("the new cluster reuses the previous initial-cluster-token, %s", now)
		}
		return err
	}}
}

// token returns the initial-cluster-token in a host's etcd.conf.
func (ev *evidence) token(ctx context.Context, name string) (string, error) {
	content, _, err := ev.rig.backend.Read(ctx, name, config.ConfPath)
	if err != nil {
		return "", err
	}
	c, err := config.ParseMember(content)
	return c.Token, err
}

// staleAre checks the clients that know only the initial endpoints. If served is true, the
// current members must serve them. Otherwise none of their endpoints may be a member, and
// their calls must fail.
func staleAre(served bool) Inspection {
	name := map[bool]string{true: "stale-clients-served", false: "stale-clients-left-behind"}[served]
	return Inspection{name, func(ctx context.Context, ev *evidence) error {
		if ev.load == nil {
			return errors.New("no load is running")
		}
		var last error
		for range 100 { // retry, because a call in flight may still have the old result
			if last = ev.stale(served); last == nil {
				return nil
			}
			if err := pause(ctx, 50*time.Millisecond); err != nil {
				return err
			}
		}
		return last
	}}
}

func (ev *evidence) stale(served bool) error {
	all := ev.load.Stale()
	if len(all) == 0 {
		return errors.New("the load has no stale clients")
	}
	for _, c := range all {
		known := slices.ContainsFunc(ev.intended, func(h string) bool {
			url, err := ev.rig.clientURL(h)
			return err == nil && slices.Contains(c.Knows, url)
		})
		if c.Served != served || known != served {
			return fmt.Errorf("a client with the endpoints %v: served %v, by %s; one of its endpoints is a member: %v", c.Knows, c.Served, c.Endpoint, known)
		}
	}
	return nil
}

// keeps checks that every member has exactly n of the keys that a fault wrote.
func keeps(n int64) Inspection {
	return Inspection{fmt.Sprintf("keeps-%d", n), func(ctx context.Context, ev *evidence) error {
		dial, err := ev.rig.Dial(embedded.Client)
		if err != nil {
			return err
		}
		for _, h := range ev.intended {
			if err := ev.counts(ctx, dial, h, n); err != nil {
				return err
			}
		}
		return nil
	}}
}

// counts checks that the member on a host has exactly n of the keys that a fault wrote.
func (ev *evidence) counts(ctx context.Context, dial workload.Dial, name string, n int64) error {
	etcd, err := ev.rig.memberBy(ctx, dial, name)
	if err != nil {
		return err
	}
	defer etcd.Close()
	r, err := etcd.Get(ctx, fault.KeptPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return fmt.Errorf("query the member on %s: %w", name, err)
	}
	if r.Count != n {
		return fmt.Errorf("%d keys were acknowledged, but %d are on %s", n, r.Count, name)
	}
	return nil
}

// An ackedWrite is a write that etcd acknowledged.
type ackedWrite struct {
	Key      string `json:"key"`
	Revision int64  `json:"revision"`
}

// heard records an acknowledged write.
func (ev *evidence) heard(key string, revision int64) {
	ev.acked = append(ev.acked, ackedWrite{key, revision})
}

// A loss is the content of lost.json. It holds the data loss that a restore reported and the
// loss that the writers observed.
type loss struct {
	From int64        `json:"told_from"` // first revision reported as lost
	To   int64        `json:"told_to"`   // last revision reported as lost
	Kept int          `json:"kept"`      // number of acknowledged writes that still exist
	Lost []ackedWrite `json:"lost"`      // acknowledged writes that are missing
}

// lossAsTold checks that the missing acknowledged writes are exactly those in the revisions
// that the restore reported as lost. It saves their list with the run.
func lossAsTold() Inspection {
	return Inspection{"loss-as-told", func(ctx context.Context, ev *evidence) error {
		var told sop.Restoring
		if b, err := os.ReadFile(filepath.Join(ev.rig.State(), "restore."+ev.rig.Group)); err != nil {
			return fmt.Errorf("%w: read the record of the restore: %w", errLab, err)
		} else if err := json.Unmarshal(b, &told); err != nil {
			return fmt.Errorf("read the record of the restore: %w", err)
		}
		etcd, err := ev.rig.member(ctx, ev.intended[0])
		if err != nil {
			return err
		}
		defer etcd.Close()
		r, err := etcd.Get(ctx, fault.KeptPrefix, clientv3.WithPrefix())
		if err != nil {
			return fmt.Errorf("query the member on %s: %w", ev.intended[0], err)
		}
		there := map[string]bool{}
		for _, kv := range r.Kvs {
			there[string(kv.Key)] = true
		}
		l := loss{From: told.Revision + 1, To: told.Newest}
		for _, w := range ev.acked {
			if there[w.Key] {
				l.Kept++
			} else {
				l.Lost = append(l.Lost, w)
			}
		}
		return errors.Join(writeJSON(ev.dir.path("lost.json"), l), l.judge(ev.acked))
	}}
}

// judge compares the missing writes with the reported range of revisions.
func (l loss) judge(all []ackedWrite) error {
	if l.Kept == 0 || len(l.Lost) == 0 {
		return fmt.Errorf("%w: %d acknowledged writes were kept and %d were lost; the check needs some of each", errLab, l.Kept, len(l.Lost))
	}
	for _, w := range all {
		gone, told := slices.Contains(l.Lost, w), w.Revision >= l.From && w.Revision <= l.To
		if gone != told {
			return fmt.Errorf("revisions %d to %d were reported as lost, but for %s at revision %d, lost is %v", l.From, l.To, w.Key, w.Revision, gone)
		}
	}
	return nil
}

// allRun checks that every member runs the given version.
func allRun(version string) Inspection {
	return Inspection{"runs-" + version, func(ctx context.Context, ev *evidence) error {
		return ev.everyMember(ctx, func(name string, r *clientv3.StatusResponse) error {
			if r.Version != version {
				return fmt.Errorf("the member on %s runs etcd %s", name, r.Version)
			}
			return nil
		})
	}}
}
