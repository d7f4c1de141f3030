package recovery

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

var errTransfer = errors.New("the transfer failed")

// A failsAtWAL receives a member's database, but not its WAL.
type failsAtWAL struct{ host.Host }

func (h failsAtWAL) Do(ctx context.Context, a host.Act) error {
	if put, ok := a.(host.PutFile); ok && strings.HasSuffix(put.Path, ".wal") {
		return errTransfer
	}
	return h.Host.Do(ctx, a)
}

// Every supported etcd starts from data that was restored on the admin host, and that data
// agrees with what the version's own etcdutl makes.
func TestRestoreWithoutEtcdutl(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, version := range []string{"", "3.5.37", "3.6.18"} {
		t.Run(cmp.Or(version, "built in"), func(t *testing.T) {
			t.Parallel()
			spec := labtest.WithEtcds(t, version)
			spec.Spares = []string{h13}
			rg, all := labtest.BuildSpec(t, spec), []string{h10, h11, h12}
			g, file := labtest.On(rg), filepath.Join(t.TempDir(), "s.db")
			labtest.MustRun(t, rg, labtest.Create("first"))
			saved := g.PutKeys(t, h10, "/kept", 20)
			labtest.MustRun(t, rg, backup.Snapshot{File: file, Since: time.Now()})
			for _, h := range all {
				labtest.Crash(t, rg, h)
				if version == "" || h != h10 {
					labtest.Act(t, rg, h, host.RemoveFile{Path: "/usr/bin/etcdutl"})
				}
			}
			_, err := labtest.Run(t, rg, labtest.Restore(t, file), func(o *rig.Operator) {
				reach := o.Site.Hosts
				o.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
					h, err := reach(spec)
					if spec.Name == h12 {
						h = failsAtWAL{h}
					}
					return h, err
				}
			})
			require.ErrorIs(t, err, errTransfer)
			require.NoDirExists(t, filepath.Join(rg.Lab.Root(h12), "data/etcd/member"))

			labtest.MustRun(t, rg, labtest.Restore(t, file))
			require.Greater(t, g.PutKeys(t, h11, "/later", 1), saved+view.Bump)
			labtest.MustRun(t, rg, maintenance.Restart{Since: time.Now()})
			labtest.Act(t, rg, h13, host.RemoveFile{Path: "/usr/bin/etcdutl"})
			labtest.MustRun(t, rg, membership.AddMember{Host: h13})
			if version != "" {
				require.FileExists(t, filepath.Join(rg.Lab.Root(h13), "usr/bin/etcdutl"), "copied from a sibling")
			}
			for _, h := range append(all, h13) {
				require.EqualValues(t, 20, g.CountKeys(t, h, "/kept"), h)
			}
			labtest.RequireConsistent(t, rg)
		})
	}
}
