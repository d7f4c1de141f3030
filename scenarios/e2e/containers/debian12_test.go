package containers

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
)

// TestFromDebian12 takes one etcd 3.4 from Debian 12's package to three members on 3.6, in the
// container lab. A client writes throughout. No command may raise an alarm or skip a check.
func TestFromDebian12(t *testing.T) {
	t.Parallel()
	var machines []container.MachineSpec
	for _, h := range []string{h10, h11, h12} {
		machines = append(machines, container.MachineSpec{Host: h, Role: image.Debian12})
	}
	s := upSite(t, "[etcd]\n"+h10+"\n", machines...)
	var stopWriting func() []string
	s.play(t, []part{
		{"set up as in a tutorial", func(inner *testing.T, s *site) {
			followTutorial(inner, s)
			stopWriting = s.keepWriting(t)
		}},
		{"inventory drafted", draftInventory},
		{"a used cluster is left alone", usedClusterIsLeftAlone},
		{"grown to three", grownToThree},
		{"half an upgrade is rolled back", halfUpgradeRolledBack},
		{"upgraded to 3.5", upgradedTo("3.5.37")},
		{"upgraded to 3.6", upgradedTo("3.6.18")},
		{"first member removed", func(t *testing.T, s *site) {
			s.succeeds(t, "removeMember", s.host(h10), "-waive=spare", "-reason=test")
			s.written = stopWriting()
		}},
		{"rebooted", rebootedWithEveryWrite},
	})
}

const aptInstall = "apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q -y install etcd-server etcd-client"

// followTutorial installs the package, edits its file and restarts etcd. The cluster keeps the peer URL
// of etcd's defaults, and their IDs, which the package's cluster on any other host has too.
func followTutorial(t *testing.T, s *site) {
	require.Empty(t, s.sh(t, h10, "command -v etcd; getent passwd etcd; true"))
	s.sh(t, h10, aptInstall)
	for _, args := range [][]string{{"inventory:init", s.host(h10)}, {"status"}, {"addMember", s.host(h11)}} {
		_, said := s.begin(t, args...).end(t)
		assert.Contains(t, strings.Join(strings.Fields(said), " "), "listens only on localhost")
		assert.NotContains(t, said, "client-certificate-unusable")
	}
	s.put(t, h10, "/etc/default/etcd", "root:root", "0644", strings.ReplaceAll(`ETCD_NAME="node1"
ETCD_LISTEN_PEER_URLS="http://HOST:2380"
ETCD_LISTEN_CLIENT_URLS="http://localhost:2379,http://HOST:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://HOST:2380"
ETCD_INITIAL_CLUSTER="node1=http://HOST:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://HOST:2379"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-cluster"
ETCD_INITIAL_CLUSTER_STATE="new"
`, "HOST", s.host(h10)))
	s.sh(t, h10, "systemctl restart etcd")
}

// keepWriting writes keys until the returned function is called, which returns the acknowledged ones.
func (s *site) keepWriting(t *testing.T) (stop func() []string) {
	ctx, cancel := context.WithCancel(s.ctx)
	client, done := s.machine(t, h10), make(chan struct{})
	var endpoints, written []string
	for _, h := range s.of(h10, h11, h12) {
		endpoints = append(endpoints, "http://"+h+":2379")
	}
	go func() {
		defer close(done)
		for n := 0; wait.Sleep(ctx, 300*time.Millisecond) == nil; n++ {
			key := fmt.Sprintf("/kept/%d", n)
			if _, err := client.Run(s.ctx, "etcdctl", "--endpoints="+strings.Join(endpoints, ","), "put", key, key); err == nil {
				written = append(written, key)
			}
		}
	}()
	stop = func() []string {
		cancel()
		<-done
		return written
	}
	t.Cleanup(func() { stop() })
	return stop
}

// skippedCheck matches the ways in which etcdrill says that it has left out a check.
var skippedCheck = regexp.MustCompile(`(?i)not known|not checked|not verified|not compared|not tried|LAST COPY`)

// passes runs a command that must succeed with all its checks.
func (s *site) passes(t *testing.T, args ...string) string {
	t.Helper()
	status, said := s.begin(t, args...).end(t)
	require.Zero(t, status)
	assert.Empty(t, skippedCheck.FindString(said))
	return said
}

// isHealthy requires that status has no finding.
func (s *site) isHealthy(t *testing.T) {
	t.Helper()
	s.passes(t, "status", "-sudo", "-check")
}

// inventoryDraft matches the YAML in the output of inventory:init, without the advice after it.
var inventoryDraft = regexp.MustCompile(`(?m)(^#.*\n)*^all:\n( .*\n)+`)

func draftInventory(t *testing.T, s *site) {
	require.Contains(t, s.passes(t, "status", "-sudo"), "repairMember "+s.host(h10), "its peer URL is still localhost")
	s.passes(t, "repairMember", s.host(h10))
	drafting := s.begin(t, "inventory:init", s.host(h10))
	status, _ := drafting.end(t)
	require.Zero(t, status)
	draft := inventoryDraft.Find(drafting.said.Bytes())
	require.Contains(t, string(draft), "etcd_scheme: http")
	require.NoError(t, os.WriteFile(s.lab.Info().Inventory, draft, 0o600))
	s.isHealthy(t)
}

// usedClusterIsLeftAlone writes one key to the cluster that the package has started on a new host.
func usedClusterIsLeftAlone(t *testing.T, s *site) {
	s.sh(t, h12, aptInstall+" && etcdctl put mine precious")
	s.fails(t, 3, []string{"blank-host on " + s.host(h12), "which etcd's package started", "nothing was changed"},
		"addMember", s.host(h11)+","+s.host(h12))
	require.Equal(t, "precious", s.sh(t, h12, "etcdctl get mine --print-value-only"))
	require.Empty(t, s.sh(t, h11, "command -v etcd; getent passwd etcd; true"))
	s.sh(t, h12, "systemctl stop etcd && rm -r /var/lib/etcd/default && systemctl start etcd && curl -fs localhost:2379/health")
}

func grownToThree(t *testing.T, s *site) {
	status, said := s.begin(t, "addMember", s.host(h11)+","+s.host(h12), "-plan").end(t)
	require.Zero(t, status)
	assert.NotContains(t, said, "REFUSED", "a dry run without root")
	require.Contains(t, s.passes(t, "addMember", s.host(h11)+","+s.host(h12)), "the empty cluster that etcd's package started")
	require.Equal(t, "3", s.sh(t, h10, "etcdctl member list | grep -c ', started, .*, false$'"))
	s.isHealthy(t)
	s.passes(t, "snapshot", filepath.Join(t.TempDir(), "3.4.db"))
	s.sh(t, h12, "echo '# a note' >>/etc/default/etcd") // so that the restart needs a whole trial start
	s.passes(t, "restart")
}

// offerBinary names a binary of etcd in the inventory.
func (s *site) offerBinary(t *testing.T, version string) {
	dir, err := s.lab.Programs(s.ctx, version, t.Output())
	require.NoError(t, err)
	binary, err := os.ReadFile(filepath.Join(dir, "etcd"))
	require.NoError(t, err)
	vars := filepath.Join(filepath.Dir(s.lab.Info().Inventory), "group_vars")
	require.NoError(t, os.MkdirAll(vars, 0o700))
	source := fmt.Appendf(nil, "etcd_binary_from: %s/etcd\netcd_binary_sha256: %x\n", dir, sha256.Sum256(binary))
	require.NoError(t, os.WriteFile(filepath.Join(vars, "all.yml"), source, 0o600))
}

// upgradeOneMember interrupts an upgrade during the soak of its first member, and returns its output.
func (s *site) upgradeOneMember(t *testing.T, version string) string {
	s.offerBinary(t, version)
	upgrade := s.begin(t, "upgrade", version, "-soak=10m")
	for s.membersRunning(t, version) == 0 {
		require.NoError(t, wait.Sleep(s.ctx, time.Second))
	}
	require.NoError(t, upgrade.cmd.Process.Signal(os.Interrupt))
	_, said := upgrade.end(t)
	return said
}

// membersRunning counts the members that report a version, with or without TLS.
func (s *site) membersRunning(t *testing.T, version string) int {
	const tls = "--cacert /etc/ssl/etcd/ca.crt --cert /etc/ssl/etcd/server.crt --key /etc/ssl/etcd/server.key"
	ask := "for h in " + strings.Join(s.of(h10, h11, h12), " ") + "; do " +
		"curl -fsm 10 $h:2379/version || curl -sm 10 " + tls + " https://$h:2379/version; done 2>&1; true"
	return strings.Count(s.sh(t, h10, ask), `"etcdserver":"`+version+`"`)
}

func halfUpgradeRolledBack(t *testing.T, s *site) {
	require.Contains(t, s.upgradeOneMember(t, "3.5.37"), "upgrade 3.4.23 -downgrade")
	s.passes(t, "upgrade", "3.4.23", "-downgrade")
	require.Equal(t, 3, s.membersRunning(t, "3.4.23"))
}

func upgradedTo(version string) func(*testing.T, *site) {
	return func(t *testing.T, s *site) {
		s.offerBinary(t, version)
		said := s.passes(t, "upgrade", version)
		require.NotContains(t, said, "3.4.23 -downgrade")
		const keepBinary = "dpkg-divert --local --no-rename --add /usr/bin/etcd"
		isPackaged := s.sh(t, h10, "dpkg-divert --list /usr/bin/etcd") == ""
		require.Equal(t, isPackaged, strings.Contains(said, keepBinary), "the package would put etcd 3.4 back")
		for _, h := range []string{h10, h12} {
			s.sh(t, h, keepBinary)
		}
		for _, h := range s.of(h10, h11, h12) {
			require.Contains(t, s.sh(t, h10, "curl -s http://"+h+":2379/version"), `"etcdserver":"`+version+`"`)
		}
		s.isHealthy(t)
	}
}

func rebootedWithEveryWrite(t *testing.T, s *site) {
	require.NoError(t, parallel.Each(s.lab.Machines(), func(m *container.Machine) error { return m.Reboot(s.ctx) }))
	require.NotEqual(t, "active", s.sh(t, h10, "systemctl is-active etcd || true"), "the removed member")
	require.NotEmpty(t, s.written)
	for _, h := range s.of(h11, h12) {
		keys := s.sh(t, h10, "etcdctl --endpoints=http://"+h+":2379 --dial-timeout=1m --command-timeout=1m get /kept/ --prefix --print-value-only")
		require.Subset(t, strings.Fields(keys), s.written, h)
	}
	s.isHealthy(t)
}
