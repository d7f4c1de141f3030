package plan_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A stubShell runs commands in a real shell, in which ssh and sudo pass their command on as
// the real ones do, and every other program only records its arguments.
type stubShell struct {
	t        *testing.T
	bin, log string
}

func newStubShell(t *testing.T, programs ...string) stubShell {
	s := stubShell{t, t.TempDir(), filepath.Join(t.TempDir(), "log")}
	scripts := map[string]string{
		"ssh":  `while case $1 in -t) shift;; -?) shift 2;; *) false;; esac; do :; done; shift; AT=remote exec sh -c "$*"`,
		"sudo": `AS=root exec "$@"`,
	}
	for _, p := range programs {
		scripts[p] = `printf '%s\n' "$AT $AS ${0##*/}" "$ETCDCTL_ENDPOINTS" "$@" >> "$LOG"`
	}
	for name, script := range scripts {
		require.NoError(t, os.WriteFile(filepath.Join(s.bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	require.NoError(t, os.Symlink("/bin/sh", filepath.Join(s.bin, "sh")))
	return s
}

// run returns the recorded words.
func (s stubShell) run(dir, line string) []string {
	s.t.Helper()
	require.NoError(s.t, os.WriteFile(s.log, nil, 0o600))
	cmd := exec.CommandContext(s.t.Context(), "/bin/sh", "-c", line)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + s.bin, "LOG=" + s.log}
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s\n%s", line, out)
	b, err := os.ReadFile(s.log)
	require.NoError(s.t, err)
	return strings.Split(string(b), "\n")
}

// Each command parses here, and what ssh would send parses on the host and runs with sudo.
func TestGoldenCommandsParse(t *testing.T) {
	files, err := filepath.Glob("../testdata/plan/*.txt")
	require.NoError(t, err)
	var lines []string
	for _, name := range files {
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`(?m)^ +\$ (.*)$`).FindAllStringSubmatch(string(b), -1) {
			lines = append(lines, regexp.MustCompile(`10\.10\.10\.\d+`).ReplaceAllString(m[1], fake.Hosts[0]))
		}
	}
	slices.Sort(lines)
	lines = slices.Compact(lines)
	require.Greater(t, len(lines), 50)
	const stubs = `ssh() { [ "$1" = -t ] && shift; shift; case $* in "sudo "*) eval "$*";; *) exit 9;; esac; }
sudo() { [ "$1 $2" != "sh -c" ] || sh -n -c "$3"; }
`
	dir := t.TempDir()
	for _, line := range lines {
		args := []string{"-n", "-c", line}
		if strings.HasPrefix(line, "ssh ") {
			// Whatever is outside of ssh's quotes would run on the admin host.
			unquoted := regexp.MustCompile(`'[^']*'|"[^"]*"|\\.|   # .*`).ReplaceAllString(line, "")
			require.NotRegexp(t, "[;&|*$`(]|[<>] */", unquoted, line)
			remote, _, _ := strings.Cut(line, " < ") // the file is not there
			args = []string{"-c", stubs + remote}
		}
		cmd := exec.CommandContext(t.Context(), "/bin/sh", args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
	}
}

func TestHostileValuesStayOneWord(t *testing.T) {
	testenv.Slow(t)
	for _, x := range []string{"MARK with space", `MARK it's "so" $HOME $(false) ` + "`false`" + ` a;b&c *   # d\e!`} {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, x, "made/data/member/wal"), 0o700))
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "files/pki/ca/next"), 0o700))
		for _, name := range []string{"client.crt", "files/pki/ca/next/ca.crt"} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		sh := newStubShell(t, strings.Fields("install rm mkdir find mv cp chown truncate base64 systemctl useradd apt-get etcd etcdctl etcdutl openssl vi tee cat")...)
		h := fake.Hosts[0]
		v := view.View{Inventory: view.InventoryFile{Path: x}, Wanted: inventory.Group{Name: x, Cluster: x, Hosts: []inventory.Host{{Name: h, Become: true, Seq: 1, HasSeq: true}}}}
		acts := []plan.Act{
			plan.AddLearner{Host: h}, plan.SaveSnapshot{To: x}, plan.BringSnapshot{Host: h, Path: x, To: x + ".db"}, plan.EditInventory{Host: h}, plan.EditInventory{Host: h, Remove: true},
			plan.IssueCert{Host: h}, plan.RenewCert{Host: h}, plan.Refresh{Host: h, File: view.PatroniConf, At: x}, plan.EditTrust{Host: h, Path: x}, plan.EditTrust{Host: h, Path: x, Retire: true}, plan.Resign{Host: h, Path: x},
		}
		for _, a := range []host.Act{
			host.WriteFile{Path: x, Owner: x, Group: x}, host.RemoveFile{Path: x}, host.MakeDir{Path: x, Owner: x, Group: x}, host.Systemctl{Verb: host.Stop, Unit: x},
			host.SetAside{Path: x, Stamp: "1"}, host.Delete{Path: x}, host.PutProgram{Path: x}, host.CopyProgram{From: x, Path: x}, host.PutFile{Path: x},
			host.RestoreData{Program: "etcdutl", Snapshot: x, Work: x, WALWork: x, DataDir: x, WALDir: x, Name: x, Initial: x, Owner: x, Group: x},
			host.ReplayLog{Program: "etcd", DataDir: x, WALDir: x, Work: x, Segment: "1.wal", Record: []byte{0xfb, 0xff}, Path: x},
			host.InstallPackage{Package: x}, host.InstallPackage{Package: x, Version: x}, host.AddUser{Name: x, Home: x},
		} {
			acts = append(acts, plan.On{Host: h, Act: a})
		}
		for _, a := range acts {
			marked := 0
			for _, line := range a.ByHand(v) {
				for _, word := range sh.run(dir, line) {
					require.Equal(t, strings.Count(word, "MARK"), strings.Count(word, x), "%s\ngives the word %q", line, word)
					require.False(t, strings.HasPrefix(word, "remote  "), "%s\nruns %s without sudo", line, word)
					marked += strings.Count(word, x)
				}
			}
			require.Positive(t, marked, "%s", a)
		}
	}
}

func TestCommandsUseTheInventorysLogin(t *testing.T) {
	for want, spec := range map[string]inventory.Host{
		"ssh db1 sudo rm -f /x":                         {Become: true},
		"ssh -l dba -p 2222 10.1.1.1 sudo rm -f /x":     {Become: true, Addr: "10.1.1.1", SSHUser: "dba", SSHPort: 2222},
		"ssh -l root db1 rm -f /x":                      {SSHUser: "root"},
		"sudo rm -f /x":                                 {Become: true, Connection: "local"},
		"ssh -i '/my keys/id' db1 sudo -u adm rm -f /x": {Become: true, BecomeUser: "adm", SSHKey: "/my keys/id"},
	} {
		spec.Name = "db1"
		v := view.View{Wanted: inventory.Group{Hosts: []inventory.Host{spec}}}
		require.Equal(t, []string{want}, plan.On{Host: "db1", Act: host.RemoveFile{Path: "/x"}}.ByHand(v))
	}
	require.Equal(t, "ssh -t db1 sudo vi /x   # why", plan.CommandOnHost(view.View{}, "db1", "vi /x   # why"), "an editor needs a terminal")
	require.Equal(t, `ssh db1 "sudo sh -c 'cat /x > /y'"`, plan.CommandOnHost(view.View{}, "db1", "cat /x > /y"), "the redirection needs root too")
}
