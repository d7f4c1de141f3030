package ssh_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestQueuedNote(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		c := newClient(t)
		m := c.Host(r.spec("root"))
		var failures []error
		queue := func() {
			m.QueueNote(host.Note{Line: "it's a (line"}, func(err error) { failures = append(failures, err) })
		}
		r.write("/usr/bin/logger", "#!/bin/sh\n[ ! -e /data/a ] && cat >>/tmp/notes\n", 0o755)
		queue()
		do(t, m, write("/data/a", "a"), write("/data/b", "b"))
		require.Empty(t, failures)
		require.Equal(t, "it's a (line\n", r.read("/tmp/notes"), "once, and before the change")
		require.Equal(t, 2, c.Counts()[0].Commands)

		r.write("/usr/bin/logger", "#!/bin/sh\necho 'no socket' >&2; exit 1\n", 0o755)
		queue()
		made, err := m.DoAll(t.Context(), []host.Act{write("/data/c", "c"), write("/data/d", "d")})
		require.NoError(t, err)
		require.Equal(t, 2, made)
		require.Len(t, failures, 1)
		require.ErrorContains(t, failures[0], "no socket")
	})
}
