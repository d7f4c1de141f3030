package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

// withClients is an inventory with one member, plus PostgreSQL and monitoring hosts. This lab
// does not run Patroni. Other tests cover how Patroni and vip-manager use their files.
const withClients = labtest.OneHost + `    infra: { hosts: { 10.10.10.30: { infra_seq: 1 } } }
    pg-test:
      hosts: { 10.10.10.31: { pg_seq: 1, pg_role: primary }, 10.10.10.32: { pg_seq: 2, pg_role: replica } }
      vars: { pg_cluster: pg-test }
`

const (
	h30 = "10.10.10.30"
	h31 = "10.10.10.31"
	h32 = "10.10.10.32"
)

func patroniFile(hosts string) string {
	return "scope: pg-test # as written\nname: pg-test-1\netcd3:\n  hosts: '" + hosts + "'\n  protocol: https\n  password: 'hush'\n"
}

func vipFile(endpoints string) string {
	return "interval: 1000\ntrigger-key: /pg/pg-test/leader\nip: 10.10.10.2\nnetmask: 24\ninterface: eth0\ndcs-endpoints: [" + endpoints + "]   # sorted\n"
}

func targetFile(name, address string) string {
	return "# " + name + " @ " + address + "\n- labels: { ip: " + address + " , ins: " + name + " , cls: etcd }\n  targets: [ " + address + ":2379 ]\n"
}

// The endpoint lists of this cluster's clients follow membership changes. The files of another
// cluster's client stay unchanged, byte for byte.
func TestClientsFollow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, withClients, h11)
	labtest.MustRun(t, rig, labtest.Create("clients"))
	lay := func(name, dir, path, content string) {
		labtest.Act(t, rig, name, host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755},
			host.WriteFile{Path: path, Content: []byte(content), Owner: "root", Group: "root", Mode: 0o640})
	}
	const foreign = "10.9.9.9:2379"
	lay(h31, "/etc/patroni", config.PatroniPath, patroniFile("10.10.10.10:2379"))
	lay(h31, "/etc/default", config.VIPManagerPath, vipFile("https://10.10.10.10:2379"))
	lay(h32, "/etc/patroni", config.PatroniPath, patroniFile(foreign))
	lay(h32, "/etc/default", config.VIPManagerPath, vipFile("https://"+foreign))
	lay(h30, "/infra/targets/etcd", "/infra/targets/etcd/etcd-1.yml", targetFile("etcd-1", h10))
	lay(h30, "/infra/conf", config.PatronictlInfraPath, patroniFile("10.10.10.10:2379"))

	labtest.MustRun(t, rig, membership.AddMember{Host: h11})
	const both, bothURLs = "10.10.10.10:2379,10.10.10.11:2379", "https://10.10.10.10:2379, https://10.10.10.11:2379"
	for path, want := range map[[2]string]string{
		{h31, config.PatroniPath}:         patroniFile(both),
		{h31, config.VIPManagerPath}:      vipFile(bothURLs),
		{h32, config.PatroniPath}:         patroniFile(foreign),
		{h32, config.VIPManagerPath}:      vipFile("https://" + foreign),
		{h30, config.PatronictlInfraPath}: patroniFile(both),
	} {
		f := fileOn(t, rig, path[0], path[1])
		require.Equal(t, want, string(f.Content), "%s on %s", path[1], path[0])
		require.EqualValues(t, 0o640, f.Mode)
	}
	empty := labtest.MustRun(t, rig, rollout.ReloadConfig{})
	require.True(t, empty.Plan.Empty(), "%s", empty.Plan.Text(empty.View))

	labtest.MustRun(t, rig, labtest.Remove(h10), labtest.Waiving("spare"))
	require.Equal(t, patroniFile("10.10.10.11:2379"), string(fileOn(t, rig, h31, config.PatroniPath).Content))
	require.Equal(t, vipFile("https://10.10.10.11:2379"), string(fileOn(t, rig, h31, config.VIPManagerPath).Content))
	require.Equal(t, patroniFile(foreign), string(fileOn(t, rig, h32, config.PatroniPath).Content))
}

// Monitoring targets are added and removed with the members. A new target file has the same
// format as the existing ones.
func TestTargetsFollow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, withClients, h11)
	labtest.MustRun(t, rig, labtest.Create("targets"))
	labtest.Act(t, rig, h30, host.MakeDir{Path: "/infra/targets/etcd", Owner: "root", Group: "root", Mode: 0o755},
		host.WriteFile{Path: "/infra/targets/etcd/etcd-1.yml", Content: []byte(targetFile("etcd-1", h10)), Owner: "root", Group: "root", Mode: 0o640})
	labtest.MustRun(t, rig, membership.AddMember{Host: h11})
	require.Equal(t, targetFile("etcd-2", h11), string(fileOn(t, rig, h30, "/infra/targets/etcd/etcd-2.yml").Content))
	labtest.MustRun(t, rig, labtest.Remove(h10), labtest.Waiving("spare"))
	require.False(t, fileOn(t, rig, h30, "/infra/targets/etcd/etcd-1.yml").Exists)
	require.True(t, fileOn(t, rig, h30, "/infra/targets/etcd/etcd-2.yml").Exists)
}

func fileOn(t *testing.T, rig *rig.Rig, name, path string) host.File {
	t.Helper()
	f, err := rig.Lab.Host(name).Look(t.Context(), host.Question{Files: []string{path}})
	require.NoError(t, err)
	return f.Files[path]
}
