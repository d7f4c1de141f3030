package sop

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// configuredDirs gives a host's spec with the directories that the member's own
// configuration names. Once that is removed, its kept copy says the same. It
// reports false where neither names a directory that is safe to move.
func configuredDirs(l config.Layout, facts host.Facts, spec inventory.Host) (inventory.Host, bool) {
	f := facts.Files[l.Conf]
	if !f.Exists {
		f = facts.Files[config.KeptPath(l.Conf)]
	}
	if len(f.Content) == 0 {
		return spec, false
	}
	c, err := config.ParseConf(l.Form, f.Content)
	own := spec
	own.DataDir, own.WALDir = path.Clean(c.DataDir), ""
	switch wal := path.Clean(c.WALDir); {
	case c.WALDir == "" || strings.HasPrefix(wal, own.DataDir+"/"):
	case wal == path.Clean(spec.WALDir) || wal == config.LogIn(spec.WALDir):
		own.WALDir = spec.WALDir
	default:
		own.WALDir = wal
	}
	if own.DataDir == path.Clean(spec.DataDir) {
		own.DataDir = spec.DataDir
	}
	if err != nil || slices.ContainsFunc(dataDirs(own), func(d string) bool { return inventory.CheckDataDir(d) != nil }) {
		return spec, false
	}
	return own, true
}

// unaskedDirs are the directories of a member's own configuration that facts say
// nothing about, because the inventory names others.
func unaskedDirs(l config.Layout, facts host.Facts, spec inventory.Host) []string {
	own, ok := configuredDirs(l, facts, spec)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(dataDirs(own), func(d string) bool { return slices.Contains(dataDirs(spec), d) })
}

// onDisk is Spec with the directories in which the host's member really has its
// data, or had it until it was set aside. They win over the inventory's.
func (v View) onDisk(name string) inventory.Host {
	spec, facts := v.Spec(name), v.hostView(name).Facts
	own, ok := configuredDirs(v.layout(name), facts, spec)
	if ok && slices.ContainsFunc(dataDirs(own), func(d string) bool {
		return len(contents(facts.Dirs[d])) > 0 || len(facts.Dirs[d].Aside) > 0 && len(logOf(facts, spec)) == 0
	}) {
		return own
	}
	return spec
}

// misplacedData says how a member's data directories differ from the inventory's;
// "" where they do not.
func (v View) misplacedData(name string) string {
	own, wanted := dataDirs(v.onDisk(name)), dataDirs(v.Spec(name))
	if slices.Equal(own, wanted) {
		return ""
	}
	return fmt.Sprintf("the member on %s has its data in %s, and the inventory says %s", name, strings.Join(own, " and "), strings.Join(wanted, " and "))
}

// dataWarnings are for a member that is to be removed: its data is not where the
// inventory says, or cannot be found.
func (v View) dataWarnings(name string) []string {
	hv, own := v.hostView(name), v.onDisk(name)
	m, listed := v.At(name)
	switch {
	case !hv.Reachable() || hiddenIn(name, hv.Facts, append(dataDirs(own), v.layout(name).Conf)...) != nil:
		return nil
	case v.misplacedData(name) != "":
		return []string{v.misplacedData(name) + "; the directory that the member uses is set aside"}
	case listed && m.Started() && len(logOf(hv.Facts, own)) == 0:
		return []string{fmt.Sprintf("no data of the member on %s was found in %s; if it is elsewhere, it is not set aside", name, strings.Join(dataDirs(own), " or "))}
	}
	return nil
}

// dataLeftBehind are the warnings for procedures that take a whole cluster down. They empty
// only the inventory's data directories.
func (v View) dataLeftBehind() []string {
	var all []string
	for _, name := range v.reachableNames() {
		if differs := v.misplacedData(name); differs != "" {
			all = append(all, differs+"; that data stays where it is, unless you correct etcd_data and etcd_wal_dir first")
		}
	}
	return all
}
