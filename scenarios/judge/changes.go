package judge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/monitor"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// changeTracker compares the end of a run with the start of its main command.
type changeTracker struct {
	Off      bool // built-in scenarios have exact checks of their own
	Intended changes.Intended
	// Volatile are the prefixes of keys that clients in the lab rewrite by themselves.
	Volatile []string

	before, after *leasedState
}

// A leasedState is a changes.State with the leases of its keys, and what other checks compare.
type leasedState struct {
	changes.State
	expiry      map[string]time.Time         // by key
	clientURLs  map[string][]string          // by host
	unreadHosts []string                     // whose files or jobs could not be read
	jobs        map[string]map[string]string // by host, the checksum of each file that schedules a job
}

// RecordStartState reads the state before the first main command and its faults.
func (ev *Evidence) RecordStartState(ctx context.Context) {
	if !ev.Changes.Off && ev.Changes.before == nil {
		ev.Changes.before = ev.readState(ctx)
	}
}

// ListChanges adds the changes and their warnings to the summary.
func (ev *Evidence) ListChanges(ctx context.Context) {
	before := ev.Changes.before
	if before == nil || ctx.Err() != nil {
		return
	}
	after := ev.readState(ctx)
	ev.Changes.after = after
	uncompared := slices.Concat(ev.LostHosts, before.unreadHosts, after.unreadHosts)
	isUncompared := func(f changes.File, _ string) bool { return slices.Contains(uncompared, f.Host) }
	maps.DeleteFunc(before.Files, isUncompared)
	maps.DeleteFunc(after.Files, isUncompared)
	if ev.Disaster != nil {
		after.Destroyed = ev.Disaster.Destroyed
	}
	if unread := unreadParts(before, after); len(unread) > 0 {
		ev.NoteUntested("changes of what could not be read before or after the run: " + strings.Join(unread, ", "))
	}
	for key, at := range before.expiry {
		k := before.Keys[key]
		k.Expires = at.Before(time.Now())
		before.Keys[key] = k
	}
	for _, c := range changes.Compare(before.State, after.State, ev.Changes.Intended) {
		ev.Summary.Changes = append(ev.Summary.Changes, result.Change{Kind: string(c.Kind), Text: c.Text})
		if c.Warns {
			ev.Summary.Warnings = append(ev.Summary.Warnings, result.Finding{Checker: c.Kind.Warning(), Verdict: result.Warning, Reason: c.Text})
		}
	}
}

// unreadParts names what cannot be compared. Without members, there is no etcd to read.
func unreadParts(states ...*leasedState) (unread []string) {
	for _, s := range states {
		for _, name := range s.unreadHosts {
			unread = append(unread, "the files on "+name)
		}
		noCluster := s.Members != nil && len(s.Members) == 0
		for part, wasRead := range map[string]bool{
			"members":        s.Members != nil,
			"keys":           s.Keys != nil || noCluster,
			"alarms":         s.Alarms != nil || noCluster,
			"authentication": s.Auth != nil || noCluster,
		} {
			if !wasRead {
				unread = append(unread, part)
			}
		}
	}
	slices.Sort(unread)
	return slices.Compact(unread)
}

// readState reads what it can. The parts that it cannot read stay nil.
func (ev *Evidence) readState(ctx context.Context) *leasedState {
	state := &leasedState{expiry: map[string]time.Time{}, clientURLs: map[string][]string{}, jobs: map[string]map[string]string{}}
	var reading sync.WaitGroup
	reading.Go(func() { ev.readHosts(ctx, state) })
	reading.Go(func() { ev.readMembers(ctx, state) })
	reading.Wait()
	if state.Members == nil {
		state.Expected = ev.MembersWithout()
	}
	for _, name := range state.Expected {
		state.Served = append(state.Served, ev.Rig.ServedURLs(name)...)
	}
	return state
}

func (ev *Evidence) readMembers(ctx context.Context, state *leasedState) {
	if len(ev.Members) == 0 {
		if !ev.isStopped {
			state.Members = map[string]string{}
		}
		return
	}
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return
	}
	broken := ev.isBroken(ctx)
	state.Versions = map[string]string{}
	var serving []string
	clusters := map[uint64]bool{}
	for _, name := range ev.Members {
		if status, err := ev.Rig.Status(ctx, dial, name); err == nil {
			if state.Versions[name] = status.Version; status.Leader != 0 && !status.IsLearner {
				serving, clusters[status.Header.ClusterId] = append(serving, name), true
			}
		}
	}
	if len(clusters) > 1 {
		return // after a split brain, no member speaks for the others
	}
	for _, name := range serving {
		if broken && ev.Rig.CheckQuorum(ctx, dial, name) != nil {
			continue
		}
		etcd, err := ev.Rig.ClientWith(ctx, dial, name)
		if err != nil {
			continue
		}
		if client, ok := etcd.(*clientv3.Client); ok {
			ev.readCluster(ctx, client, state)
		}
		_ = etcd.Close() // it has only read
		if state.Keys != nil {
			return
		}
	}
}

// hostOrPeer is like hostOf, but falls back on the host in the member's peer URL.
func (ev *Evidence) hostOrPeer(m *pb.Member) string {
	return cmp.Or(ev.hostOf(m), ev.Rig.Layout.Addresses()[monitor.PeerHost(m)], monitor.PeerHost(m))
}

// readCluster asks one member.
func (ev *Evidence) readCluster(ctx context.Context, client *clientv3.Client, state *leasedState) {
	short, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	list, err := client.MemberList(short)
	if err != nil {
		return
	}
	state.Members, state.PeerURLs = map[string]string{}, map[string]string{}
	state.IDs = map[string]uint64{}
	hosts := map[uint64]string{}
	for _, m := range list.Members {
		name := ev.hostOrPeer(m)
		state.clientURLs[name], state.IDs[name] = m.ClientURLs, m.ID
		hosts[m.ID], state.Members[name] = name, "voter"
		state.PeerURLs[name] = strings.Join(slices.Sorted(slices.Values(m.PeerURLs)), ", ")
		if m.IsLearner {
			state.Members[name] = "learner"
		}
		state.Served = append(state.Served, m.ClientURLs...)
		state.Served = append(state.Served, ev.Rig.ServedURLs(name)...)
	}
	if alarms, err := client.AlarmList(short); err == nil {
		state.Alarms = map[string]bool{}
		for _, a := range alarms.Alarms {
			state.Alarms[fmt.Sprintf("%s on %s", a.Alarm, cmp.Or(hosts[a.MemberID], "a former member"))] = true
		}
	}
	state.Auth = ev.readAuth(ctx, client)
	state.Keys = ev.readKeys(ctx, client, state.expiry)
}

// readKeys reads all keys but the harness's own, in pages. It returns nil after an error.
func (ev *Evidence) readKeys(ctx context.Context, client *clientv3.Client, expiry map[string]time.Time) map[string]changes.Key {
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	keys, leases := map[string]changes.Key{}, map[int64]time.Time{}
	for _, part := range [][2]string{{"\x00", rules.HarnessPrefix}, {clientv3.GetPrefixRangeEnd(rules.HarnessPrefix), "\x00"}} {
		for from, more := part[0], true; more; {
			page, err := client.Get(ctx, from, clientv3.WithRange(part[1]), clientv3.WithLimit(2000))
			if err != nil {
				return nil
			}
			for _, kv := range page.Kvs {
				key := string(kv.Key)
				volatile := kv.Lease != 0 || slices.ContainsFunc(ev.Changes.Volatile, func(p string) bool { return strings.HasPrefix(key, p) })
				keys[key], from = changes.Key{Sum: sha256.Sum256(kv.Value), Volatile: volatile}, key+"\x00"
				if kv.Lease == 0 {
					continue
				}
				if _, known := leases[kv.Lease]; !known {
					leases[kv.Lease] = time.Now()
					if left, err := client.TimeToLive(ctx, clientv3.LeaseID(kv.Lease)); err == nil {
						leases[kv.Lease] = leases[kv.Lease].Add(time.Duration(left.TTL) * time.Second)
					}
				}
				expiry[key] = leases[kv.Lease]
			}
			more = page.More
		}
	}
	return keys
}

// readAuth returns nil after an error.
func (ev *Evidence) readAuth(ctx context.Context, client *clientv3.Client) *changes.Auth {
	ctx, stop := ev.Meter.WithTimeout(ctx, 3*rig.MaxOutage)
	defer stop()
	// AuthStatus would make members on 3.4 panic. A login without a name has the same answer.
	_, err := client.Authenticate(ctx, "", "")
	isEnabled := errors.Is(err, rpctypes.ErrAuthFailed)
	if !isEnabled && !errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return nil
	}
	auth := &changes.Auth{Enabled: isEnabled, Users: map[string][]string{}, Roles: map[string][]string{}}
	users, err := client.UserList(ctx)
	if err != nil {
		return nil
	}
	for _, name := range users.Users {
		user, err := client.UserGet(ctx, name)
		if err != nil {
			return nil
		}
		auth.Users[name] = user.Roles
	}
	roles, err := client.RoleList(ctx)
	if err != nil {
		return nil
	}
	for _, name := range roles.Roles {
		role, err := client.RoleGet(ctx, name)
		if err != nil {
			return nil
		}
		auth.Roles[name] = nil
		for _, p := range role.Perm {
			text := fmt.Sprintf("%s on %+q", p.PermType, p.Key)
			if len(p.RangeEnd) > 0 {
				text += fmt.Sprintf(" up to %+q", p.RangeEnd)
			}
			auth.Roles[name] = append(auth.Roles[name], text)
		}
	}
	return auth
}

// certAuthSetting matches client-cert-auth in YAML, as a variable and as a flag. It also
// matches the setting for peers.
var certAuthSetting = regexp.MustCompile(`(?im)^[^#\n]*client[-_]cert[-_]auth(?:[:= "']+true|\s*\\?$| +--)`)

// isConfiguration reports whether a path is worth listing as a configuration file.
func isConfiguration(path string) bool {
	return strings.HasPrefix(path, "/etc/") && !slices.Contains([]string{"/etc/passwd", "/etc/group"}, path)
}

// readHosts reads the files and units of all hosts.
func (ev *Evidence) readHosts(ctx context.Context, state *leasedState) {
	state.Endpoints, state.Enabled, state.CertAuth = map[changes.File][]string{}, map[string]bool{}, map[string]int{}
	state.Files = map[changes.File]string{}
	var mu sync.Mutex
	var reading sync.WaitGroup
	for _, name := range ev.withoutLost(ev.Rig.Backend.Hosts()) {
		reading.Go(func() {
			unit, lookErr := ev.ReadUnit(ctx, name)
			prints, printErr := ev.Rig.Backend.Fingerprint(ctx, name)
			clients, clientsErr := ev.Rig.SiteClients(ctx, name)
			conf, _, confErr := ev.Rig.Backend.Read(ctx, name, ev.Rig.Paths(name).Conf)
			jobs, jobsErr := readJobs(ctx, ev.Rig.Backend.Host(name), ev.Rig.UnitOn(name))
			mu.Lock()
			defer mu.Unlock()
			if jobsErr == nil {
				state.jobs[name] = jobs
			}
			if errors.Join(lookErr, printErr, clientsErr, jobsErr) != nil {
				state.unreadHosts = append(state.unreadHosts, name)
			}
			state.Enabled[name] = unit.Enabled == "enabled"
			if confErr == nil {
				state.CertAuth[name] = len(certAuthSetting.FindAll(conf, -1))
			}
			for _, c := range clients {
				file := changes.File{Host: name, Path: c.Path}
				state.Endpoints[file] = ev.Rig.MemberURLs(c)
				if c.IsService() {
					state.OfServices = append(state.OfServices, file)
				}
			}
			for path, print := range prints {
				// Each kind of lab marks a directory in its own way.
				if isConfiguration(path) && !strings.HasPrefix(print, "d") && !strings.HasSuffix(print, " d ") {
					state.Files[changes.File{Host: name, Path: path}] = print
				}
			}
		})
	}
	reading.Wait()
}
