package sop

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// bare removes etcd and the etcd user from hosts.
func (g *ground) bare(names ...string) {
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	for _, name := range names {
		m := g.w.machines[name]
		m.version = ""
		delete(m.users, "etcd")
	}
}

// binary writes a fake etcd binary of this version on the admin host, and returns the
// inventory variables that refer to it.
func (g *ground) binary(version string) string {
	g.t.Helper()
	require.NoError(g.t, os.MkdirAll(filepath.Join(g.dir, "bin"), 0o755))
	require.NoError(g.t, os.WriteFile(filepath.Join(g.dir, "bin/etcd"), []byte(version), 0o755))
	sum := sha256.Sum256([]byte(version))
	return "        etcd_binary_from: bin/etcd\n        etcd_binary_sha256: " + hex.EncodeToString(sum[:]) + "\n"
}

func (g *ground) sentTo(name string) []string {
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	var all []string
	for _, s := range g.w.sent {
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
		vars      func(g *ground) string
		want      string // the install action, "" for none
	}{
		{"a package", "", nil, "install package etcd 3.7*"},
		{"a package of a version", "", func(*ground) string { return "        etcd_version: v3.7.3\n        etcd_package: etcd-server\n" }, "install package etcd-server 3.7.3*"},
		{"a package as its manager spells it", "", func(*ground) string { return "        etcd_package_version: 3.7.3-1\n" }, "install package etcd 3.7.3-1"},
		{"a binary", "", func(g *ground) string { return g.binary("3.7.3") }, "install program /usr/bin/etcd"},
		{"another place", "", func(g *ground) string { return g.binary("3.7.3") + "        etcd_binary: /opt/etcd/bin/etcd\n" }, "install program /opt/etcd/bin/etcd"},
		{"what it has", "3.7.3", nil, ""},
		{"what it has and is asked for", "3.7.3", func(g *ground) string { return "        etcd_version: 3.7.3\n" + g.binary("3.7.3") }, ""},
		{"another patch than it has", "3.7.1", func(g *ground) string { return "        etcd_version: 3.7.3\n" + g.binary("3.7.3") }, "install program /usr/bin/etcd"},
		{"another patch, and none is asked for", "3.7.1", nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				g.up()
				g.bare(hosts[3])
				g.w.machines[hosts[3]].version = c.has
				if c.vars != nil {
					g.write(inventoryText(3, "", c.vars(g)))
				}
				g.must(AddMember{Host: hosts[3]})
				require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
				sent := g.sentTo(hosts[3])
				require.Contains(g.t, sent, "add user etcd")
				var installs []string
				for _, s := range sent {
					if strings.HasPrefix(s, "install package") || strings.HasPrefix(s, "install program") && strings.HasSuffix(s, "/etcd") {
						installs = append(installs, s)
					}
				}
				if c.want == "" {
					require.Empty(g.t, installs)
					return
				}
				require.Equal(g.t, []string{c.want}, installs)
				if i := strings.LastIndex(c.want, " /"); i > 0 {
					require.Contains(g.t, string(g.w.machines[hosts[3]].file("/etc/systemd/system/etcd.service").Content), "ExecStart="+c.want[i+1:]+" ")
				}
			})
		})
	}
}

const namedPackage = "        etcd_package: etcd\n"

func TestInstallFromSibling(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.bare(hosts[3])
		g.w.packaged = "3.4.23"
		added := g.w.machines[hosts[3]]
		added.programs, added.platform = map[string]string{}, "Linux aarch64"
		r := g.refusal(g.operator(), AddMember{Host: hosts[3]}, "installed")
		require.Contains(g.t, r.Found, "no etcd 3.7, and no member on the same platform (Linux aarch64)")

		// The first host has another platform, and the second a binary that no member runs.
		g.w.machines[hosts[1]].platform, g.w.machines[hosts[2]].platform = added.platform, added.platform
		g.w.machines[hosts[1]].version = "3.7.1"
		delete(g.w.machines[hosts[2]].programs, utilityPath)
		res := g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, "copy program /usr/bin/etcd from "+hosts[2]+" to "+hosts[3], res.Plan.Steps()[0].Act.String())
		require.Equal(g.t, map[string]string{"/usr/bin/etcdctl": "3.7.3"}, added.programs)
		require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
	})
}

func TestRestoreInstallsFromSibling(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.w.machines[hosts[0]].version = ""
		g.w.packaged = ""
		g.must(g.restore(time.Now()))
		require.Contains(g.t, g.sentTo(hosts[0]), "install program /usr/bin/etcd")
	})
}

func TestRestoreOnAdminHostNeedsSpace(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		delete(g.w.machines[hosts[1]].programs, utilityPath)
		op := g.operator()
		op.Site.Etcdutl = func([]string) error { return errors.New("must not run") }
		op.Site.Free = func(string) int64 { return walRoom }
		require.Contains(g.t, g.refusal(op, g.restore(time.Now()), "etcdutl").Hint, "free disk space on the admin host")
	})
}

// A package may install a different version than the members run. This is detected before the
// new member is added to the cluster.
func TestInstalledVersionIsLookedAtBeforeItIsAnnounced(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.bare(hosts[3])
		g.w.packaged = "3.6.16"
		g.write(inventoryText(3, "", namedPackage))
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		var r *Refusal
		require.ErrorAs(g.t, err, &r, op.story())
		require.Equal(g.t, "newcomer-version", r.Safeguard)
		require.True(g.t, r.Changed, "the package is there now")
		require.Equal(g.t, "the host has etcd 3.6.16, but the members run 3.7.3", r.Found)
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
		require.Equal(g.t, inventoryText(3, "", namedPackage), g.read())

		// There is nothing to roll back, and the command succeeds once the inventory is
		// corrected.
		res := g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		require.True(g.t, res.Plan.Empty())
		g.write(inventoryText(3, "", "        etcd_version: 3.7.3\n"+g.binary("3.7.3")))
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
	})
}

func TestInstallFails(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.bare(hosts[3])
		g.w.packaged = ""
		g.write(inventoryText(3, "", namedPackage))
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		var f *host.Failure
		require.ErrorAs(g.t, err, &f)
		require.ErrorContains(g.t, err, "Unable to locate package etcd")
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
	})
}

// If the connection breaks during a package installation, the run checks the host again.
func TestInstallOutcomeUnknown(t *testing.T) {
	testenv.Slow(t)
	for _, lost := range []bool{true, false} {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.bare(hosts[3])
				struck := false
				g.w.peril = func(where, what string) fault {
					if struck || !strings.HasPrefix(what, "install package") {
						return fault{}
					}
					struck = true
					return fault{lost: lost, drop: !lost}
				}
				op := g.operator()
				_, err := op.do(AddMember{Host: hosts[3]})
				require.True(g.t, struck)
				if lost {
					require.NoError(g.t, err, op.story())
					require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
					return
				}
				require.ErrorIs(g.t, err, ErrUndecided)
				g.must(AddMember{Host: hosts[3]})
			})
		})
	}
}

// All hosts of a new cluster must have the same minor version, whatever they had installed
// before.
func TestCreateWithTwoMinors(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.w.machines[hosts[1]].version = "3.6.16"
		op := g.operator()
		_, err := op.do(g.create())
		var r *Refusal
		require.ErrorAs(g.t, err, &r)
		require.Equal(g.t, "installed", r.Safeguard)
		require.Contains(g.t, r.Found, "3.6.16")
		for _, s := range g.w.sent {
			require.NotContains(g.t, s, "start")
		}
		g.write(inventoryText(3, "", "        etcd_version: 3.7.3\n"))
		g.must(g.create())
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
	})
}

// A slowHost delays each package installation, unless the context is canceled.
type slowHost struct {
	host.Host
	takes time.Duration
}

func (h slowHost) Do(ctx context.Context, a host.Act) error {
	if _, ok := a.(host.InstallPackage); ok {
		if err := sleep(ctx, h.takes); err != nil {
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
			bubble(t, 3, func(g *ground) {
				g.bare(hosts[:3]...)
				g.w.peril = func(where, what string) fault {
					if where == hosts[0] && strings.HasPrefix(what, "install package") {
						return fault{err: locked}
					}
					return fault{}
				}
				op := g.operator()
				reach := op.Site.Hosts
				op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
					h, err := reach(spec)
					if spec.Name == hosts[1] {
						h = slowHost{h, c.takes}
					}
					return h, err
				}
				_, err := op.do(g.create())
				require.ErrorIs(g.t, err, locked, op.story())
				require.Equal(g.t, c.undecided, errors.Is(err, ErrUndecided), "%v", err)
				require.Equal(g.t, !c.undecided, slices.ContainsFunc(g.sentTo(hosts[1]), func(s string) bool { return strings.HasPrefix(s, "install package") }), op.story())
			})
		})
	}
}
