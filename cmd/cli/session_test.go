package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestInventoryLengthensTheTimeLimits(t *testing.T) {
	onMember := strings.Replace(localInventory, "etcd_seq: 1", "etcd_seq: 1, etcd_timeout_factor: 3", 1)
	const slowDatabase = "    pg: {hosts: {127.0.0.12: {pg_cluster: pg, pg_seq: 1, etcd_timeout_factor: 5}}}\n"
	for text, factor := range map[string]time.Duration{localInventory: 1, onMember: 3, onMember + slowDatabase: 5} {
		inv, err := inventory.Parse("pigsty.yml", []byte(text))
		require.NoError(t, err)
		p := programFor(t, "status")
		s := &session{Program: p.Program, call: p.call}
		require.NoError(t, s.useInventory(inv, "etcd"))
		standard := plan.StandardDeadlines()
		require.Equal(t, factor*standard[plan.Acting], s.site.Deadlines[plan.Acting])
		require.Equal(t, standard[plan.Calling], s.site.Deadlines[plan.Calling], "a call must not outlast the lock")
	}
}
