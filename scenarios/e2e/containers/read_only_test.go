package containers

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/sop/target"
)

var everyPair = flag.Bool("every-pair", false, "TestReadOnlyCommands: also test the later pairs of minor versions")

// TestReadOnlyCommands runs every query and every dry run on a cluster that is halfway through an upgrade.
// The newer member leads and is the first in the inventory, so it gets the requests that all must apply.
func TestReadOnlyCommands(t *testing.T) {
	t.Parallel()
	var machines []container.MachineSpec
	for _, h := range []string{h10, h11, h12, h13} {
		machines = append(machines, container.MachineSpec{Host: h, Role: image.Debian12})
	}
	inventory := strings.Replace(packaged, "etcd_version: 3.5.16", "etcd_root_password: "+rootPassword, 1)
	s := upSite(t, inventory, machines...)
	madeByHand(t, s)
	s.handctl(t, h10, "user add root:"+rootPassword)
	s.handctl(t, h10, "user grant-role root root")
	snapshot := filepath.Join(t.TempDir(), "saved.db")
	s.succeeds(t, "snapshot", snapshot)

	older := version.Etcd(version.OldestEtcd())
	for {
		newer := older.NextUpgrade()
		s.succeeds(t, "moveLeader", "-to="+s.host(h12))
		s.upgradeOneMember(t, newer.String())
		s.moveLeaderByHand(t, h12, h10)
		t.Run(older.Line()+" with "+newer.Line(), func(t *testing.T) {
			lines := s.readOnlyLines(t, newer.String(), snapshot)
			t.Run("without authentication", func(t *testing.T) { s.requireHarmless(t, lines) })
			s.handctl(t, h10, "auth enable")
			t.Run("with authentication", func(t *testing.T) { s.requireHarmless(t, lines) })
			t.Run("a restarted member has forgotten the token", func(t *testing.T) {
				s.succeeds(t, "restart", "-waive=versions", "-reason=test")
			})
		})
		if t.Failed() || !*everyPair || newer.Line() == version.NewestEtcd() {
			return
		}
		s.handctl(t, h10, asRoot+"auth disable")
		s.succeeds(t, "upgrade", newer.String())
		older = newer
	}
}

const (
	rootPassword = "secret"
	asRoot       = "--user=root:" + rootPassword + " "
)

// readOnlyLines returns a command line for each target that connects to a cluster, and one more for each
// switch that only this target has. A target that can change something gets -plan.
func (s *site) readOnlyLines(t *testing.T, release, snapshot string) (lines [][]string) {
	member := s.host(h12)
	spare := s.host(h13)
	// By the name of the argument, or of the target and its argument.
	arguments := map[string]string{
		"HOST": member, "HOSTS": member, "OLD": member, "NEW": spare, "VERSION": release, "SCOPE": "pg-test",
		"FILE":           filepath.Join(t.TempDir(), "written"),
		"addMember HOST": spare,
		"purgeHost HOST": spare,
		"migrate HOSTS":  strings.Join(s.of(h10, h11, h13), ","),
		"restore FILE":   snapshot,
	}
	for _, target := range target.All() {
		if !target.Site {
			continue
		}
		line := []string{target.Name}
		for _, name := range target.ArgNames() {
			value, ok := arguments[target.Name+" "+name]
			if !ok {
				value, ok = arguments[name]
			}
			require.True(t, ok, "give the argument %s of %s a value", name, target.Name)
			line = append(line, value)
		}
		var switches []string
		for _, f := range target.Flags {
			switch {
			case f.Name == "plan", f.Name == "sudo":
				line = append(line, "-"+f.Name)
			case f.Type == "bool" && !slices.Contains(commonSwitches, f.Name):
				switches = append(switches, "-"+f.Name)
			}
		}
		lines = append(lines, line)
		for _, name := range switches {
			lines = append(lines, append(slices.Clone(line), name))
		}
	}
	return append(lines,
		[]string{"status"},
		[]string{"enableAuth", "-plan"},
		[]string{"compact", "-keep=1", "-plan", "-sudo"},
		[]string{"rotateCerts", "-ca=trust", "-plan", "-sudo"},
	)
}

// commonSwitches change only the output or the way to the hosts, or start a lab.
var commonSwitches = []string{"json", "verbose", "tunnel", "askBecomePass", "rehearse", "inventoryOnly"}

// requireHarmless runs commands, and requires that the members and the hosts' files stay as they are.
func (s *site) requireHarmless(t *testing.T, lines [][]string) {
	const usageError = 2
	files := s.filesOnHosts(t)
	revision := s.revisionOn(t, h12)
	accepted := map[string]bool{}
	for _, line := range lines {
		status, said := s.begin(t, line...).end(t)
		require.NotContains(t, said, "did not send the request", "%v", line)
		require.Equal(t, revision, s.revisionOn(t, h12), "after %v", line)
		accepted[line[0]] = accepted[line[0]] || status != usageError
	}
	for target, ok := range accepted {
		require.True(t, ok, "every command line of %s was rejected, so it was not tested", target)
	}
	for _, h := range []string{h10, h11} {
		require.Equal(t, revision, s.revisionOn(t, h))
	}
	var changed []string
	for line, count := range s.filesOnHosts(t) {
		files[line] -= count
	}
	for line, count := range files {
		if count != 0 {
			changed = append(changed, line)
		}
	}
	require.Empty(t, changed)
}

// revisionOn fails unless the member can serve a linearizable read.
func (s *site) revisionOn(t *testing.T, h string) int64 {
	var answer struct{ Header struct{ Revision int64 } }
	require.NoError(t, json.Unmarshal([]byte(s.handctl(t, h, asRoot+"get /kept/0 -w json")), &answer))
	return answer.Header.Revision
}

// filesOnHosts returns a line for each file of a host, for its member's process, and for the inventory. It leaves
// out what changes by itself: the logs, sudo's note of its first use, and etcd's own files.
func (s *site) filesOnHosts(t *testing.T) map[string]int {
	const list = `find / /tmp /var/tmp -xdev \( -path /var/log -o -path /var/lib/etcd/default/member \) -prune -o \
	! -name .sudo_as_admin_successful \
	\( -type d -printf '%p %u:%g %m\n' -o -printf '%p %u:%g %m %s %T@\n' \) | sort -u
systemctl show etcd -p MainPID,UnitFileState`
	all := map[string]int{}
	for _, h := range []string{h10, h11, h12, h13} {
		for line := range strings.Lines(s.sh(t, h, list)) {
			all[h+": "+line]++
		}
	}
	inventory, err := os.ReadFile(s.lab.Info().Inventory)
	require.NoError(t, err)
	all[string(inventory)]++
	return all
}

// moveLeaderByHand works on any mix of versions.
func (s *site) moveLeaderByHand(t *testing.T, leader, to string) {
	var answer struct {
		Header struct {
			MemberID uint64 `json:"member_id"`
		}
	}
	require.NoError(t, json.Unmarshal([]byte(s.handctl(t, to, "get /kept/0 -w json")), &answer))
	s.handctl(t, leader, fmt.Sprintf("move-leader %x", answer.Header.MemberID))
}
