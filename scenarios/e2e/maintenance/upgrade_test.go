package maintenance

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func runAll(t *testing.T, rig *rig.Rig, version string) {
	t.Helper()
	for _, l := range labtest.Observe(t, rig).Looks {
		if l.Answers() {
			require.Equal(t, version, l.Version, l.Endpoint)
		}
	}
}

// A host with another etcd version also has etcdutl of that version. etcdutl reports its
// version differently from the other programs.
func TestEtcdutlOfAnotherVersion(t *testing.T) {
	t.Parallel()
	rig := labtest.BuildSpec(t, labtest.WithEtcds(t, "3.5.37"))
	const path = "/usr/bin/etcdutl"
	f, err := rig.Lab.Host(h10).Look(t.Context(), host.Question{Programs: []string{path}})
	require.NoError(t, err)
	require.Equal(t, host.Binary{Path: path, Version: "3.5.37"}, f.Programs[path])
}

// TestPromotionsThatWereNotStored reproduces etcd issues 19557 and 20793 on real members. etcd
// 3.5.16 stores the promotion of a learner in the v2 store but not in the backend, and 3.6
// uses the backend.
func TestPromotionsThatWereNotStored(t *testing.T) {
	t.Parallel()
	spec := labtest.WithEtcds(t, "3.5.16", "3.5.37", "3.6.18")
	spec.Spares = []string{h13, h14}
	promoted := func(t *testing.T, token string) *rig.Rig {
		rig := labtest.BuildSpec(t, spec)
		labtest.MustRun(t, rig, labtest.Create(token))
		for _, h := range spec.Spares {
			labtest.MustRun(t, rig, membership.AddMember{Host: h})
		}
		require.Equal(t, []string{h10, h11, h12, h13, h14}, labtest.Voters(labtest.Observe(t, rig)), "nothing is to be seen of it")
		return rig
	}
	t.Run("naively, the first member does not come up again", func(t *testing.T) {
		t.Parallel()
		rig := promoted(t, "naive")
		h := rig.Lab.Host(h10)
		require.NoError(t, h.Do(t.Context(), host.InstallPackage{Package: "etcd", Version: "3.6.18"}))
		require.NoError(t, h.Do(t.Context(), host.Systemctl{Verb: host.Restart, Unit: config.UnitName, NoBlock: true}))
		log := filepath.Join(rig.Lab.Root(h10), "var", "log", "journal-"+config.UnitName+".log")
		labtest.Eventually(t, "it says why", func() bool {
			said, err := os.ReadFile(log)
			return err == nil && strings.Contains(string(said), "too many learner members in cluster")
		})
		v := labtest.Observe(t, rig)
		require.False(t, v.LookAt(h10).Answers())
		require.Equal(t, 4, v.Votes().Alive(), "the others go on, until they are restarted too")
	})
	t.Run("ours refuses, and says the way", func(t *testing.T) {
		t.Parallel()
		rig := promoted(t, "ours")
		r := labtest.RefusedBy(t, rig, labtest.Upgrade("3.6.18"), "patch-level")
		require.Equal(t, "first: upgrade 3.5.37", r.Hint.String())
		labtest.MustRun(t, rig, labtest.Upgrade("3.5.37"))
		runAll(t, rig, "3.5.37")

		// All members run the version that etcd's upgrade guide requires, but that is not
		// enough. A member only repairs the entries of members that it receives an update from
		// after its own start.
		r = labtest.RefusedBy(t, rig, labtest.Upgrade("3.6.18"), "stored-members")
		require.Contains(t, r.Found, "as a learner, although it was promoted")
		require.Contains(t, r.Hint.String(), "restart")
		labtest.MustRun(t, rig, maintenance.Restart{Since: time.Now()})
		labtest.MustRun(t, rig, labtest.Upgrade("3.6.18"))
		runAll(t, rig, "3.6.18")
		require.Equal(t, []string{h10, h11, h12, h13, h14}, labtest.Voters(labtest.Observe(t, rig)))
		labtest.RequireConsistent(t, rig)
	})
}

// The first member was upgraded to 3.7 by hand, which worked because it had a raft snapshot.
// The other members still have entries from 3.5 in their logs, which make 3.7 panic.
func TestUpgradeBegunByHand(t *testing.T) {
	t.Parallel()
	rig := labtest.BuildSpec(t, labtest.WithEtcds(t, "3.5.37", "3.6.18", "3.7.5"))
	labtest.MustRun(t, rig, labtest.Create("by-hand"))
	labtest.MustRun(t, rig, labtest.Upgrade("3.6.18"))
	restart := host.Systemctl{Verb: host.Restart, Unit: config.UnitName}
	was, err := os.ReadFile(filepath.Join(rig.Lab.Root(h10), config.ConfPath))
	require.NoError(t, err)
	conf := host.WriteFile{Path: config.ConfPath, Content: append(slices.Clone(was), "\nsnapshot-count: 10\n"...), Owner: "etcd", Group: "etcd", Mode: 0o644}
	labtest.Act(t, rig, h10, conf, restart)
	labtest.On(rig).PutKeys(t, h10, "/kept", 40)
	conf.Content = was
	labtest.Act(t, rig, h10, conf, host.InstallPackage{Package: "etcd", Version: "3.7.5"}, restart)
	labtest.Eventually(t, "it runs 3.7", func() bool { return labtest.Observe(t, rig).LookAt(h10).Version == "3.7.5" })

	labtest.MustRun(t, rig, labtest.Upgrade("3.7.5"))
	runAll(t, rig, "3.7.5")
	labtest.RequireConsistent(t, rig)
}

// An upgrade can install a binary from the admin host. Each host keeps the binaries of both
// versions.
func TestUpgradeFromABinary(t *testing.T) {
	t.Parallel()
	spec := labtest.WithEtcds(t, "3.5.37", "3.6.18")
	rig := labtest.BuildSpec(t, spec)
	labtest.MustRun(t, rig, labtest.Create("binary"))
	from := spec.Versions["3.6.18"]
	content, err := os.ReadFile(rig.Inventory())
	require.NoError(t, err)
	text := strings.Replace(string(content), "etcd_cluster: etcd", "etcd_cluster: etcd\n        etcd_binary_from: "+from+"\n        etcd_binary_sha256: "+labtest.SumOfFile(t, from), 1)
	require.NotEqual(t, string(content), text)
	require.NoError(t, os.WriteFile(rig.Inventory(), []byte(text), 0o600))

	labtest.MustRun(t, rig, labtest.Upgrade("3.6.18"))
	runAll(t, rig, "3.6.18")
	for _, h := range []string{h10, h11, h12} {
		facts, err := rig.Lab.Host(h).Look(context.Background(), host.Question{Programs: []string{"/usr/bin/etcd-3.5.37", "/usr/bin/etcd-3.6.18"}})
		require.NoError(t, err)
		require.Equal(t, "3.5.37", facts.Programs["/usr/bin/etcd-3.5.37"].Version)
		require.Equal(t, "3.6.18", facts.Programs["/usr/bin/etcd-3.6.18"].Version)
	}
	labtest.RequireConsistent(t, rig)
}

// A twin starts with the etcd version that production runs.
func TestRehearseUpgrade(t *testing.T) {
	t.Parallel()
	spec := labtest.WithEtcds(t, "3.6.18")
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: spec.Inventory, Args: []string{"upgrade", "3.7.5"}, Version: spec.Version, Cache: labtest.EtcdCache(t),
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: t.Output()},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Contains(t, labtest.Titles(sum.Procedures[1].Steps), "install etcd 3.7.5")
	require.NotContains(t, strings.Join(sum.Unknown, "\n"), "production's etcd ")
}

// If production's etcd version cannot be built, a rehearsal with another version is still
// useful. That does not apply to an upgrade.
func TestRehearseWithoutProductionsEtcd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	spec := rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"restart"}, Version: "3.6.18", Cache: "/dev/null/none",
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: t.Output()},
	}
	sum, err := rehearse.Rehearse(t.Context(), spec)
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Contains(t, strings.Join(sum.Unknown, "\n"), "production's etcd 3.6.18: it could not be built here")
	spec.Args = []string{"upgrade", "3.7.5"}
	sum, err = rehearse.Rehearse(t.Context(), spec)
	require.Error(t, err, "of an upgrade nothing is")
	require.Equal(t, result.Infra, sum.Verdict)
}
