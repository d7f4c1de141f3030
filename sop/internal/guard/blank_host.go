package guard

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// HostIsBlank requires that no etcd runs on the host of a new member and that its ports are
// free. Its data directory may contain only what the pending member of this cluster wrote.
func HostIsBlank(name string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.BlankHost,
		Show: show.OnHost("systemctl status %s; ss -ltnp; ls -A %s", show.Unit(), show.DataDir()),
		Holds: OnHost(name, func(v view.View, facts host.Facts) error {
			h := joiningHost{v: v, name: name, spec: v.Spec(name), facts: facts}
			h.unit = facts.Units[v.UnitName(name)]
			h.entry, h.isListed = v.At(name)
			h.hidden = view.CheckReadableIn(name, facts, view.DataDirs(h.spec)...)
			return cmp.Or(
				h.checkDefaultCluster(),
				h.checkNoLostData(),
				h.checkDirectories(),
				h.checkNoOtherEtcd(),
				h.hidden,
			)
		}),
	}
}

// A joiningHost is the host of a new member.
type joiningHost struct {
	v        view.View
	name     string
	spec     inventory.Host
	facts    host.Facts
	unit     host.Unit
	entry    view.Member
	isListed bool  // the member was added already
	hidden   error // only root can read its data
}

// checkDefaultCluster is about the cluster that etcd's package may have started.
func (h joiningHost) checkDefaultCluster() error {
	packaged, _ := h.v.DefaultClusterOn(h.name)
	if err := CheckNoUsedCluster(h.v, h.name); err != nil && isInTheWay(h.v, h.name, packaged) {
		return err
	}
	if h.unit.Runs() && !view.InstallationOn(h.v, h.name).Own() {
		return h.hidden // only its data shows whether it is unused
	}
	return nil
}

func (h joiningHost) checkNoLostData() error {
	mayHaveWAL := h.hidden != nil || len(view.WALHead(h.facts, h.spec)) > 0
	if !h.entry.Started() || mayHaveWAL || h.unit.Runs() {
		return nil
	}
	return &plan.Refusal{
		Host: h.name,
		Found: fmt.Sprintf("member %s has run on this host before, and its data is missing",
			view.ID(h.entry.ID)),
		Needed: "the member's own data, or a new member in its place",
		Hint: advice.Say("%s, then %s: a member that restarts without its raft log corrupts the cluster",
			advice.RemoveMember(h.name), advice.AddMember(h.name)),
	}
}

func (h joiningHost) checkDirectories() (first error) {
	for _, path := range view.DataDirs(h.spec) {
		first = cmp.Or(first, h.checkDirectory(path, h.facts.Dirs[path]))
	}
	return first
}

func (h joiningHost) checkDirectory(path string, d host.Dir) error {
	owner, err := view.Identify(d.WALHead)
	switch {
	case view.IsPermissionProblem(d.Problem):
		return nil // reported as unknown
	case d.Problem != "":
		return h.refuseUnreadable(path, d)
	case len(DirEntries(d)) == 0 || h.isFailedFirstStart(d):
		return nil
	case !d.WAL || err != nil:
		return h.refuseOtherFiles(path, d)
	case h.isListed && owner.Member == h.entry.ID && owner.Cluster == h.v.ClusterID():
		return nil
	}
	return h.refuseDataOf(owner, path)
}

// isFailedFirstStart reports whether the member exited before it could write its WAL, as on a full disk. If
// systemd keeps restarting it, it may have written the WAL and published its name since the host was observed.
func (h joiningHost) isFailedFirstStart(d host.Dir) bool {
	isNewOrRunning := !h.entry.Started() || h.unit.Runs()
	return h.isListed && isNewOrRunning && !d.WAL && HasOnlyInitialFiles(DirEntries(d))
}

func (h joiningHost) refuseUnreadable(path string, d host.Dir) error {
	return &plan.Refusal{
		Host:   h.name,
		Found:  fmt.Sprintf("%s cannot be read: %s", path, d.Problem),
		Needed: "a readable data directory",
		Hint:   advice.Say("check the directory and its disk, then run the same command again"),
	}
}

func (h joiningHost) refuseDataOf(owner view.Identity, path string) error {
	hint := advice.Say("if the data is no longer needed, delete it: %s", advice.Run(advice.TargetPurgeHost, h.name))
	_, isOld := view.OldMemberOn(h.v, h.name)
	switch {
	case owner.Cluster == h.v.OwnClusterID():
		hint = advice.Say("to set the data aside: %s; ", advice.RemoveMember(h.name)).Join(hint)
	case isOld:
		remove := advice.RemoveMember(h.name).WithWaivers("TEXT", safeguard.OnHost(safeguard.OwnData, h.name))
		hint = advice.Say("that is the cluster which this one has replaced; to stop its member and set the data aside: %s", remove)
	case h.isUsedByOtherMember(path):
		hint = advice.Say("that member is in use; ").Join(ownInstallationHint(h.v, h.name))
	}
	return &plan.Refusal{
		Host: h.name,
		Found: fmt.Sprintf("%s contains the data of member %s of cluster %s",
			path, view.ID(owner.Member), view.ID(owner.Cluster)),
		Needed: "an empty data directory",
		Hint:   hint,
	}
}

// isUsedByOtherMember reports whether another cluster's data belongs to a member that serves, or has a unit of its own.
func (h joiningHost) isUsedByOtherMember(dir string) bool {
	serves := !h.isListed && h.unit.Active == "active"
	return serves || h.v.IsUsedByOtherMember(h.name, dir)
}

func (h joiningHost) refuseOtherFiles(path string, d host.Dir) error {
	hint := advice.Say("move the contents elsewhere, or delete them if they are no longer needed: %s",
		advice.Run(advice.TargetPurgeHost, h.name))
	if isUnrelatedDir(d) {
		hint = advice.Say("move these files elsewhere, or set etcd_data for this host to another directory")
	}
	return &plan.Refusal{
		Host:   h.name,
		Found:  fmt.Sprintf("%s is not empty: %s", path, strings.Join(DirEntries(d), ", ")),
		Needed: "an empty data directory",
		Hint:   hint,
		Show:   advice.RunOnHost(h.name, shell.Join("ls", "-A", path)),
	}
}

func (h joiningHost) checkNoOtherEtcd() error {
	if h.isListed {
		return nil // a running etcd may be this cluster's learner; its responses identify it
	}
	return cmp.Or(h.checkUnitStopped(), h.checkPortsFree(), h.checkNothingAnswers())
}

func (h joiningHost) checkUnitStopped() error {
	if !h.unit.Runs() {
		return nil
	}
	return &plan.Refusal{
		Host:   h.name,
		Found:  fmt.Sprintf("%s is %s on this host (pid %d)", h.v.UnitName(h.name), h.unit.Active, h.unit.PID),
		Needed: "no running etcd on the new host",
		Hint: advice.Say("check whether the host belongs to another cluster; if its etcd is not needed, "+
			"stop it on that host with %s and run the same command again", show.Systemctl(h.v, h.name, "stop")),
	}
}

func (h joiningHost) checkPortsFree() error {
	for _, port := range []int{h.spec.ClientPort, h.spec.PeerPort} {
		if by, isTaken := h.facts.Ports[port]; isTaken {
			hint := advice.Say("stop the process that listens on the port")
			if h.v.IsSharedHost(h.name) {
				hint = ownInstallationHint(h.v, h.name)
			}
			return &plan.Refusal{
				Host:   h.name,
				Found:  fmt.Sprintf("port %d is in use by %s (address already in use)", port, by),
				Needed: "free client and peer ports",
				Hint:   hint,
			}
		}
	}
	return nil
}

func (h joiningHost) checkNothingAnswers() error {
	l := h.v.LookAt(h.name)
	if !l.Answers() {
		return nil
	}
	return &plan.Refusal{
		Host: h.name,
		Found: fmt.Sprintf("member %s of cluster %s answers on this host",
			view.ID(l.MemberID), view.ID(l.ClusterID)),
		Needed: "no running etcd on the new host",
		Hint:   advice.Say("choose another host, or stop that etcd if it is not needed and run the same command again"),
	}
}
