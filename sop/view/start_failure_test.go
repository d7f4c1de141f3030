package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestAFailureOfSystemdNamesTheDirective(t *testing.T) {
	const journal = "Starting etcd...\n" +
		"etcd.service: Failed at step CHDIR spawning /usr/bin/etcd: Permission denied\n" +
		"etcd.service: Main process exited, code=exited, status=200/CHDIR\n" +
		"etcd.service: Failed with result 'exit-code'.\n"
	unit := host.Unit{Active: "failed", Exit: 200}

	crash := view.CrashFromLog(unit, journal)
	require.Contains(t, crash.Line, "WorkingDirectory=")
	require.Equal(t, view.CrashOther, crash.Kind, "etcd was not denied anything")
	require.Contains(t, guard.ExitStatusSuffix(unit), "WorkingDirectory=", "also without the journal")
}
