package rig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitsOfTheContainerLab(t *testing.T) {
	for line, want := range map[string]string{
		"bash: line 1: rsync: command not found":                             "this program",
		"sudo: crontab: command not found":                                   "this program",
		"sh: 1: jq: not found":                                               "this program",
		"env: ‘ruby’: No such file or directory":                             "this program",
		"E: Unable to locate package etcd-server":                            "this package",
		"Failed to restart patroni.service: Unit patroni.service not found.": "this unit",
		`sysctl: permission denied on key "vm.swappiness"`:                   "a privilege of root",
		"tee: /sys/block/sda/queue/scheduler: Read-only file system":         "a write outside the lab's files",
		"curl: (6) Could not resolve host: github.com":                       "access to the internet",
		"bash: line 1: etcdutl: command not found":                           "",
		"Failed to start etcd.service: Unit etcd.service not found.":         "",
		"chown: changing ownership of '/data/etcd': Operation not permitted": "",
		"Error: etcdserver: member not found":                                "",
		"cp: cannot stat '/etc/etcd/new.conf': No such file or directory":    "",
		"ssh: Could not resolve hostname etcd-4: Name or service not known":  "",
	} {
		what, _, _ := strings.Cut(LimitIn(ContainerLab, "starting\n"+line+"\n").What, " (")
		require.Equal(t, want, what, line)
	}
}

func TestMissingProgramOutranksAnOptionalLimit(t *testing.T) {
	const output = "touch: cannot touch '/usr/a': Read-only file system\nbash: jq: command not found\n"
	require.False(t, LimitIn(ContainerLab, output).Optional)
	require.True(t, LimitIn(EmbeddedLab, output).Optional, "the simulation records the programs that hosts lack")
}
