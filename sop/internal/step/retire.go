package step

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RetireHost is ClearHost for a host that gets no new member. It also removes the member's credentials.
func RetireHost(v view.View, h, stamp string) []plan.Step {
	return clearHost(v, h, stamp, removeCredentials(v, h))
}

// ClearHost stops etcd on a host for good, and sets its configuration and data aside.
//
// The unit is disabled and cannot start without its configuration. It is not masked:
// Pigsty before 4.5 adds the host as a voter and only then fails to start a masked
// unit. The unit file in /etc goes, because it would override the one that such a
// Pigsty writes to /usr/lib.
func ClearHost(v view.View, h, stamp string) []plan.Step { return clearHost(v, h, stamp, nil) }

// clearHost removes the credentials before the configuration, by which a run that continues finds them.
func clearHost(v view.View, h, stamp string, credentials []plan.Step) []plan.Step {
	l := v.LayoutOn(h)
	steps := append([]plan.Step{DisableUnit(v, h)}, credentials...)
	if maskedByFirstRelease(v, h) {
		steps = append(steps, UnmaskUnit(v, h))
	}
	if l.Conf != l.UnitPath() {
		steps = append(append(steps, BackUpUnit(v, h)...),
			OnHost(plan.StepRemoveUnit, "remove the unit file", h,
				host.RemoveFile{Path: l.UnitPath()},
				plan.AnyOf(guard.UnitFileState(h, "masked"), guard.FileGone(h, l.UnitPath()))))
	}
	steps = slices.Concat(steps,
		[]plan.Step{RemoveFile(plan.StepRemoveDropIn, h, l.JoinDropInPath(), "remove the join drop-in")},
		blockStart(v, h),
		BackUpFile(plan.StepBackUpConfig, v, h, l.Conf, "back up the configuration"),
		[]plan.Step{onFormerMember(RemoveFile(plan.StepRemoveConfig, h, l.Conf, "remove the configuration, "+
			"so that etcd cannot start"))})
	steps = append(steps, AbandonRollout(v, h, stamp, guard.NoMemberOnHost(h))...)
	for _, d := range guard.EtcdDirs(v, h) {
		steps = append(steps, SetAside(h, d, stamp, guard.NoMemberOnHost(h), guard.DataBelongsToCluster(h)))
	}
	stop := onFormerMember(StopUnit(v, h))
	return slices.Concat([]plan.Step{stop}, Batched(append(addClientEnv(v, h), steps...)...), []plan.Step{DaemonReload(h)})
}

// onFormerMember makes a step require that its host has no member, and no data of another cluster.
func onFormerMember(s plan.Step) plan.Step {
	return WithSafeguards(s, guard.NoMemberOnHost(s.Host), guard.DataBelongsToCluster(s.Host))
}

// addClientEnv gives a removed member's host an etcdctl.sh if it has none. That file says where the cluster is.
func addClientEnv(v view.View, h string) []plan.Step {
	f, wasRead := v.HostOrZero(h).Facts.Files[config.EnvPath]
	if !wasRead || f.Exists || f.Problem != "" {
		return nil
	}
	return writeClientEnv(v, h)
}

// ForwardClients makes the etcdctl.sh on a removed member's host list the remaining members. It leaves a file
// alone that cannot be edited. The step joins the batch of RetireHost, and so comes after its safeguards.
func ForwardClients(v view.View, h string) []plan.Step {
	edit := plan.Refresh{Host: h, File: view.EnvFile, Without: []string{h}}
	f := v.HostOrZero(h).Facts.Files[config.EnvPath]
	if _, err := plan.RefreshedContent(v, f.Content, edit); err != nil || !f.Exists || plan.LeavesLoginFiles(v, h) {
		return nil
	}
	return Batched(Refresh(edit))
}

// HasLeftovers reports whether a host has any remains of a member.
func HasLeftovers(v view.View, name string) bool {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return false
	}
	l, u := v.LayoutOn(name), h.Facts.Units[v.UnitName(name)]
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
	return holdsData(v, name)
}

func holdsData(v view.View, name string) bool {
	return slices.ContainsFunc(guard.EtcdDirs(v, name), func(d string) bool { return len(guard.DirEntries(v.HostOrZero(name).Facts.Dirs[d])) > 0 })
}

// maskedByFirstRelease recognises how the first release left a removed member's host:
// the unit masked, the data set aside, the configuration in place. A mask in any other
// state is an administrator's, and stays.
func maskedByFirstRelease(v view.View, name string) bool {
	facts := v.HostOrZero(name).Facts
	_, removed := v.Admin.Removed[name]
	hasLeft := removed && !plan.IsMemberHost(v, name)
	isMasked := facts.Units[v.UnitName(name)].Load == "masked"
	return hasLeft && isMasked && facts.Files[v.LayoutOn(name).Conf].Exists && !holdsData(v, name)
}
