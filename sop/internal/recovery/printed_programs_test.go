package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
)

func TestPrintedCommandsFollowPatronisPaths(t *testing.T) {
	config := clients.PatroniInstance{BinDir: "/opt/bin", PgCtlName: "edb-ctl", SocketDir: "/run/pg", DataDir: "/data"}
	require.Contains(t, strings.Join(KeptSlot{Name: "cdc"}.DropCommand(config), " "), "/opt/bin/psql -d postgres -h /run/pg")
	require.Contains(t, Instance{Config: config}.stopCommand(), "/opt/bin/edb-ctl stop -D /data")
}
