package ssh_test

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is the timeout for waits that take long only if there is a bug.
const patience = 60 * time.Second

// A rig is a host with a real sshd on loopback. It runs in its own namespaces on a disposable
// overlay of this machine's files, so its packages, users and locks are isolated.
type rig struct {
	t    *testing.T
	pid  int    // of sshd, as seen from outside the rig
	root string // the rig's root directory, as seen from outside
	port int
	key  string // private key for logging in
	keys string // path of known_hosts
	cmd  *exec.Cmd
	log  string // path of sshd's log
}

// rigScript builds the root filesystem in its own mount namespace and execs sshd. A fake
// systemctl replaces systemd, which cannot run here.
const rigScript = `set -eu
mount --make-rprivate /
mount -t tmpfs -o mode=0755 rig "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" rig "$1/root"
cd "$1/root"
mount -t proc proc proc
mount --rbind /dev dev
mount -t tmpfs -o mode=0755 rig run
mount -t tmpfs -o mode=1777 rig tmp
mount -t tmpfs -o mode=1777 rig var/tmp
mkdir -p run/sshd etc/ssh/rig data usr/local/bin
cp "$2"/* etc/ssh/rig/
chmod 0600 etc/ssh/rig/host_key
rm -rf etc/ssh/sshd_config.d root/.bashrc root/.profile root/.bash_profile
user() { # as useradd does it, in a tenth of the time
	echo "$1:x:$2:$2::/home/$1:$3" >>etc/passwd
	echo "$1:x:$2:" >>etc/group
	echo "$1:*:20000:0:99999:7:::" >>etc/shadow
	install -d -o "$2" -g "$2" "home/$1"
}
user dba 2001 /bin/bash
user plain 2002 /bin/sh
user etcd 900 /bin/sh
if [ -d etc/sudoers.d ]; then
	echo 'dba ALL=(ALL) NOPASSWD: ALL' >etc/sudoers.d/rig
fi
cp "$2/systemctl" usr/bin/systemctl
exec chroot . /usr/sbin/sshd -D -e -f /etc/ssh/rig/sshd_config
`

func newRig(t *testing.T, options ...string) *rig {
	t.Helper()
	testenv.NeedPrograms(t, "/usr/sbin/sshd", "ssh", "ssh-keygen", "chroot", "mount", "nsenter", "usermod")
	if os.Getuid() != 0 {
		t.Skip("NOT TESTED: only root can make a host with its own files")
	}
	dir := t.TempDir()
	files := filepath.Join(dir, "files")
	mount := filepath.Join(dir, "mount")
	require.NoError(t, os.Mkdir(files, 0o700))
	require.NoError(t, os.Mkdir(mount, 0o700))
	r := &rig{t: t, key: filepath.Join(dir, "id"), keys: filepath.Join(dir, "known_hosts"), port: freePort(t), log: filepath.Join(dir, "log")}
	keygen(t, r.key)
	keygen(t, filepath.Join(files, "host_key"))
	public, err := os.ReadFile(r.key + ".pub")
	require.NoError(t, err)
	put := func(name, text string, mode os.FileMode) {
		require.NoError(t, os.WriteFile(filepath.Join(files, name), []byte(text), mode))
	}
	put("authorized_keys", string(public), 0o644)
	put("systemctl", fakeSystemctl, 0o755)
	put("sshd_config", fmt.Sprintf("Port %d\nListenAddress 127.0.0.1\nHostKey /etc/ssh/rig/host_key\nAuthorizedKeysFile /etc/ssh/rig/authorized_keys\n"+
		"KexAlgorithms -sntrup*\n"+ // OpenSSH 9 prefers it, and it is slow
		"StrictModes no\nUsePAM no\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin yes\nPrintMotd no\nLogLevel VERBOSE\n%s\n",
		r.port, strings.Join(options, "\n")), 0o644)
	r.trust(filepath.Join(files, "host_key.pub"))

	log, err := os.Create(r.log)
	require.NoError(t, err)
	r.cmd = exec.Command("sh", "-c", rigScript, "rig", mount, files)
	r.cmd.Stdout, r.cmd.Stderr = log, log
	r.cmd.SysProcAttr = ownNamespaces(t)
	require.NoError(t, r.cmd.Start())
	require.NoError(t, log.Close())
	r.pid = r.cmd.Process.Pid
	r.root = fmt.Sprintf("/proc/%d/root", r.pid)
	t.Cleanup(func() {
		_ = r.cmd.Process.Kill()
		_ = r.cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(r.log)
			t.Logf("sshd:\n%s", text)
		}
	})
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	for {
		conn, err := net.Dial("tcp", r.address())
		if err == nil {
			banner, _ := bufio.NewReader(conn).ReadString('\n')
			_ = conn.Close()
			if strings.HasPrefix(banner, "SSH-2.0") {
				return r
			}
		}
		text, _ := os.ReadFile(r.log)
		if strings.Contains(string(text), "mount:") || strings.Contains(string(text), "unshare") {
			testenv.Missing(t, "a root of its own cannot be made here: "+string(text))
		}
		select {
		case <-ctx.Done():
			require.Fail(t, "sshd did not come up", "%s", text)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func keygen(t *testing.T, path string) {
	t.Helper()
	_ = os.Remove(path)
	out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// Ports are handed out in turn, so that two parallel tests cannot get the same one before either binds it.
var (
	firstPort  = 20000 + rand.IntN(10000)
	portsGiven atomic.Int32
)

// freePort returns an unused port below the ephemeral range. An outgoing connection could take
// an ephemeral port before sshd binds it.
func freePort(t *testing.T) int {
	t.Helper()
	for range 100 {
		port := firstPort + int(portsGiven.Add(1))
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err == nil {
			require.NoError(t, l.Close())
			return port
		}
	}
	t.Fatal("no port is free")
	return 0
}

func (r *rig) address() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(r.port)) }

// trust writes known_hosts.
func (r *rig) trust(public string) {
	key, err := os.ReadFile(public)
	require.NoError(r.t, err)
	require.NoError(r.t, os.WriteFile(r.keys, []byte(fmt.Sprintf("[127.0.0.1]:%d %s", r.port, key)), 0o600))
}

// spec returns the Spec that an inventory entry for this host would produce.
func (r *rig) spec(user string, with ...func(*inventory.Host)) ssh.Spec {
	r.t.Helper()
	h := inventory.Host{
		Name: "10.10.10.11", Addr: "127.0.0.1", SSHPort: r.port, SSHUser: user, SSHKey: r.key, Become: true, BecomeUser: "root", Connection: "ssh",
		Vars: map[string]any{"ansible_ssh_common_args": fmt.Sprintf("-o UserKnownHostsFile='%s' -o GlobalKnownHostsFile=/dev/null -o IdentitiesOnly=yes -o IdentityAgent=none", r.keys)},
	}
	for _, w := range with {
		w(&h)
	}
	s, err := ssh.SpecOf(h)
	require.NoError(r.t, err)
	return s
}

func newClient(t *testing.T, with ...func(*ssh.Config)) *ssh.Client {
	t.Helper()
	var config ssh.Config
	for _, w := range with {
		w(&config)
	}
	c, err := ssh.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func readOnly(c *ssh.Config) { c.ReadOnly = true }
func asRoot(c *ssh.Config)   { c.Root = true }

// machine returns the host with root as the login user.
func (r *rig) machine() *ssh.Machine { return newClient(r.t).Host(r.spec("root")) }

func (r *rig) path(name string) string { return filepath.Join(r.root, name) }

func (r *rig) read(name string) string {
	r.t.Helper()
	b, err := os.ReadFile(r.path(name))
	require.NoError(r.t, err)
	return string(b)
}

func (r *rig) write(name, content string, mode os.FileMode) {
	r.t.Helper()
	require.NoError(r.t, os.WriteFile(r.path(name), []byte(content), mode))
	require.NoError(r.t, os.Chmod(r.path(name), mode))
}

// shell runs a command on the host, without ssh.
func (r *rig) shell(command string) string {
	r.t.Helper()
	out, err := exec.Command("nsenter", "-t", strconv.Itoa(r.pid), "-m", "-p", "-r", "-w", "sh", "-c", command).CombinedOutput()
	require.NoError(r.t, err, "%s: %s", command, out)
	return strings.TrimSpace(string(out))
}

func do(t *testing.T, h host.Host, acts ...host.Act) {
	t.Helper()
	for _, a := range acts {
		require.NoError(t, h.Do(t.Context(), a), "%s", a)
	}
}

func look(t *testing.T, h host.Host, q host.Question) host.Facts {
	t.Helper()
	facts, err := h.Look(t.Context(), q)
	require.NoError(t, err)
	for p, f := range facts.Files { // change times are tested in TestFileChanged
		f.Changed = time.Time{}
		facts.Files[p] = f
	}
	return facts
}

func write(path, content string) host.WriteFile {
	return host.WriteFile{Path: path, Content: []byte(content), Mode: 0o644}
}

// fakeSystemctl keeps unit state in files, records its calls, and blocks a start while the
// hold file exists.
const fakeSystemctl = `#!/bin/sh
mkdir -p /run/units
case $* in show*) ;; *) printf '%s\n' "$*" >>/run/units/.calls ;; esac
verb= block=y unit=
for w; do
	case $w in
	-p | -n) skip=y ;;
	--no-block) block= ;;
	-*) ;;
	*)
		if [ "${skip-}" ]; then skip=; continue; fi
		if [ "$verb" ]; then unit="$unit $w"; else verb=$w; fi
		;;
	esac
done
case $verb in
show)
	[ ! -e /run/units/.old ] || case $* in *RequisiteOf* | *NRestarts*) exit 1 ;; esac
	first=y
	for u in $unit; do
		[ "$first" ] || echo
		first=
		if [ -e "/run/units/$u" ]; then
			cat "/run/units/$u"
		else
			printf 'Id=%s\nLoadState=not-found\nActiveState=inactive\nSubState=dead\nUnitFileState=\nMainPID=0\nExecMainStartTimestampMonotonic=0\nExecMainStatus=0\nFragmentPath=\nEnvironment=\nNeedDaemonReload=no\n' "$u"
		fi
	done
	;;
start)
	[ -e /run/units/.hold ] && [ "$block" ] && while [ -e /run/units/.hold ]; do sleep 0.05; done
	if [ -e /run/units/.fail ]; then
		echo "Job for$unit failed because the control process exited with error code." >&2
		exit 1
	fi
	echo started >>/run/units/.started
	;;
status) echo "x$unit - loaded, and its last words" ;;
esac
`

// paste runs a command in a shell on the admin host and returns its output.
func (r *rig) paste(command string) string {
	r.t.Helper()
	out, _ := exec.Command("sh", "-c", command).CombinedOutput() // the command is expected to fail
	return string(out)
}
