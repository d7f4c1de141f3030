package execute

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

// A renumberedLab has other addresses than the inventory, as a container lab does.
type renumberedLab struct{ backend.Lab }

func (renumberedLab) Hosts() []string { return []string{"198.19.0.10"} }

func (renumberedLab) Here(text string) string {
	return strings.ReplaceAll(text, "10.10.10.", "198.19.0.")
}

func TestAddressHint(t *testing.T) {
	for _, row := range []struct{ name, text, output, want string }{
		{"run", "#!/bin/sh\nssh 10.10.10.10 true", "", "run has the address 10.10.10.10, which is 198.19.0.10 in this lab"},
		{"run.sh", "curl https://192.168.7.1:2379", "", "run.sh has the address 192.168.7.1, which is not a host of this lab"},
		{"play.yml", "- hosts: etcd", "connect to 10.10.10.10.", "the script's output has the address 10.10.10.10, which is 198.19.0.10 in this lab"},
		{"run.sh", "# usage: run.sh 10.10.10.10\nssh $1 # not 10.10.10.11", "", ""},
		{"run.sh", "curl 127.0.0.1 198.19.0.10 etcd-3.5.1.2 10.1.2.3.4", "dial from 192.168.7.1", ""},
		{"run.sh", "ssh 192.168.7.1{1,2} 192.168.7.1$n", "", ""},
		{"pigsty.yml", "all: {hosts: {10.10.10.10: {}}}", "", ""},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, row.name), []byte(row.text), 0o600))
		got, _, _ := strings.Cut(addressHint(renumberedLab{}, "program "+row.name, dir, row.output), ";")
		require.Equal(t, row.want, got, row.text)
	}
}

func TestOnlyAViolationGetsAHint(t *testing.T) {
	for verdict, want := range map[result.Verdict]string{result.Violation: "why\nhint: this", result.Unknown: "why"} {
		sum := &result.Summary{Verdict: result.Pass}
		result.Blame(sum, verdict, "why")
		result.AddHint(sum, "")
		result.AddHint(sum, "this")
		require.Equal(t, []string{want}, sum.Reasons)
		require.Equal(t, []result.Finding{{Verdict: verdict, Reason: want}}, sum.Blamed)
	}
}
