package containers

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
)

var debPackage = flag.String("deb", "", "the package that TestTimers installs, as .ci/release builds it")

// TestTimers installs the package on a host with systemd, and follows the manual there. That host has no vmalert.
func TestTimers(t *testing.T) {
	if *debPackage == "" {
		t.Skip("it needs a package: -deb=FILE")
	}
	const admin = h13
	s := upSite(t, labtest.ThreeHosts, container.MachineSpec{Host: h10}, container.MachineSpec{Host: h11},
		container.MachineSpec{Host: h12}, container.MachineSpec{Host: admin})
	s.passes(t, "createCluster")
	s.write(t)
	s.copyInventoryTo(t, admin)
	s.upload(t, admin, *debPackage, "/tmp/etcdrill.deb")
	s.sh(t, admin, "dpkg -i /tmp/etcdrill.deb && mkdir -p /var/lib/node_exporter/textfile /infra/rules")
	require.Empty(t, s.sh(t, admin, "systemctl list-timers --all --no-legend 'etcdrill-*'"))

	page := repository.ReadFile(t, "docs/operating/monitoring.md")
	commands := regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindStringSubmatch(page)
	for _, command := range strings.Split(commands[1], "\n") {
		if command != "sudo systemctl restart vmalert" {
			s.sh(t, admin, "su dba -c '"+command+"'")
		}
	}
	defer func() { t.Log(s.sh(t, admin, "journalctl -o cat -u 'etcdrill-*'")) }()
	require.Eventually(t, func() bool {
		const bothRan = "ls /var/lib/etcdrill/dba/backups/*.proof /var/lib/etcdrill/dba/etcdrill.prom && " +
			"! systemctl list-units --state=activating 'etcdrill-*' | grep -q service"
		_, err := s.machine(t, admin).Run(s.ctx, "/bin/sh", "-c", bothRan)
		return err == nil
	}, 2*time.Minute, time.Second)
	require.Empty(t, s.sh(t, admin, "systemctl list-units --failed --no-legend 'etcdrill-*'"))

	checkAgain := func() string {
		return s.sh(t, admin, "systemctl start etcdrill-check@dba && runuser -u nobody cat /var/lib/node_exporter/textfile/etcdrill.prom")
	}
	metrics := checkAgain()
	require.Regexp(t, `needs_action\S* 0`, metrics)
	require.Regexp(t, `skipped_checks\S* 0`, metrics)
	require.Regexp(t, `last_proven_backup_timestamp_seconds\S* [1-9]`, metrics)
	s.sh(t, h11, "systemctl stop etcd")
	require.Contains(t, checkAgain(), `id="member-stopped"`)

	s.sh(t, admin, "dpkg -r etcdrill")
	require.Empty(t, s.sh(t, admin, "systemctl list-timers --no-legend 'etcdrill-*'"))
	s.sh(t, admin, "ls /var/lib/etcdrill/dba/backups/*.db")
}

func (s *site) upload(t *testing.T, was, from, to string) {
	t.Helper()
	f, err := os.Open(from)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, s.machine(t, was).Exec(s.ctx, f, io.Discard, "install", "-D", "-m", "600", "/dev/stdin", to))
}

// copyInventoryTo makes a host an admin host, whose inventory is no lab's.
func (s *site) copyInventoryTo(t *testing.T, was string) {
	t.Helper()
	const home = "/home/dba/pigsty"
	inventory := s.lab.Info().Inventory
	content, err := os.ReadFile(inventory)
	require.NoError(t, err)
	key := regexp.MustCompile(`ansible_ssh_private_key_file: (.*)`).FindStringSubmatch(string(content))
	s.upload(t, was, key[1], home+"/keys/deploy") // only ansible.cfg names it, by a relative path
	s.put(t, was, home+"/ansible.cfg", "dba", "600", "[defaults]\nremote_user = dba\nprivate_key_file = keys/deploy\n")
	for _, name := range []string{"files/pki/ca/ca.crt", "files/pki/ca/ca.key"} {
		s.upload(t, was, filepath.Join(filepath.Dir(inventory), name), home+"/"+name)
	}
	content = regexp.MustCompile(`(?m)^(#| *ansible_ssh_| *ansible_user).*\n`).ReplaceAll(content, nil)
	s.put(t, was, home+"/pigsty.yml", "dba", "600", string(content))
	s.sh(t, was, "mkdir -p /home/dba/.ssh && ssh-keyscan "+strings.Join(s.of(h10, h11, h12), " ")+" >/home/dba/.ssh/known_hosts && chown -R dba /home/dba")
}
