package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// TestMoveToV3 runs the manual's commands that move Patroni from etcd's v2 API to v3. The replica is left
// on v2 until the leader key there has expired. Without the pause, it would then be promoted.
func TestMoveToV3(t *testing.T) {
	t.Parallel()
	machines, vip := machinesOf(t.Context(), t, 2)
	installEtcd35(t, machines[0])
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	sh := func(m Machine, script string) string {
		t.Helper()
		out, err := m.Run(ctx, "sh", "-ec", script)
		require.NoError(t, err)
		return out
	}
	ca, err := pki.NewCA(rand.Reader, time.Now())
	require.NoError(t, err)
	endpoint := etcdOn(ctx, t, machines[0], ca)
	sh(machines[0], "echo 'enable-v2: true' >>"+config.ConfPath+"; systemctl restart etcd")
	settings := DefaultSettings()
	settings.TTL, settings.LoopWait, settings.RetryTimeout = 20, 1, 9
	c, err := Up(ctx, Spec{Machines: machines, VIP: vip, Endpoints: []string{endpoint}, Settings: settings,
		CA: ca, Random: rand.Reader, Clock: time.Now})
	require.NoError(t, err)
	primary, replica := c.instances[0], c.instances[1]
	state := func() (all []string) {
		for _, i := range c.instances {
			row, err := i.psql(ctx, "SELECT pg_is_in_recovery(), pg_postmaster_start_time();")
			require.NoError(t, err)
			all = append(all, row...)
		}
		return all
	}
	before := state()

	page, err := os.ReadFile("../../../docs/tasks/patroni-v3-api.md")
	require.NoError(t, err)
	lines := regexp.MustCompile("```sh\n(.*)\n(.*)\n(.*)\n(.*)\n```").FindStringSubmatch(string(page))
	require.NotNil(t, lines)
	pause, rename, restart, resume := lines[1], lines[2], lines[3], lines[4]
	move := func(rename string, meanwhile func(context.Context) error) {
		sh(primary.Machine, rename+"\n"+restart)
		require.NoError(t, await(ctx, lookEvery, func(ctx context.Context) error { return c.leads(ctx, primary) }))
		require.NoError(t, await(ctx, lookEvery, meanwhile))
		sh(replica.Machine, rename+"\n"+restart)
		require.NoError(t, await(ctx, lookEvery, func(ctx context.Context) error {
			topology, err := c.topology(ctx)
			return errors.Join(err, topology.settled(len(c.instances)), c.CheckPause(ctx, true))
		}))
	}

	// The lab's Patroni starts with v3. Take it to v2 as the page's "Give up" does, and leave no v3 key.
	sh(primary.Machine, pause)
	move("sed -i --follow-symlinks 's/^etcd3:/etcd:/' "+PatroniPath, func(context.Context) error { return nil })
	sh(primary.Machine, resume)
	sh(machines[0], "etcdctl --endpoints="+endpoint+" --cacert=/etc/etcd/ca.crt --cert=/etc/etcd/server.crt "+
		"--key=/etc/etcd/server.key del --prefix /pg/")

	printed := sh(primary.Machine, pause)
	move(rename, func(ctx context.Context) error {
		var r struct {
			Unlocked bool `json:"cluster_unlocked"`
		}
		if err := c.get(ctx, replica, "/patroni", &r); err != nil || r.Unlocked {
			return err
		}
		return errors.New("the replica still sees the leader key of v2")
	})
	printed += sh(primary.Machine, resume)
	require.Contains(t, string(page), "```text\n"+printed+"```", "the page shows what patronictl prints")
	require.NoError(t, await(ctx, lookEvery, func(ctx context.Context) error {
		return errors.Join(c.CheckPause(ctx, false), c.leads(ctx, primary))
	}))
	require.Equal(t, before, state(), "no instance was promoted, demoted or restarted")
	require.Contains(t, sh(replica.Machine, "cat "+PatroniPath), "\netcd3:\n")
}

// installEtcd35 gives a machine the last minor version of etcd that has the v2 API.
func installEtcd35(t *testing.T, m Machine) {
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	dir, err := image.Etcd(t.Context(), filepath.Join(cache, "etcdrill", "images"), "3.5.37", runtime.GOARCH, t.Output())
	require.NoError(t, err)
	binary, err := os.Open(filepath.Join(dir, "etcd"))
	require.NoError(t, err)
	defer binary.Close()
	require.NoError(t, m.Exec(t.Context(), binary, t.Output(), "sh", "-c", "cat >/usr/bin/etcd"))
}
