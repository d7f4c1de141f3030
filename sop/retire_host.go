package sop

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// retire stops etcd on a host for good, and sets its configuration and data aside.
//
// The unit is disabled and cannot start without its configuration. It is not masked:
// Pigsty before 4.5 adds the host as a voter and only then fails to start a masked
// unit. The unit file in /etc goes, because it would override the one that such a
// Pigsty writes to /usr/lib.
func retire(v View, h, stamp string) []Step {
	l := v.layout(h)
	steps := []Step{disableUnit(v, h)}
	if v.maskedByFirstRelease(h) {
		steps = append(steps, unmaskUnit(v, h))
	}
	if l.Conf != l.UnitPath() {
		steps = append(append(steps, keepUnit(v, h)...),
			Step{ID: StepRemoveUnit, Title: "remove the unit file", Host: h, Act: On{h, host.RemoveFile{Path: l.UnitPath()}}, Until: either(enabled(h, "masked"), fileGone(h, l.UnitPath()))})
	}
	steps = slices.Concat(steps,
		[]Step{removeFile(StepRemoveDropIn, h, l.JoinDropInPath(), "remove the join drop-in")},
		blockStart(v, h),
		keep(StepBackUpConfig, v, h, l.Conf, "back up the configuration"),
		[]Step{guarded(removeFile(StepRemoveConfig, h, l.Conf, "remove the configuration, so that etcd cannot start"), noMember(h), ownData(h))})
	for _, d := range etcdDirs(v, h) {
		steps = append(steps, Step{ID: StepSetAsideData, Title: "set aside " + d, Host: h, Act: On{h, host.SetAside{Path: d, Stamp: stamp}}, Until: dirEmpty(h, d), Needs: []Safeguard{isStopped(h), noMember(h), ownData(h)}})
	}
	return slices.Concat([]Step{guarded(stopUnit(v, h), noMember(h), ownData(h))}, together(steps...), []Step{daemonReload(h)})
}

// leftovers reports whether a host has any remains of a member.
func (v View) leftovers(name string) bool {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return false
	}
	l, u := v.layout(name), h.Facts.Units[v.unit(name)]
	if u.Runs() || u.Enabled == "enabled" {
		return true
	}
	// A package brings a configuration too, so it counts only after a removal has begun.
	if _, begun := v.Admin.Removed[name]; begun && (h.Facts.Files[l.Conf].Exists || u.Stale) {
		return true
	}
	if u.Load != "masked" && h.Facts.Files[l.UnitPath()].Exists || h.Facts.Files[l.JoinDropInPath()].Exists {
		return true
	}
	return v.holdsData(name)
}

func (v View) holdsData(name string) bool {
	return slices.ContainsFunc(etcdDirs(v, name), func(d string) bool { return len(contents(v.hostView(name).Facts.Dirs[d])) > 0 })
}

// maskedByFirstRelease recognises how the first release left a removed member's host:
// the unit masked, the data set aside, the configuration in place. A mask in any other
// state is an administrator's, and stays.
func (v View) maskedByFirstRelease(name string) bool {
	facts := v.hostView(name).Facts
	_, removed := v.Admin.Removed[name]
	return removed && !v.isMemberHost(name) && facts.Units[v.unit(name)].Load == "masked" && facts.Files[v.layout(name).Conf].Exists && !v.holdsData(name)
}

func unmaskUnit(v View, h string) Step {
	return Step{ID: StepUnmaskUnit, Title: "unmask the unit", Host: h, Act: On{h, host.Systemctl{Verb: host.Unmask, Unit: v.unit(h)}}, Until: notMasked(h)}
}

// blockStart makes a unit require its configuration. Packaged units treat the file
// as optional, and would start an empty cluster with etcd's defaults without it.
func blockStart(v View, h string) []Step {
	l := v.layout(h)
	if l.Form == config.YAML {
		return nil // etcd exits if its --config-file is missing
	}
	requirement := "[Service]\nEnvironmentFile"
	if l.Form == config.Flags {
		requirement = "[Unit]\nAssertPathExists"
	}
	a := host.WriteFile{Path: member.StartBlock(l), Owner: "root", Group: "root", Mode: 0o644, Content: fmt.Appendf(nil,
		"# Written by etcdrill when it removed this host's member. The unit can start again\n# as soon as its configuration is back.\n%s=%s\n", requirement, l.Conf)}
	return []Step{
		{ID: StepMakeDropInDir, Title: "create " + l.JoinDropInDir(), Host: h, Act: On{h, host.MakeDir{Path: l.JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}}, Until: dirThere(h, l.JoinDropInDir())},
		{ID: StepBlockStart, Title: "make the unit require its configuration", Host: h, Act: On{h, a}, Until: hasContent(h, a.Path, a.Content)},
	}
}

// unblockStart undoes blockStart.
func unblockStart(v View, h string) []Step {
	if v.layout(h).Form == config.YAML {
		return nil
	}
	return []Step{removeFile(StepUnblockStart, h, member.StartBlock(v.layout(h)), "remove the drop-in of a removed member")}
}

// setAsideNotes says where a plan's steps have put data, as far as v shows it.
func setAsideNotes(p Plan, v View) []string {
	var notes []string
	for _, s := range p.Steps() {
		on, _ := s.Act.(On)
		a, ok := on.Act.(host.SetAside)
		if !ok {
			continue
		}
		for _, aside := range v.hostView(on.Host).Facts.Dirs[a.Path].Aside {
			if path.Base(aside.Path) == host.AsidePrefix+a.Stamp {
				notes = append(notes, fmt.Sprintf("Data set aside on %s: %s", on.Host, aside.Path))
			}
		}
	}
	if len(notes) > 0 {
		notes = append(notes, "Pigsty's etcd-rm.yml deletes the data directory, including what was set aside in it. To keep that data, copy it elsewhere first.")
	}
	return notes
}
