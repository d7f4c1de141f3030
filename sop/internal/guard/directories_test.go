package guard_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// foundOn records what an observation has found of the installation on a host.
func foundOn(name string, edit func(in *member.Installation)) Change {
	return OnHost(name, func(h *view.HostView) {
		found := &view.Discovery{}
		edit(&found.Installation)
		h.FoundInstallation = found
	})
}

func TestDirBelongsToEtcd(t *testing.T) {
	peerURL := func(url string) Change { return foundOn(C, func(in *member.Installation) { in.PeerURL = url }) }
	process := func(pid int, unit, open string) Change {
		return FactsOf(C, func(f *host.Facts) {
			f.Processes = map[string][]host.Process{member.Program: {{PID: pid, Unit: unit, Open: []string{open}}}}
		})
	}
	const database = DataDir + "/member/snap/db"
	row := ErrorRows(t, guard.DirBelongsToEtcd(C, DataDir).Holds)
	row("the member's data", Voters(3), passes)
	row("another cluster's data and peer port",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID)), peerURL(otherPeerURL)),
		"another cluster")
	row("a former cluster's data at our peer port",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID)), peerURL("https://"+C+":2380")), passes)
	row("a former cluster's data without a peer URL",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID)), peerURL("")), passes)
	row("a former cluster's data without a unit",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID))), passes)
	row("our data at another peer port", Voters(3).Edit(peerURL(otherPeerURL)), passes)
	row("no data at another peer port", Voters(3).Wipe(C).Edit(peerURL(otherPeerURL)), passes)
	row("another unit's etcd uses it", Voters(3).Edit(process(77, "other.service", database)), "pid 77")
	row("that etcd uses another directory",
		Voters(3).Edit(process(77, "other.service", DataDir+"2/member/snap/db")), passes)
	row("a temporary etcd replays a copy in it",
		Voters(3).Edit(process(77, "", host.AsidePath(DataDir, "replay")+"/db")), passes)
	row("a wrapper in the unit has started etcd", Voters(3).Edit(process(77, config.UnitName, database)), passes)
	row("the unit's process, in an unknown control group", Voters(3).Edit(process(EtcdPID, "", database)), passes)
}

func TestOtherFilesAreNotEmptied(t *testing.T) {
	aside := host.AsidePath(DataDir, "20260301")
	for _, c := range []struct {
		situation, dir string
		entries        []string
		found          string
	}{
		{"only etcd's data", DataDir, []string{"member"}, passes},
		{"etcd's data and a dump", DataDir, []string{"member", "dump.sql"}, "other files beside etcd's data"},
		{"only a dump", DataDir, []string{"dump.sql"}, passes}, // safeguard etcd-directory refuses, and cannot be waived
		{"a dump that was set aside", aside, []string{"dump.sql"}, "other files beside etcd's data"},
	} {
		t.Run(c.situation, func(t *testing.T) {
			all := guard.MayBeEmptied(C, c.dir)
			RequireError(t, c.found, all[len(all)-1].Holds(Voters(3).Edit(DirOn(C, c.dir, host.Dir{Entries: c.entries})).View()))
		})
	}
}

// parsedInventory records the inventory as it is now, as that of the file.
func parsedInventory(v *view.View) {
	group := v.Wanted
	v.Inventory.LoadedInventory = &view.ParsedInventory{Group: &group}
}

func TestDataDirWarnings(t *testing.T) {
	elsewhere := func(name string) Change {
		return Together(Variable(name, varname.Data, DataDir), parsedInventory,
			Installation(name, func(in *member.Installation) { in.DataDir = "/srv/etcd" }))
	}
	otherUser := Together(Variable(C, "etcd_user", "etcd"), parsedInventory,
		Installation(C, func(in *member.Installation) { in.User = "daemon" }))
	row := Rows(t, func(v view.View) int { return len(guard.DataDirWarnings(v, C)) })
	row("the data is where the inventory says", Voters(3), 0)
	row("the member uses another directory", Voters(3).Edit(elsewhere(C)), 1)
	row("another member does", Voters(3).Edit(elsewhere(B)), 0)
	row("the member has another user", Voters(3).Edit(otherUser), 0)
	row("its data is not found", Voters(3).Wipe(C), 1)
	row("it has never started", Voters(3).Unstarted(C), 0)
	row("SSH fails", Voters(3).CutSSH(C), 0)
	row("only root can read its data", Voters(3).Edit(hiddenData(C)), 0)
}

// removesConfig returns the safeguards of a plan that takes the cluster down, and removes a configuration.
func removesConfig(v view.View) []plan.Safeguard {
	p := planOf(plan.Step{ID: plan.StepRemoveConfig, Host: A})
	p.NoCluster = true
	return guard.WithDirSafeguards(p, v).Needs
}

func TestOnlyEtcdsConfigurationIsRemoved(t *testing.T) {
	named := func(content string) *Site {
		return Voters(1).Edit(Variable(A, varname.Conf, config.ConfPath), FileOn(A, config.ConfPath, TextFile(content)),
			Installation(A, func(in *member.Installation) { in.Origin = member.FromInventory }))
	}
	unitReads := func(file string) Change { return foundOn(A, func(in *member.Installation) { in.Conf = file }) }
	const foreign = "has no setting of etcd"
	row := ErrorRows(t, allHold(removesConfig))
	row("a file of etcd", named("data-dir: /data/etcd"), passes)
	row("an empty file", named("\n"), passes)
	row("a file of another program", named("scope: pg"), foreign)
	row("the unit reads another file", named("scope: pg").Edit(unitReads("/etc/default/etcd")), foreign)
	row("the unit reads it", named("name: etcd-1").Edit(unitReads(config.ConfPath)), passes)
}

func TestInstallationStaysFindable(t *testing.T) {
	installed := func(edit func(in *member.Installation)) Change { return Installation(A, edit) }
	ownUnit := installed(func(in *member.Installation) { in.Unit = "dcs.service" })
	template := func(from string) Change { return installed(func(in *member.Installation) { in.Template.From = from }) }
	hidden := installed(func(in *member.Installation) { in.Problem = &view.Hidden{Host: A, Path: in.Conf} })
	otherData := installed(func(in *member.Installation) { in.DataDir = "/srv/etcd" })
	noFiles := FactsOf(A, func(f *host.Facts) { f.Files, f.Units, f.Dirs = nil, nil, nil })
	const lost = "no longer shows how it is installed"
	row := ErrorRows(t, allHold(removesConfig))
	row("Pigsty's layout", Voters(1).Edit(parsedInventory), passes)
	row("a unit that the inventory does not name", Voters(1).Edit(parsedInventory, ownUnit), lost)
	row("the same on the host that is the model", Voters(1).Edit(parsedInventory, ownUnit, template(A)), lost)
	row("a sibling shows the same layout", Voters(1).Edit(parsedInventory, ownUnit, template(B)), passes)
	row("only root can see the layout", Voters(1).Edit(parsedInventory, ownUnit, hidden), passes)
	row("the host has left the inventory", Voters(1).NotInInventory(A).Edit(parsedInventory, ownUnit), passes)
	row("only the process shows the data directory", Voters(1).Edit(parsedInventory, otherData, noFiles), lost)
	row("the kept files name the next data directory", Voters(1).Edit(parsedInventory, otherData), passes)
}
