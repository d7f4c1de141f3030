package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestLostOption(t *testing.T) {
	const hash = "0123456789ab"
	for _, row := range []struct{ typed, call, lost string }{
		{"grow h -plan", "addMember h", "-plan"},
		{"grow h -plan", "addMember h -plan=false", "-plan"},
		{"grow h -plan", "snapshot before.db", "-plan"},
		{"grow h -plan", "lab:down", "-plan"},
		{"grow h -plan", "clientEnv -check", "-plan"},
		{"grow h -plan", "addMember h -plan", ""},
		{"grow h -plan", "status", ""},
		{"grow h -plan=false", "addMember h", ""},
		{"grow h -pln", "addMember h", "-pln"},
		{"grow h --dry-run=client", "addMember h", "--dry-run"},
		{"grow h --check", "addMember h", "--check"},
		{"grow h --help", "addMember h", "--help"},
		{"grow h -rehearsal", "addMember h", "-rehearsal"},
		{"grow h -fault=kill", "addMember h", "-fault"},
		{"grow h -rehearse -fault=kill", "addMember h -rehearse", ""},
		{"backup x.db etcd:addMember h -plan", "snapshot x.db", "-plan"},

		{"grow h -expect=" + hash, "addMember h", "-expect"},
		{"grow h -expect=" + hash, "addMember h -expect=ba9876543210", "-expect"},
		{"grow h -expect=" + hash, "addMember h -expect=" + hash, ""},
		{"grow h -expect=" + hash, "snapshot before.db", ""},
		{"grow h -expect=" + hash, "snapshot backups/ -keep=1", "-expect"},
		{"grow h --not-after 23:00", "addMember h", "--not-after"},
		{"grow h --not-after 23:00", "addMember h -notAfter=23:00", ""},

		{"grow h -i staging.yml", "addMember h", "-i"},
		{"grow h -i staging.yml", "status", "-i"},
		{"grow h --inventory=staging.yml", "addMember h -plan", "--inventory"},
		{"grow h -i=./production.yml", "addMember h", ""},
		{"grow h -inventory=patch", "addMember h", "-inventory"},
		{"grow h -inventory=patch", "snapshot before.db", ""},

		{"reload -only=h", "reloadConfig", "-only"},
		{"create -clean=false", "createCluster -clean", "-clean"},
		{"create -clean=false", "createCluster -clean=false", ""},
		{"grow h -reboot -n=3 -vlan=12 -json -reason=x -sudo", "addMember h", ""},
	} {
		request, err := Read(strings.Fields(row.call), target.All())
		require.NoError(t, err, row.call)
		require.Equal(t, row.lost, LostOption(request.Calls[0], "production.yml", strings.Fields(row.typed)), "%+v", row)
	}
}

func TestNoProcedureRunsWithoutTheTypedDryRun(t *testing.T) {
	for _, declared := range target.All() {
		if !declared.IsProcedure() {
			continue
		}
		call := Call{Target: declared.Name, Flags: map[string]string{"install": "true"}} // for clientEnv
		for _, option := range []string{"-plan", "-rehearse"} {
			require.Equal(t, option, LostOption(call, "", []string{"mine", option}), declared.Name)
		}
	}
}
