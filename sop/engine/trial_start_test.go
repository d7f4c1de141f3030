package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

// failsLate makes etcd exit at a setting only after it has parsed its configuration.
func failsLate(g *fake.Rig) {
	g.World.RejectsSettings = func(_ string, t host.Trial) string {
		if t.Serve && slices.Contains(t.Env, "ETCD_MAX_TXN_OPS=13") {
			return `{"level":"fatal","msg":"discovery failed","error":"unlucky"}`
		}
		return ""
	}
}

func TestFailedTrialStopsNoMember(t *testing.T) {
	for name, c := range map[string]struct {
		run    func(g *fake.Rig) string
		undone bool
	}{
		"a user's procedure": {func(g *fake.Rig) string {
			return g.Refused(g.Operator(), appendAndRestart{fatal, time.Now()}, "settings-readable").Found
		}, true},
		"settings without a restart": {func(g *fake.Rig) string {
			wantSetting(g, fatal)
			return g.Refused(g.Operator(), rollout.ReloadConfig{Settings: true}, "settings-readable").Found
		}, true},
		"an edit by hand": {func(g *fake.Rig) string {
			g.AddSettings(strings.TrimSpace(fatal), fake.Hosts[0])
			return g.Refused(g.Operator(), maintenance.Restart{Since: time.Now()}, "settings-readable").Found
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[2])
				time.Sleep(2 * time.Second)
				failsLate(g)
				before, sent := configurations(g), len(g.World.Sent)
				found := c.run(g)
				require.Contains(t, found, "does not start with the member's files: \"discovery failed: unlucky\"")
				require.Empty(t, restartsSince(g, sent))
				require.Equal(t, c.undone, strings.Contains(found, "rolled back on "+fake.Hosts[0]), found)
				if c.undone {
					requireRolledBack(g, before)
				}
			})
		})
	}
}

func TestAnotherMinorVersionIsTriedOnTheData(t *testing.T) {
	testenv.Slow(t)
	for _, staged := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.Runs("3.5.35")
			g.UpWith()
			for _, m := range g.World.Machines {
				if staged {
					m.Programs[config.BinaryPath+"-3.6.16"] = "3.6.16"
				}
			}
			copies, said := 0, "panic: detected disallowed v2 WAL"
			g.World.RejectsSettings = func(version string, t host.Trial) string {
				if t.DataDir == "" || version != "3.6.16" {
					return ""
				}
				copies++
				return said
			}
			sent := len(g.World.Sent)
			r := g.Refused(g.Operator(), maintenance.Upgrade{Version: "3.6.16"}, "takes-data")
			require.Contains(t, r.Found, said)
			require.Contains(t, r.Hint.String(), "delete the v2 keys")
			require.Empty(t, restartsSince(g, sent))
			for _, h := range fake.Hosts[:3] {
				require.Equal(t, "3.5.35", g.World.Machines[h].Version, "the binary of the next start")
			}

			copies, said = 0, ""
			g.Must(maintenance.Upgrade{Version: "3.6.16"})
			require.Equal(t, 3, copies, "one copy of each member's data")
		})
	}
}

func TestDamagedCopyIsNoReasonToRefuse(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		g.World.RejectsSettings = func(_ string, t host.Trial) string {
			if t.DataDir == "" {
				return ""
			}
			return "panic: freepages: failed to get all reachable pages"
		}
		op := g.Operator()
		_, err := op.Do(maintenance.Upgrade{Version: "3.7.3"})
		require.NoError(t, err)
		require.Contains(t, op.Transcript(), "it is not known whether etcd 3.7.3 starts on "+fake.Hosts[0])
	})
}
