package guard_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestUserCanRead(t *testing.T) {
	for _, c := range []struct {
		situation, user string
		file            host.File
		want            bool
	}{
		{"root reads everything", "root", host.File{Owner: "pg", Group: "pg", Mode: 0o600}, true},
		{"its own file", "etcd", host.File{Owner: "etcd", Group: "root", Mode: 0o600}, true},
		{"its own file without permissions", "etcd", host.File{Owner: "etcd", Group: "root", Mode: 0o044}, false},
		{"its group may read", "etcd", host.File{Owner: "root", Group: "etcd", Mode: 0o640}, true},
		{"all but its group may read", "etcd", host.File{Owner: "root", Group: "etcd", Mode: 0o604}, false},
		{"another group may read", "etcd", host.File{Owner: "root", Group: "ssl-cert", Mode: 0o640}, false},
		{"all may read", "etcd", host.File{Owner: "root", Group: "root", Mode: 0o644}, true},
	} {
		t.Run(c.situation, func(t *testing.T) { require.Equal(t, c.want, guard.UserCanRead(c.user, c.file)) })
	}
}

func TestFileInstalled(t *testing.T) {
	written := func(owner, group string, mode fs.FileMode) *Site {
		file := host.File{Exists: true, Content: config.JoinDropIn(), Owner: owner, Group: group, Mode: mode}
		return Voters(1).Edit(FileOn(A, config.JoinDropInPath, file))
	}
	row := ErrorRows(t, guard.FileInstalled(plan.Install{Host: A, File: view.JoinDropIn}))
	row("as etcdrill writes it", written("root", "root", 0o644), passes)
	row("the site's owner, group and mode stay", written("etcd", "etcd", 0o600), passes)
	row("another content", Voters(1).Edit(FileOn(A, config.JoinDropInPath, host.File{Exists: true})), "expected contents")
}

func TestDirExists(t *testing.T) {
	made := func(owner, group string, mode fs.FileMode) *Site {
		return Voters(1).Edit(DirOn(A, DataDir, host.Dir{Exists: true, Owner: owner, Group: group, Mode: mode}))
	}
	row := ErrorRows(t, guard.DirExists(A, config.OwnedFile{Path: DataDir, Owner: "etcd", Group: "etcd", Mode: 0o700}))
	row("as etcdrill makes it", made("etcd", "etcd", 0o700), passes)
	row("another owner", made("root", "etcd", 0o700), "is root:etcd")
	row("another group", made("etcd", "root", 0o700), "is etcd:root")
	row("another mode", made("etcd", "etcd", 0o755), "0755")
}

func TestDirGone(t *testing.T) {
	row := ErrorRows(t, guard.DirGone(A, DataDir))
	row("it is empty", Voters(1).Wipe(A), passes)
	row("it has data", Voters(1), "is not empty")
	row("it has data that was set aside",
		Voters(1).Edit(DirOn(A, DataDir, host.Dir{Aside: []host.Aside{{}}})), "is not empty")
}

func TestGlobMatches(t *testing.T) {
	row := ErrorRows(t, guard.GlobMatches(A, "/tmp/*", "/tmp/db"))
	row("the file is there",
		Voters(1).Edit(FactsOf(A, func(f *host.Facts) { f.Globs["/tmp/*"] = []string{"/tmp/db"} })), passes)
	row("it is not", Voters(1), "does not exist")
	row("SSH fails", Voters(1).CutSSH(A), "cannot be inspected")
}

func clientEnv(name string, env config.ClientEnv) Change {
	return FileOn(name, config.EnvPath, TextFile(string(env.Render())))
}

func TestEndpointsCurrent(t *testing.T) {
	lists := func(name string) Change {
		return clientEnv(A, config.ClientEnv{Endpoints: []string{"https://" + name + ":2379"}})
	}
	row := ErrorRows(t, guard.EndpointsCurrent(plan.Refresh{Host: A, File: view.EnvFile}))
	row("the file lacks a member", Voters(2).Edit(lists(A)), "outdated endpoints")
	row("the file is for another cluster", Voters(2).Edit(lists(Stranger)), passes)
	row("there is no file", Voters(2), passes)
}

func TestCertificateOfEtcdctl(t *testing.T) {
	admin := func(v *view.View) { v.Wanted.AdminHost = C }
	infra := func(v *view.View) { v.Wanted.InfraHosts = []string{C} }
	usesInfraCert := func(v view.View) bool {
		content, err := guard.WantedContent(v, plan.Install{Host: C, File: view.EnvFile})
		require.NoError(t, err)
		return strings.Contains(string(content), config.InfraCertPath)
	}
	row := Rows(t, usesInfraCert)
	row("the admin host", Voters(2).Edit(admin), true)
	row("an infra host", Voters(2).Edit(infra), true)
	row("a new host", Voters(2), false)
	row("an infra host with a member", Voters(3).Edit(infra).NotInInventory(C), false)
	row("an infra host that gets a member", Voters(3).Edit(infra).Unlist(C), false)
}

func TestUnitInstalled(t *testing.T) {
	packaged := func() *Site {
		usesVariables := Installation(A, func(in *member.Installation) { in.Form = config.Env })
		return Voters(1).Edit(usesVariables, FileOn(A, config.UnitPath, TextFile("[Service]\n")))
	}
	row := ErrorRows(t, guard.UnitInstalled(A))
	row("the package's unit reads the environment file", packaged(), passes)
	row("systemd cannot load it",
		packaged().Edit(UnitOn(A, func(u *host.Unit) { u.Load = "bad-setting" })), "expected contents")
	row("the siblings have another unit", packaged().Edit(Installation(A, func(in *member.Installation) {
		in.Template.Unit.File = TextFile("[Service]\nNice=-5\n")
	})), "expected contents")
	row("its file was deleted", packaged().Edit(FileOn(A, config.UnitPath, host.File{})), "does not exist")
}

func TestSettingsLoaded(t *testing.T) {
	onlyMemberList := func(v *view.View) {
		content := v.HostOrZero(A).Facts.Files[config.ConfPath].Content
		v.Admin.Clients.MemberLists = map[string]string{A: v.MemberListEntry(A, content)}
	}
	row := ErrorRows(t, guard.SettingsLoaded(A))
	row("nothing has changed", Voters(1), passes)
	row("the file was edited", Voters(1).Edit(Touched(A, config.ConfPath)), "was changed since etcd started")
	row("etcdrill has updated its member list", Voters(1).Edit(Touched(A, config.ConfPath), onlyMemberList), passes)
	row("SSH fails", Voters(1).CutSSH(A), "cannot be inspected")
}

func TestIsConfiguredInUnit(t *testing.T) {
	flagsIn := func(file string) config.Layout {
		return config.Layout{Unit: config.UnitName, Form: config.Flags, Conf: file}
	}
	require.True(t, guard.IsConfiguredInUnit(flagsIn(config.UnitPath)))
	require.False(t, guard.IsConfiguredInUnit(flagsIn(config.UnitPath+".d/flags.conf")))
}

func TestRenderConfigKeepsWhatItDoesNotManage(t *testing.T) {
	const file, template = "/etc/default/etcd", "ETCD_NAME=old\nETCD_DATA_DIR='/data/etcd'\nETCD_UNSUPPORTED_OPTION=1\n"
	v := Voters(1).Edit(Installation(A, func(in *member.Installation) {
		in.Form, in.Conf = config.Env, file
		unit := "[Service]\nEnvironmentFile=" + file + "\nExecStart=" + in.Binary + " --snapshot-count=10\n"
		in.Template.Unit = member.File{Path: in.UnitPath(), File: TextFile(unit)}
		in.Template.Files = []member.File{{Path: file, File: TextFile(template)}}
	})).View()
	content, err := guard.RenderConfig(v, A, config.Member{Name: "new", DataDir: DataDir,
		Other: []config.Setting{{Key: "snapshot-count", Value: "20"}}})
	require.NoError(t, err)
	require.Regexp(t, `ETCD_NAME="?new`, string(content))
	require.Contains(t, string(content), "ETCD_DATA_DIR='/data/etcd'\n", "a value that is right keeps its spelling")
	require.Contains(t, string(content), "ETCD_UNSUPPORTED_OPTION=1\n", "an unknown variable stays")
	require.NotContains(t, string(content), "SNAPSHOT_COUNT", "etcd rejects a variable beside its flag")
}

func TestCAFileOfANewMember(t *testing.T) {
	own, other := newCA(t, 1), newCA(t, 2)
	trustsBoth := FileOn(A, config.CAPath, TextFile(string(own.CertPEM)+string(other.CertPEM)))
	restore := func(done bool) Change {
		return OnAdminHost(func(a *view.AdminView) { a.Restoring = &view.Restoring{Done: done} })
	}
	trustsOther := func(v view.View) bool {
		content, err := guard.WantedTLSContent(v, plan.Install{Host: B, File: view.CACert})
		require.NoError(t, err)
		return pki.HoldsCerts(content, other.CertPEM)
	}
	row := Rows(t, trustsOther)
	row("it trusts what the members trust", Voters(1).Edit(ownCA(own), trustsBoth), true)
	row("also after a restore", Voters(1).Edit(ownCA(own), trustsBoth, restore(true)), true)
	row("during a restore, only the hosts in its record count",
		Voters(1).Edit(ownCA(own), trustsBoth, restore(false)), false)
}
