package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

func TestRestartNeedsListenersThatServe(t *testing.T) {
	h := fake.Hosts[1]
	own := `listen-client-urls: "https://` + h + ":2379"
	for _, c := range []struct{ old, edited, found string }{
		{own + ",https://127.0.0.1:2379", `listen-client-urls: "https://0.0.0.0:2379`, ""},
		{own, `listen-client-urls: "https://0.0.0.0:2379`, "needs the same port"},
		{own, `listen-client-urls: "http://` + h + ":2379", "would no longer answer at https://" + h + ":2379"},
		{own, `listen-client-urls: "https://` + h + ":2390", "would no longer answer"},
		{own, `listen-client-urls: "https://` + fake.Hosts[0] + ":2379", "does not have the address " + fake.Hosts[0]},
		{"listen-client-urls:", "listen-clien-urls:", "with listen-client-urls http://localhost:2379"},
		{`listen-peer-urls: "https://` + h, `listen-peer-urls: "https://127.0.0.1`, "answer at https://" + h + ":2380"},
		{"  key-file:", "  #key-file:", "and no key-file"},
		{"peer-transport-security:", "peer-transport-security: {cert-file: " + config.ServerCertPath +
			", key-file: " + config.ServerKeyPath + "}\nunused:", "without peer-trusted-ca-file"},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(time.Second)
			g.World.Machines[h].Replace(config.ConfPath, c.old, c.edited)
			if restart := (maintenance.Restart{Since: time.Now()}); c.found == "" {
				g.Must(restart)
			} else {
				require.Contains(t, g.Refusal(g.Operator(), restart, "settings-readable").Found, c.found)
			}
		})
	}
}
