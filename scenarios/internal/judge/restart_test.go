package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDecidingMessageOfAFailedStart(t *testing.T) {
	entry := func(second, level, message string) string {
		return `{"level":"` + level + `","ts":"2026-01-01T00:00:0` + second + `Z","msg":"` + message + "\"}\n"
	}
	start := entry("1", "error", "before the restart") + "so is this\n" + entry("3", "warn", "at every start")
	for want, rest := range map[string]string{
		"failed to verify flags: x": "etcdrill-member: failed to verify flags: x\n2026-01-01T00:00:04Z h systemd[1]: etcd.service: Main process exited\n",
		"rejected connection":       entry("4", "warn", "rejected connection") + entry("5", "warn", "rejected connection") + entry("6", "warn", "once") + "== other.log\n",
		"no such file":              entry("4", "error", "a consequence") + entry("5", "fatal", "no such file"),
	} {
		require.Equal(t, want, decidingMessage(start+rest, time.Date(2026, 1, 1, 0, 0, 2, 0, time.UTC)))
	}
}
