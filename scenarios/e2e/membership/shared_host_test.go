package membership

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
)

const (
	witness     = labtest.Host13
	witnessUnit = "etcd-shop.service"

	witnessWithoutTLSFiles = `
etcd_systemd_unit: ` + witnessUnit + `
etcd_conf: /etc/etcd/shop.yml
etcd_data: /data/etcd-shop
etcd_port: 2479
etcd_peer_port: 2480
`
	witnessVariables = witnessWithoutTLSFiles + `
etcd_ca_file: /etc/etcd/shop-ca.crt
etcd_cert_file: /etc/etcd/shop.crt
etcd_key_file: /etc/etcd/shop.key
`
)

// The witness has another cluster's member in the unit and at the paths that this cluster has on its other hosts.
func TestProceduresLeaveTheOtherMemberOnAWitnessAlone(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.OneHost, labtest.Host11, witness)
	labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil))
	startOtherMember(t, rig)
	before := otherMemberState(t, rig)
	run := func(p plan.Procedure, options ...labtest.Option) {
		t.Helper()
		labtest.MustRun(t, rig, p, options...)
		require.Equal(t, before, otherMemberState(t, rig), "after %s", p)
	}
	add := membership.AddMember{Host: labtest.Host11 + "," + witness}

	refusal := labtest.RefusedBy(t, rig, membership.AddMember{Host: witness}, "blank-host")
	require.Contains(t, refusal.Hint.String(), "etcd_systemd_unit")
	require.NotContains(t, refusal.Hint.String(), "purgeHost")

	setWitnessVariables(t, rig, witnessWithoutTLSFiles)
	refusal = labtest.RefusedBy(t, rig, add, "shared-host")
	require.Contains(t, refusal.Found, config.ServerKeyPath)

	setWitnessVariables(t, rig, witnessVariables)
	run(add)
	require.Len(t, labtest.Observe(t, rig).LivingVoters(), 3)
	run(auth.InstallClientEnv{})
	run(rotation.RotateCerts{Since: time.Now()})

	file := filepath.Join(t.TempDir(), "backup.db")
	run(backup.Snapshot{File: file})
	run(labtest.Restore(t, file), labtest.Waiving("living-quorum"))

	run(labtest.Remove(witness), labtest.Waiving("spare"))
	setWitnessVariables(t, rig, "") // as if they had left the inventory with its entry
	run(labtest.Remove(witness))
	labtest.RefusedBy(t, rig, membership.AddMember{Host: witness}, "shared-host")
	run(lifecycle.PurgeHost{Host: witness})

	setWitnessVariables(t, rig, witnessVariables)
	run(membership.AddMember{Host: witness})
	run(labtest.Destroy())
	run(labtest.CreateWithNewToken(t, nil, nil))
	run(lifecycle.PurgeCluster{Since: time.Now()})
}

func setWitnessVariables(t *testing.T, rig *rig.Rig, variables string) {
	dir := filepath.Join(filepath.Dir(rig.Inventory()), "host_vars")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, witness+".yml"), []byte(variables), 0o600))
}

// startOtherMember gives the other cluster's member a key, a password and an environment for etcdctl too.
func startOtherMember(t *testing.T, rig *rig.Rig) {
	labtest.StartOtherCluster(t, rig, witness, "other")
	write := func(path, content string) host.Act {
		return host.WriteFile{Path: path, Content: []byte(content), Owner: "etcd", Group: "etcd", Mode: 0o640}
	}
	conf := string(labtest.Facts(t, rig, witness).Files[config.ConfPath].Content)
	peerTLS := "peer-transport-security:\n  cert-file: " + config.ServerCertPath + "\n  key-file: " + config.ServerKeyPath + "\n"
	labtest.Act(t, rig, witness,
		write(config.ConfPath, conf+peerTLS),
		write(config.ServerCertPath, "the other certificate"),
		write(config.ServerKeyPath, "the other key"),
		write(config.PassPath, "the other password"),
		write(config.EnvPath, `export ETCDCTL_ENDPOINTS="http://`+witness+`:2379"`+"\n"),
		host.Systemctl{Verb: host.Enable, Unit: config.UnitName})
}

// otherMemberState is all that no procedure may change.
func otherMemberState(t *testing.T, rig *rig.Rig) []any {
	files := []string{config.UnitPath, config.ConfPath, config.ServerCertPath, config.ServerKeyPath, config.PassPath, config.EnvPath}
	facts, err := rig.Lab.Host(witness).Look(t.Context(), host.Question{
		Units: []string{config.UnitName},
		Files: files,
		Dirs:  []string{config.ConfDir, config.DefaultDataDir},
	})
	require.NoError(t, err)
	unit, conf, data := facts.Units[config.UnitName], facts.Dirs[config.ConfDir], facts.Dirs[config.DefaultDataDir]
	require.Equal(t, "active", unit.Active)
	return []any{unit.PID, unit.Enabled, facts.Files, conf.Owner, conf.Mode, strings.Join(data.Entries, " "), len(data.Aside)}
}
