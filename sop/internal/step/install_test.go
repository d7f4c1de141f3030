package step_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func sentTo(g *fake.Rig, name string) []string {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	var all []string
	for _, s := range g.World.Sent {
		if rest, ok := strings.CutSuffix(s, " on "+name); ok {
			all = append(all, rest)
		}
	}
	return all
}

// A suitable etcd on the new member's host is used. Otherwise etcd is installed from a package
// or from a binary on the admin host.
func TestInstallOnNewcomer(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name, has string
		vars      func(g *fake.Rig) string
		want      string // the install action, "" for none
	}{
		{"a package", "", nil, "install package etcd 3.7*"},
		{"a package of a version", "", func(*fake.Rig) string { return "        etcd_version: v3.7.3\n        etcd_package: etcd-server\n" }, "install package etcd-server 3.7.3*"},
		{"a package as its manager spells it", "", func(*fake.Rig) string { return "        etcd_package_version: 3.7.3-1\n" }, "install package etcd 3.7.3-1"},
		{"a binary", "", func(g *fake.Rig) string { return g.Binary("3.7.3") }, "install program /usr/bin/etcd"},
		{"another place", "", func(g *fake.Rig) string { return g.Binary("3.7.3") + "        etcd_binary: /opt/etcd/bin/etcd\n" }, "install program /opt/etcd/bin/etcd"},
		{"what it has", "3.7.3", nil, ""},
		{"what it has and is asked for", "3.7.3", func(g *fake.Rig) string { return "        etcd_version: 3.7.3\n" + g.Binary("3.7.3") }, ""},
		{"another patch than it has", "3.7.1", func(g *fake.Rig) string { return "        etcd_version: 3.7.3\n" + g.Binary("3.7.3") }, "install program /usr/bin/etcd"},
		{"another patch, and none is asked for", "3.7.1", nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Bare(fake.Hosts[3])
				g.World.Machines[fake.Hosts[3]].Version = c.has
				if c.vars != nil {
					g.Write(fake.InventoryText(3, "", c.vars(g)))
				}
				g.Must(membership.AddMember{Host: fake.Hosts[3]})
				require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
				sent := sentTo(g, fake.Hosts[3])
				require.Contains(g.T, sent, "add user etcd")
				var installs []string
				for _, s := range sent {
					if strings.HasPrefix(s, "install package") || strings.HasPrefix(s, "install program") && strings.HasSuffix(s, "/etcd") {
						installs = append(installs, s)
					}
				}
				if c.want == "" {
					require.Empty(g.T, installs)
					return
				}
				require.Equal(g.T, []string{c.want}, installs)
				if i := strings.LastIndex(c.want, " /"); i > 0 {
					require.Contains(g.T, string(g.World.Machines[fake.Hosts[3]].File("/etc/systemd/system/etcd.service").Content), "ExecStart="+c.want[i+1:]+" ")
				}
			})
		})
	}
}

const namedPackage = "        etcd_package: etcd\n"

func TestInstallFromSibling(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Bare(fake.Hosts[3])
		g.World.Packaged = "3.4.23"
		added := g.World.Machines[fake.Hosts[3]]
		added.Programs, added.Platform = map[string]string{}, "Linux aarch64"
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "installed")
		require.Contains(g.T, r.Found, "no etcd 3.7, and no member on the same platform (Linux aarch64)")

		// The first host has another platform, and the second a binary that no member runs.
		g.World.Machines[fake.Hosts[1]].Platform, g.World.Machines[fake.Hosts[2]].Platform = added.Platform, added.Platform
		g.World.Machines[fake.Hosts[1]].Version = "3.7.1"
		delete(g.World.Machines[fake.Hosts[2]].Programs, fake.UtilityPath)
		res := g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, "copy program /usr/bin/etcd from "+fake.Hosts[2]+" to "+fake.Hosts[3], res.Plan.Steps()[0].Act.String())
		require.Equal(g.T, map[string]string{"/usr/bin/etcdctl": "3.7.3"}, added.Programs)
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
}

func TestRestoreInstallsFromSibling(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.World.Machines[fake.Hosts[0]].Version = ""
		g.World.Packaged = ""
		g.Must(g.Restore(time.Now()))
		require.Contains(g.T, sentTo(g, fake.Hosts[0]), "install program /usr/bin/etcd")
	})
}

func TestRestoreOnAdminHostNeedsSpace(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		delete(g.World.Machines[fake.Hosts[1]].Programs, fake.UtilityPath)
		op := g.Operator()
		op.Site.Etcdutl = func([]string) error { return errors.New("must not run") }
		op.Site.Free = func(string) int64 { return guard.WALPreallocation }
		require.Contains(g.T, g.Refusal(op, g.Restore(time.Now()), "etcdutl").Hint.String(), "free disk space on the admin host")
	})
}

// A package may install a different version than the members run. This is detected before the
// new member is added to the cluster.
func TestInstalledVersionIsLookedAtBeforeItIsAnnounced(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Bare(fake.Hosts[3])
		g.World.Packaged = "3.6.16"
		g.Write(fake.InventoryText(3, "", namedPackage))
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "newcomer-version", r.Safeguard)
		require.True(g.T, r.Changed, "the package is there now")
		require.Equal(g.T, "the host has etcd 3.6.16, but the members run 3.7.3", r.Found)
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		require.Equal(g.T, fake.InventoryText(3, "", namedPackage), g.Read())

		// There is nothing to roll back, and the command succeeds once the inventory is
		// corrected.
		res := g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		require.True(g.T, res.Plan.Empty())
		g.Write(fake.InventoryText(3, "", "        etcd_version: 3.7.3\n"+g.Binary("3.7.3")))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
}

func TestInstallFails(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Bare(fake.Hosts[3])
		g.World.Packaged = ""
		g.Write(fake.InventoryText(3, "", namedPackage))
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		var f *host.Failure
		require.ErrorAs(g.T, err, &f)
		require.ErrorContains(g.T, err, "Unable to locate package etcd")
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

// If the connection breaks during a package installation, the run checks the host again.
func TestInstallOutcomeUnknown(t *testing.T) {
	testenv.Slow(t)
	for _, lost := range []bool{true, false} {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Bare(fake.Hosts[3])
				struck := false
				g.World.Hazards = func(where, what string) fake.Fault {
					if struck || !strings.HasPrefix(what, "install package") {
						return fake.Fault{}
					}
					struck = true
					return fake.Fault{Lost: lost, Drop: !lost}
				}
				op := g.Operator()
				_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
				require.True(g.T, struck)
				if lost {
					require.NoError(g.T, err, op.Transcript())
					require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
					return
				}
				require.ErrorIs(g.T, err, engine.ErrUndecided)
				g.Must(membership.AddMember{Host: fake.Hosts[3]})
			})
		})
	}
}

// All hosts of a new cluster must have the same minor version, whatever they had installed
// before.
func TestCreateWithTwoMinors(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.Machines[fake.Hosts[1]].Version = "3.6.16"
		op := g.Operator()
		_, err := op.Do(g.Create())
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r)
		require.Equal(g.T, "installed", r.Safeguard)
		require.Contains(g.T, r.Found, "3.6.16")
		for _, s := range g.World.Sent {
			require.NotContains(g.T, s, "start")
		}
		g.Write(fake.InventoryText(3, "", "        etcd_version: 3.7.3\n"))
		g.Must(g.Create())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

// A slowHost delays each package installation, unless the context is canceled.
type slowHost struct {
	host.Host
	takes time.Duration
}

func (h slowHost) Do(ctx context.Context, a host.Act) error {
	if _, ok := a.(host.InstallPackage); ok {
		if err := wait.Sleep(ctx, h.takes); err != nil {
			return fmt.Errorf("%w: %w", host.ErrUnknown, err)
		}
	}
	return h.Host.Do(ctx, a)
}

// If one host fails while another is installing, the installation is allowed to finish. If its
// outcome is unknown, the error reports that in addition to the failure.
func TestInstallBesideAFailure(t *testing.T) {
	locked := errors.New("dpkg was interrupted")
	for name, c := range map[string]struct {
		takes     time.Duration
		undecided bool
	}{"done": {takes: time.Minute}, "lost": {takes: time.Hour, undecided: true}} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Bare(fake.Hosts[:3]...)
				g.World.Hazards = func(where, what string) fake.Fault {
					if where == fake.Hosts[0] && strings.HasPrefix(what, "install package") {
						return fake.Fault{Err: locked}
					}
					return fake.Fault{}
				}
				op := g.Operator()
				reach := op.Site.Hosts
				op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
					h, err := reach(spec)
					if spec.Name == fake.Hosts[1] {
						h = slowHost{h, c.takes}
					}
					return h, err
				}
				_, err := op.Do(g.Create())
				require.ErrorIs(g.T, err, locked, op.Transcript())
				require.Equal(g.T, c.undecided, errors.Is(err, engine.ErrUndecided), "%v", err)
				require.Equal(g.T, !c.undecided, slices.ContainsFunc(sentTo(g, fake.Hosts[1]), func(s string) bool { return strings.HasPrefix(s, "install package") }), op.Transcript())
			})
		})
	}
}
