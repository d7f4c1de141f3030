package procedure_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

// onUnlistedShop runs a test on a healthy site whose inventory has only some hosts of shop.
func onUnlistedShop(t *testing.T, name string, listed []string, test func(s shop)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			s := shop{site{g}}
			g.UpWith()
			g.Postgres("shop", fake.VIP, shopHosts...)
			clusters := map[string][]string{}
			if len(listed) > 0 {
				clusters["shop"] = listed
			}
			g.Write(fake.WithPostgres(3, nil, clusters))
			s.put("/pg/shop/initialize", "7000000000000000001")
			s.put("/pg/shop/config", `{"ttl":30}`)
			g.Settle()
			test(s)
		})
	})
}

func (s shop) requireRefusedAsUnlisted(p plan.Procedure) (printed string) {
	s.T.Helper()
	op := s.newAdminHost()
	result, err := op.Do(p)
	require.ErrorContains(s.T, err, "refused by safeguard "+safeguard.PostgresListed)
	require.False(s.T, result.Changed)
	require.Equal(s.T, 3, output.ExitStatus(err, result.Changed))
	return op.Printed(p, result, err)
}

// inventoryLinesIn returns the lines that a text tells the user to add, as a group at the top of a YAML file.
func inventoryLinesIn(t require.TestingT, text string) string {
	found := regexp.MustCompile(`(?m)^( *)postgres_cluster:\n *hosts:\n(.*: \{\} #.*\n)+`).FindStringSubmatch(text)
	require.NotNil(t, found, text)
	return strings.TrimPrefix(strings.ReplaceAll("\n"+found[0], "\n"+found[1], "\n"), "\n")
}

func TestUnlistedInstances(t *testing.T) {
	startTwo := maintenance.StartMember{Hosts: fake.Hosts[:2]}
	loseQuorum := func(s shop) { s.StopEtcd(startTwo.Hosts...) }
	for _, repair := range []plan.Procedure{startTwo, startCluster, pauseShop} {
		onUnlistedShop(t, repair.String()+" is refused", nil, func(s shop) {
			loseQuorum(s)
			require.Contains(s.T, s.requireRefusedAsUnlisted(repair), `"10.10.10.43": {} # shop-3 of shop`)
		})
	}
	onUnlistedShop(t, "the printed lines are enough", nil, func(s shop) {
		report, _ := s.Status(s.AsRoot())
		before := report.Text()
		require.Contains(s.T, before, "postgres-unlisted")
		loseQuorum(s)
		lines := inventoryLinesIn(s.T, s.requireRefusedAsUnlisted(startTwo))
		require.Equal(s.T, inventoryLinesIn(s.T, before), lines)
		s.Write(s.Read() + lines)
		s.Must(startTwo)
		require.NotContains(s.T, s.status(), "postgres-unlisted")
	})
	onUnlistedShop(t, "one replica is missing", shopHosts[:2], func(s shop) {
		loseQuorum(s)
		printed := s.requireRefusedAsUnlisted(startTwo)
		require.Contains(s.T, printed, "shop-3 of shop")
		require.NotContains(s.T, printed, "shop-2 of shop")
	})
	onUnlistedShop(t, "no run logs in to an unlisted host", nil, func(s shop) {
		s.World.Hazards = func(where, what string) fake.Fault {
			require.NotContains(s.T, shopHosts, where, what)
			return fake.Fault{}
		}
		s.status()
		loseQuorum(s)
		_, status := s.run(startTwo, safeguard.OnHost(safeguard.PostgresListed, "shop"))
		require.Zero(s.T, status)
	})
	onUnlistedShop(t, "stopCluster leaves a waived cluster to Patroni", shopHosts[:2], func(s shop) {
		s.requireRefusedAsUnlisted(stopCluster)
		op := s.Operator()
		op.Runner.Waive = []string{safeguard.OnHost(safeguard.PostgresListed, "shop")}
		require.Empty(s.T, hostsWithStep(s.MustAs(op, stopCluster).Plan, plan.StepPausePatroni))
	})
	onUnlistedShop(t, "a planned change is not refused", nil, func(s shop) {
		s.Must(maintenance.Restart{Since: time.Now()})
	})
	onUnlistedShop(t, "a paused cluster promotes nothing", nil, func(s shop) {
		s.put("/pg/shop/config", `{"pause":true}`)
		loseQuorum(s)
		s.Must(startTwo)
	})
	onUnlistedShop(t, "the cluster belongs to others", nil, func(s shop) {
		s.Write(s.Read() + "etcd: {vars: {etcd_foreign_scopes: [\"sh*\"]}}\n")
		require.NotContains(s.T, s.status(), "postgres-unlisted")
		require.Contains(s.T, s.status(), "clusters of others were not checked: shop")
		loseQuorum(s)
		printed, status := s.run(startTwo)
		require.Zero(s.T, status, printed)
	})
	onUnlistedShop(t, "a cluster with a listed host is not that of others", shopHosts[:2], func(s shop) {
		s.Write(s.Read() + "etcd: {vars: {etcd_foreign_scopes: [shop]}}\n")
		loseQuorum(s)
		s.requireRefusedAsUnlisted(startTwo)
	})
	onUnlistedShop(t, "a listed host is silent", shopHosts, func(s shop) {
		s.machine(2).Reach = false
		require.NotContains(s.T, s.status(), "postgres-unlisted")
	})
}
