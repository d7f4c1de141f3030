package guard_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/varname"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

// foundOn records what an observation has found of the installation on a host.
func foundOn(name string, edit func(in *member.Installation)) Change {
	return OnHost(name, func(h *view.HostView) {
		found := &view.Discovery{}
		edit(&found.Installation)
		view.HostExtrasOf(h).FoundInstallation = found
	})
}

func TestDirBelongsToEtcd(t *testing.T) {
	foreignData := Together(Down(C), DirOn(C, DataDir, DataOf(99, OtherClusterID)))
	peerURL := func(url string) Change { return foundOn(C, func(in *member.Installation) { in.PeerURL = url }) }
	process := func(pid int, unit, open string) Change {
		return FactsOf(C, func(f *host.Facts) {
			f.Processes = map[string][]host.Process{member.Program: {{PID: pid, Unit: unit, Open: []string{open}}}}
		})
	}
	const database = DataDir + "/member/snap/db"
	checkRows(t, guard.DirBelongsToEtcd(C, DataDir).Holds, []row{
		{"the member's data", Voters(3), passes},
		{"another cluster's data and peer port", Voters(3, foreignData, peerURL(otherPeerURL)), "another cluster"},
		{"a former cluster's data at our peer port", Voters(3, foreignData, peerURL("https://"+C+":2380")), passes},
		{"a former cluster's data without a peer URL", Voters(3, foreignData, peerURL("")), passes},
		{"a former cluster's data without a unit", Voters(3, foreignData), passes},
		{"our data at another peer port", Voters(3, peerURL(otherPeerURL)), passes},
		{"no data at another peer port", Voters(3, NoData(C), peerURL(otherPeerURL)), passes},
		{"another unit's etcd uses it", Voters(3, process(77, "other.service", database)), "pid 77"},
		{"that etcd uses another directory", Voters(3, process(77, "other.service", DataDir+"2/member/snap/db")), passes},
		{"a temporary etcd replays a copy in it", Voters(3, process(77, "", host.AsidePath(DataDir, "replay")+"/db")), passes},
		{"a wrapper in the unit has started etcd", Voters(3, process(77, config.UnitName, database)), passes},
		{"the unit's process, in an unknown control group", Voters(3, process(EtcdPID, "", database)), passes},
	})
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
			requireFound(t, c.found, all[len(all)-1].Holds(Voters(3, DirOn(C, c.dir, host.Dir{Entries: c.entries}))))
		})
	}
}

// parsedInventory records the inventory as it is now, as that of the file.
func parsedInventory(v *view.View) {
	group := v.Wanted
	view.InventoryExtrasOf(&v.Inventory).LoadedInventory = &view.ParsedInventory{Group: &group}
}

func TestDataDirWarnings(t *testing.T) {
	elsewhere := func(name string) Change {
		return Together(Variable(name, varname.Data, DataDir), parsedInventory,
			Installation(name, func(in *member.Installation) { in.DataDir = "/srv/etcd" }))
	}
	otherUser := Together(Variable(C, "etcd_user", "etcd"), parsedInventory,
		Installation(C, func(in *member.Installation) { in.User = "daemon" }))
	checkAnswers(t, func(v view.View) int { return len(guard.DataDirWarnings(v, C)) }, []answer[int]{
		{"the data is where the inventory says", Voters(3), 0},
		{"the member uses another directory", Voters(3, elsewhere(C)), 1},
		{"another member does", Voters(3, elsewhere(B)), 0},
		{"the member has another user", Voters(3, otherUser), 0},
		{"its data is not found", Voters(3, NoData(C)), 1},
		{"it has never started", Voters(3, NeverStarted(C)), 0},
		{"SSH fails", Voters(3, Unreachable(C)), 0},
		{"only root can read its data", Voters(3, hiddenData(C)), 0},
	})
}

// removesConfig returns the safeguards of a plan that takes the cluster down, and removes a configuration.
func removesConfig(v view.View) []plan.Safeguard {
	p := planOf(plan.Step{ID: plan.StepRemoveConfig, Host: A})
	p.NoCluster = true
	return guard.WithDirSafeguards(p, v).Needs
}

func TestOnlyEtcdsConfigurationIsRemoved(t *testing.T) {
	named := func(content string, changes ...Change) view.View {
		return Voters(1, Variable(A, varname.Conf, config.ConfPath), FileOn(A, config.ConfPath, TextFile(content)),
			Installation(A, func(in *member.Installation) { in.Origin = member.FromInventory }), Together(changes...))
	}
	unitReads := func(file string) Change { return foundOn(A, func(in *member.Installation) { in.Conf = file }) }
	const foreign = "has no setting of etcd"
	checkRows(t, allHold(removesConfig), []row{
		{"a file of etcd", named("data-dir: /data/etcd"), passes},
		{"an empty file", named("\n"), passes},
		{"a file of another program", named("scope: pg"), foreign},
		{"the unit reads another file", named("scope: pg", unitReads("/etc/default/etcd")), foreign},
		{"the unit reads it", named("name: etcd-1", unitReads(config.ConfPath)), passes},
	})
}

func TestInstallationStaysFindable(t *testing.T) {
	installed := func(edit func(in *member.Installation)) Change { return Installation(A, edit) }
	ownUnit := installed(func(in *member.Installation) { in.Unit = "dcs.service" })
	template := func(from string) Change { return installed(func(in *member.Installation) { in.Template.From = from }) }
	hidden := installed(func(in *member.Installation) { in.Problem = &view.Hidden{Host: A, Path: in.Conf} })
	otherData := installed(func(in *member.Installation) { in.DataDir = "/srv/etcd" })
	noFiles := FactsOf(A, func(f *host.Facts) { f.Files, f.Units, f.Dirs = nil, nil, nil })
	const lost = "no longer shows how it is installed"
	checkRows(t, allHold(removesConfig), []row{
		{"Pigsty's layout", Voters(1, parsedInventory), passes},
		{"a unit that the inventory does not name", Voters(1, parsedInventory, ownUnit), lost},
		{"the same on the host that is the model", Voters(1, parsedInventory, ownUnit, template(A)), lost},
		{"a sibling shows the same layout", Voters(1, parsedInventory, ownUnit, template(B)), passes},
		{"only root can see the layout", Voters(1, parsedInventory, ownUnit, hidden), passes},
		{"the host has left the inventory", Voters(1, NotInInventory(A), parsedInventory, ownUnit), passes},
		{"only the process shows the data directory", Voters(1, parsedInventory, otherData, noFiles), lost},
		{"the kept files name the next data directory", Voters(1, parsedInventory, otherData), passes},
	})
}
