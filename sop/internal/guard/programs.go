package guard

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// HostsWithEtcd returns the inventory's hosts that have etcd or may have it.
func HostsWithEtcd(v view.View) []string {
	var at []string
	for _, h := range v.Wanted.Hosts {
		if MayHaveEtcd(v, h.Name) {
			at = append(at, h.Name)
		}
	}
	return at
}

// MayHaveEtcd reports whether a host has etcd or may have it. Checking only the port, as the
// original playbook does, would wipe a member that has crashed.
func MayHaveEtcd(v view.View, name string) bool {
	hv, ok := v.Host(name)
	if !ok || !hv.Reachable() {
		return true
	}
	if hv.Facts.Units[v.UnitName(name)].Runs() {
		return true
	}
	for _, d := range EtcdDirs(v, name) {
		dir := hv.Facts.Dirs[d]
		if dir.WAL || dir.Problem != "" || len(DirEntries(dir)) > 0 {
			return true
		}
	}
	if l := v.LookAt(name); l.Answers() {
		return true
	}
	_, listed := v.At(name)
	return listed || plan.LacksData(v, name)
}

// SiblingsWithEtcd returns the other hosts that have an etcd binary and a member, or are
// being restored.
func SiblingsWithEtcd(v view.View, h string) []view.HostView {
	restoring := v.Admin.Restoring != nil && !v.Admin.Restoring.Done
	return slices.DeleteFunc(slices.Clone(v.Hosts), func(o view.HostView) bool {
		if o.Name == h || !o.Reachable() || o.Facts.Etcd.Version == "" {
			return true
		}
		return !restoring && !MayHaveEtcd(v, o.Name) && !view.InstallationOn(v, o.Name).Own()
	})
}

// ProgramSources returns the siblings whose programs suit a host: they have its platform,
// and their etcd on disk is a version that a member runs and that etcd_version allows.
func ProgramSources(v view.View, h string) []view.HostView {
	var running []string
	for _, m := range v.LivingVoters() {
		running = append(running, v.LookOf(m.ID).Version)
	}
	platform := v.HostOrZero(h).Facts.System.Platform
	return slices.DeleteFunc(SiblingsWithEtcd(v, h), func(o view.HostView) bool {
		version := o.Facts.Etcd.Version
		hasSamePlatform := platform != "" && o.Facts.System.Platform == platform
		fitsMembers := len(running) == 0 || slices.Contains(running, version)
		fitsInventory := v.Wanted.Version == "" || version == v.Wanted.Version
		return !hasSamePlatform || !fitsMembers || !fitsInventory
	})
}
