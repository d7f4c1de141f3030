package hosttools

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFormsOfPS(t *testing.T) {
	processes := []process{
		{pid: 7, parent: 1, user: "etcd", name: "etcd", line: "/usr/bin/etcd --name a", age: 65 * time.Second, residentKiB: 2048},
		{pid: 120, parent: 9, user: "dba", name: "bash", line: "bash"},
	}
	for args, want := range map[string]string{
		"-e":                                  "PID TTY     TIME CMD\n  7 ?   00:00:00 etcd\n120 ?   00:00:00 bash\n",
		"-C etcd -o pid=":                     "7\n",
		"-p 7 -o rss,etime":                   " RSS ELAPSED\n2048   01:05\n",
		"-u etcd --no-headers -o user -o cmd": "etcd /usr/bin/etcd --name a\n",
		"ax -o comm=":                         "etcd\nbash\n",
	} {
		request, err := parsePS(strings.Fields(args))
		require.NoError(t, err, args)
		selected := slices.DeleteFunc(slices.Clone(processes), func(p process) bool { return !request.selects(p) })
		require.Equal(t, want, request.table(selected), args)
	}
	for _, args := range []string{"", "-eL", "-eo wchan", "aux --sort=-rss", "axjf"} {
		_, err := parsePS(strings.Fields(args))
		require.ErrorIs(t, err, errors.ErrUnsupported, args)
	}
}
