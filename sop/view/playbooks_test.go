package view_test

import (
	"path"
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

func configuredIn(file string, form config.Form) Change {
	return Installation(view.AnyHost, func(in *member.Installation) { in.Conf, in.Form = file, form })
}

// The sites of the installers have one member, on C.
func installedSite() *Site {
	return new(Site).Add(C).With(func(n *Node) { n.Installation.Wanted.DataDir = DataDir })
}

func pigstySite() *Site { return installedSite().With(hasVar(varname.Seq, "1")) }
func autobaseSite() *Site {
	return installedSite().With(hasVar("etcd_data_dir", DataDir)).
		Edit(configuredIn(config.ConfPath, config.Env), func(v *view.View) { v.Wanted.Name = view.AutobaseGroup })
}

func TestWhichSitesHaveAnInstaller(t *testing.T) {
	row := Rows(t, view.View.HasInstaller)
	row("Pigsty", pigstySite(), true)
	row("only its layout", New(), false)
	row("its inventory with another file", pigstySite().Edit(configuredIn("/etc/etcd.yml", config.YAML)), false)
	row("its inventory with variables", pigstySite().Edit(configuredIn(config.ConfPath, config.Env)), false)
	row("autobase", autobaseSite(), true)
	row("its group with Debian's file", autobaseSite().Edit(configuredIn("/etc/default/etcd", config.Env)), false)
	row("its group with YAML", autobaseSite().Edit(configuredIn(config.ConfPath, config.YAML)), false)
}

func TestWhatTheNextPlaybookWouldUndo(t *testing.T) {
	row := Rows(t, func(v view.View) (variables string) {
		for _, u := range view.UndoneValues(v) {
			variables += u.Variable
		}
		return variables
	})
	row("nothing of Pigsty's", pigstySite(), "")
	row("nothing of autobase's", autobaseSite(), "")
	moved := func() *Site { return pigstySite().With(wantsPort4001) }
	row("a port that the inventory lacks", moved(), varname.Port)
	row("without an installer", installedSite().With(wantsPort4001), "")
	row("the inventory has errors", moved().Edit(func(v *view.View) { v.Inventory.Faults = []string{"bad"} }), "")
	row("the host has no member", moved().Unlist(), "")
	row("or no configuration", moved().With(func(n *Node) { n.Installation.Origin = member.FromSibling }), "")
	row("another data directory", pigstySite().With(hasVar(varname.Data, "/srv/etcd")), varname.Data)
	row("one with a template", pigstySite().With(hasVar(varname.Data, "/{{ disk }}/etcd")), "")
	row("a relative one", pigstySite().With(hasVar(varname.Data, "etcd")), "")
	row("a name that is not the host's",
		autobaseSite().With(func(n *Node) { n.Facts.System.Hostname = "db3" }), varname.MemberName)

	ownWAL := func() *Site { return pigstySite().With(func(n *Node) { n.Installation.Wanted.WAL.Path = "/ssd/wal" }) }
	row("a WAL on its own disk", ownWAL(), varname.WALDir)
	row("a link leads there", ownWAL().With(func(n *Node) { n.Dir.WALLink = "/ssd/wal" }), "")
	row("only root can tell", ownWAL().NeedRoot(), "")

	home := func(dir string) func(*Node) {
		return hasText(view.Passwd, "root:x:0:0::/root:/bin/sh\netcd:x:9:9::"+dir+":/bin/false\n")
	}
	row("a home that is not the data directory", autobaseSite().With(home("/home/etcd")), "home")
	row("one that is", autobaseSite().With(home(DataDir)), "")
	row("Pigsty sets none", pigstySite().With(home("/home/etcd")), "")

	caDir := func(d host.Dir) func(*Node) { return hasDir(path.Dir(config.CAPath), d) }
	row("the first host lacks the CA's key", autobaseSite().With(caDir(host.Dir{})), "CA key")
	row("it has it", autobaseSite().With(caDir(host.Dir{Entries: []string{"ca.key"}})), "")
	row("only root can list it", autobaseSite().With(caDir(host.Dir{Problem: Denied})), "")
	row("Pigsty keeps it elsewhere", pigstySite().With(caDir(host.Dir{})), "")
	plain := func(in *member.Installation) { in.TLS = false }
	row("there is no TLS",
		autobaseSite().With(caDir(host.Dir{})).Edit(Installation(view.AnyHost, plain), Installation(C, plain)), "")

	ca := newAuthority(t, 1)
	joins := func(v *view.View) { v.Newcomers = []inventory.Host{{Name: D}} }
	row("the shared certificate names all", ca.secure(autobaseSite()), "")
	row("it lacks a new member", ca.secure(autobaseSite()).Edit(joins), "certificate")
	row("it is wrong today", autobaseSite().With(hasText(config.ServerCertPath, string(ca.certFor(B)))), "")
	row("Pigsty shares none", ca.secure(pigstySite()).Edit(joins), "")

	packaged := func(n *Node) { n.Facts.EtcdPackage = host.PackagedFile{Name: "etcd", Version: "3.5.16-4"} }
	row("a binary over the package's", installedSite().With(packaged).With(hasBinary("3.6.16")), "binary")
	row("the package's own", installedSite().With(packaged).With(hasBinary("3.5.16")), "")
	row("one of an unknown version", installedSite().With(packaged), "")
	row("one without a package", installedSite().With(hasBinary("3.6.16")), "")

	count := counts(t, func(v view.View) []view.UndoneValue { return view.UnpinnedVersion(v, "3.6.16") })
	count("autobase brings its own version", autobaseSite(), 1)
	count("unless the inventory has one", autobaseSite().Edit(func(v *view.View) { v.Wanted.Version = "3.6.16" }), 0)
	count("Pigsty brings none", pigstySite(), 0)
}

func TestLayoutConflicts(t *testing.T) {
	row := counts(t, view.LayoutConflicts)
	elsewhere := func(n *Node) { n.Installation.DataDir = "/srv/etcd" }
	named := func(name string) func(*Node) { return func(n *Node) { n.Spec.MemberName = name } }
	set := func() *Site { return installedSite().With(hasVar(varname.Data, DataDir)) }
	row("the inventory says what is", set().With(named("etcd-1")), 0)
	row("a default is no conflict", installedSite().With(elsewhere), 0)
	row("a directory and a name differ", set().With(elsewhere).With(named("other")), 2)
	row("on a new host",
		set().With(elsewhere).With(named("other")).With(func(n *Node) { n.Installation.Origin = member.FromSibling }),
		0)
}
