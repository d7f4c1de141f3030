package statedir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// maxEdits is how many edits are kept per host. A process that is older than all of them is
// assumed to use the endpoints from before the oldest one.
const maxEdits = 32

// RecordEdit records an edit that is about to be made. back means that it rolls back the
// previous edit.
func (d Dir) RecordEdit(name, file string, v view.View, after []byte, back bool) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	h, _ := v.Host(name)
	r := d.clientRecordOn(name)
	switch file {
	case h.PatroniClient().Path:
		return d.recordPatroniEdit(name, v, after, true)
	case plan.VIPManagerClient(h).Path:
		old, err := config.VIPManagerEndpoints(h.Facts.Files[plan.VIPManagerClient(h).Path].Content)
		if err != nil {
			return err
		}
		next, err := config.VIPManagerEndpoints(after)
		if err != nil {
			return err
		}
		e := view.VIPEdit{BootID: h.Facts.BootID, PID: h.Facts.Units[plan.VIPManagerClient(h).Unit].PID, Before: old, After: next, Back: back,
			Unread: len(r.VIP[name]) == 0 && plan.VIPFileChangedExternally(h)}
		if r.VIP == nil {
			r.VIP = map[string][]view.VIPEdit{}
		}
		all := append(slices.Clone(r.VIP[name]), e)
		r.VIP[name] = all[max(0, len(all)-maxEdits):]
		if e.PID != 0 {
			delete(r.VIPTested, name)
		}
	case v.LayoutOn(name).Conf:
		if v.ChangedSinceStart(name, file) { // also if etcd does not run
			return nil
		}
		r.MemberLists = view.MergeFacts(r.MemberLists, map[string]string{name: v.MemberListEntry(name, after)})
	default:
		return nil
	}
	return d.writeClientRecordOn(name, r)
}

// RecordListEdit is RecordEdit for new endpoints that no reload of Patroni follows.
func (d Dir) RecordListEdit(name, file string, v view.View, after []byte) error {
	if file != v.HostOrZero(name).PatroniClient().Path {
		return d.RecordEdit(name, file, v, after, false)
	}
	d.Updates.Lock()
	defer d.Updates.Unlock()
	return d.recordPatroniEdit(name, v, after, false)
}

// recordPatroniEdit needs d.Updates to be locked.
func (d Dir) recordPatroniEdit(name string, v view.View, after []byte, owesReload bool) error {
	h := v.HostOrZero(name)
	file := h.PatroniClient().Path
	before := h.Facts.Files[file].Content
	if bytes.Equal(before, after) {
		return nil
	}
	r := d.clientRecordOn(name)
	p := r.Patroni[name]
	p.Owed = p.Owed || owesReload
	p.ListEdit = view.ListEdit{}
	start := health.PatroniStartOn(v, name)
	if start.UseProxies && start.PID != 0 { // it keeps the old list until it is restarted
		r.Started = view.MergeFacts(r.Started, map[string]view.PatroniStart{name: start})
	}
	if !start.UseProxies && !owesReload {
		p.ListEdit = view.ListEdit{
			Before:          view.FileSum(before),
			After:           view.FileSum(after),
			SettingsChanged: v.Admin.Clients.SettingsChangedAt(h, file),
		}
		if p.Sum == p.ListEdit.Before {
			p.Sum = p.ListEdit.After
		}
	}
	r.Patroni = view.MergeFacts(r.Patroni, map[string]view.PatroniRecord{name: p})
	return d.writeClientRecordOn(name, r)
}

// RecordLoginEdit is RecordEdit for a new login. The recorded edits of vip-manager's endpoints then no longer
// explain why its file is newer than its process, so they are dropped.
func (d Dir) RecordLoginEdit(name, file string, v view.View, after []byte) error {
	if file != plan.VIPManagerClient(v.HostOrZero(name)).Path {
		return d.RecordEdit(name, file, v, after, false)
	}
	return d.UpdateClientRecordOn(name, func(r *view.ClientRecord) { delete(r.VIP, name) })
}

// RecordAppliedReloads notes the reloads that Patroni has carried out, so that no later run waits for them.
func (d Dir) RecordAppliedReloads(v view.View) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	r, changed := d.ReadClientRecord(), false
	for name, reload := range r.Patroni {
		if reload.Applied || reload.ReloadedAt.IsZero() {
			continue
		}
		if m, err := v.PatroniStatusOn(name); err == nil && health.ReloadApplied(v, v.HostOrZero(name), m, reload.ReloadedAt) {
			reload.Applied, changed = true, true
			r.Patroni[name] = reload
		}
	}
	if !changed {
		return nil
	}
	return d.writeClientRecord(r)
}

// RecordTestedEdits notes that vip-manager on some hosts works with the last edit of its file, so
// that no later run rolls that edit back.
func (d Dir) RecordTestedEdits(hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}
	return d.UpdateClientRecord(func(r *view.ClientRecord) {
		tested := map[string]bool{}
		for _, name := range hosts {
			tested[name] = true
		}
		r.VIPTested = view.MergeFacts(r.VIPTested, tested)
	})
}

func (d Dir) clientHostsDir() string { return d.File("client-hosts") }

// ReadClientHosts returns the recorded client hosts. It skips records that are unreadable or invalid.
func (d Dir) ReadClientHosts() (all []view.ClientHost) {
	for _, file := range GlobIn(d.clientHostsDir(), "*.json") {
		c := view.ClientHost{RecordPath: file}
		if b, err := os.ReadFile(file); err == nil && json.Unmarshal(b, &c) == nil && view.CheckHostName(c.Name) == nil {
			all = append(all, c)
		}
	}
	return all
}

// RecordClientHosts updates the records of the reachable hosts.
func (d Dir) RecordClientHosts(v view.View) error {
	for _, h := range v.Hosts {
		if !h.Reachable() {
			continue
		}
		file := filepath.Join(d.clientHostsDir(), url.PathEscape(h.Name)+".json")
		if v.IsPigstyPostgres(h.Name) || !slices.ContainsFunc(plan.FoundClientFiles(h), func(a plan.Refresh) bool { return plan.UsesCluster(v, a) }) {
			if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			continue
		}
		spec, inGroup := v.Wanted.Host(h.Name)
		if !inGroup {
			continue
		}
		c := view.ClientHost{Name: h.Name, Addr: spec.Addr, User: spec.SSHUser, Port: spec.SSHPort, Key: spec.SSHKey, Connection: spec.Connection,
			Become: spec.Become, BecomeUser: spec.BecomeUser, SSHArgs: map[string]string{}, Files: v.Wanted.ClientFiles[h.Name]}
		for _, name := range []string{"ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"} {
			if args, ok := spec.Vars[name].(string); ok && args != "" {
				if !bytes.Contains(v.Inventory.Content, []byte(args)) {
					args = "" // it may come from a vault
				}
				c.SSHArgs[name] = args
			}
		}
		b, err := json.MarshalIndent(c, "", "  ")
		if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o700), d.WriteFile(file, b)); err != nil {
			return err
		}
	}
	return nil
}
