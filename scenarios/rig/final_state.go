package rig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

var (
	anyToken = regexp.MustCompile(`etcd-(?:restore-)?` + moment.StampPattern + `-[0-9a-f]{16}`)
	anyAside = regexp.MustCompile(`\.removed-` + moment.StampPattern)
)

// Remains returns the final state after a procedure, without what varies between runs: IDs,
// keys, times and the leader. Two runs that reached the same goal have equal Remains.
func (r *Rig) Remains(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	o := r.Operator("remains")
	defer o.Site.Close()
	v, err := o.Site.Observe(ctx, view.Scope{AllHosts: true})
	if err != nil {
		return nil, err
	}
	for _, m := range v.Members {
		all["member "+v.HostOf(m)] = fmt.Sprintln(m.Name, m.PeerURLs, m.ClientURLs, m.Learner)
	}
	all["one cluster"] = fmt.Sprint(v.Admin.ClusterID == v.ClusterID())
	all["debts"] = strings.Join(v.Admin.PendingUpdates, " ")
	for _, name := range r.Backend.Hosts() {
		if err := r.remainsOf(ctx, name, all); err != nil {
			return nil, fmt.Errorf("inspect the final state of %s: %w", name, err)
		}
	}
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return nil, err
	}
	_, rest, _ := strings.Cut(string(content), "\n") // the first line names the lab
	all["inventory"] = rest
	dir := filepath.Dir(r.Inventory())
	err = filepath.WalkDir(filepath.Join(dir, "files"), func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		all["admin:"+strings.TrimPrefix(path, dir)] = info.Mode().String()
		return nil
	})
	if err != nil {
		return nil, err
	}
	if v.Exists() {
		err = r.waitForNoLock(ctx, v.VoterURLs())
	}
	return all, err
}

// remainsOf adds the final state of one host to all.
func (r *Rig) remainsOf(ctx context.Context, name string, all map[string]string) error {
	f, err := r.Backend.Host(name).Look(ctx, host.Question{Units: []string{r.UnitOn(name)}})
	if err != nil {
		return err
	}
	u := f.Units[r.UnitOn(name)]
	if u.Enabled != "enabled" && !u.Runs() {
		// The exit state of the last process varies. A removed etcd member may panic if its
		// status is requested while it shuts down.
		u.Active, u.Sub = "", ""
	}
	all["unit "+name] = fmt.Sprintln(u.Load, u.Active, u.Sub, u.Enabled, u.Stale)
	prints, err := r.Backend.Fingerprint(ctx, name)
	if err != nil {
		return err
	}
	for path, print := range prints {
		if rest, in := strings.CutPrefix(path, r.DataDir(name)+"/"); in {
			if strings.Contains(rest, "/") {
				continue // etcd's data
			}
			path = anyAside.ReplaceAllString(path, ".removed")
		}
		left := print[:strings.LastIndex(print, " ")+1] // mode and owner
		switch filepath.Dir(path) {
		case config.ConfDir, filepath.Dir(config.EnvPath):
			content, _, err := r.Backend.Read(ctx, name, path)
			if err != nil {
				return err
			}
			switch path {
			case config.CAPath, config.ServerCertPath, config.ServerKeyPath:
			default:
				left += anyToken.ReplaceAllString(string(content), "TOKEN")
			}
		default:
			if filepath.Ext(path) != ".etcdrill-stopped" { // that has the ID of the lab's cluster
				left = print
			}
		}
		all[name+":"+path] = left
	}
	return nil
}

// waitForNoLock waits until the cluster has no etcdrill lock key. If a rerun had nothing
// to do, the lock of the killed process has to expire.
func (r *Rig) waitForNoLock(ctx context.Context, voters []string) error {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return err
	}
	etcd, err := dial(ctx, voters[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	for {
		held, err := etcd.Get(ctx, view.LockKey, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil && held.Count == 0 {
			return nil
		}
		if Pause(ctx, 200*time.Millisecond) != nil {
			return errors.Join(fmt.Errorf("%w: the etcdrill lock was left at %s", fault.ErrBroken, view.LockKey), err)
		}
	}
}

// retiredCA matches the name of an archived CA, which includes a timestamp.
var retiredCA = regexp.MustCompile(`retired-` + moment.StampPattern)

// withoutDates returns remains with the timestamps removed from the names of archived CAs.
func withoutDates(remains map[string]string) map[string]string {
	all := map[string]string{}
	for name, left := range remains {
		all[retiredCA.ReplaceAllString(name, "retired")] = left
	}
	return all
}

// DiffRemains returns one line for each difference between two final states.
func DiffRemains(want, got map[string]string) []string {
	want, got = withoutDates(want), withoutDates(got)
	var lines []string
	for k, w := range want {
		if g, ok := got[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s is missing; an uninterrupted run leaves %q", k, w))
		} else if g != w {
			lines = append(lines, fmt.Sprintf("%s is %q; an uninterrupted run leaves %q", k, g, w))
		}
	}
	for k, g := range got {
		if _, ok := want[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s was left over: %q", k, g))
		}
	}
	slices.Sort(lines)
	return lines
}
