package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

const oldAddress = "10.9.9.1"

func movedA() *site { return stopped().MovedFrom(oldAddress, A) }

func onRecord(c view.AddressChange) viewtest.Change {
	return func(v *view.View) { v.Admin.RecordedAddresses = []view.AddressChange{c} }
}

func TestWhichAddressesHaveChanged(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return view.DescribeAddressChanges(v.AddressChanges()) })
	const changed = oldAddress + " is now " + A
	keepsOld := func(n *node) { n.Facts.Addrs = append(n.Facts.Addrs, oldAddress) }
	row("none has", stopped(), "")
	row("the data has another address", movedA(), changed)
	row("the member list has", healthy().MovedFrom(oldAddress, A), changed)
	row("the member list has a typing error", healthy().With(listedAt(viewtest.PeerURL(oldAddress)), A), "")
	row("the host has both addresses", movedA().With(keepsOld, A), "")
	row("the inventory has its address behind NAT", stopped().Surveyed(storedAt(viewtest.PeerURL(A)), A).
		With(func(n *node) { n.Facts.Addrs = []string{D} }, A), "")
	row("the data is of another cluster", movedA().Recorded(viewtest.OtherClusterID), "")
	row("only the configuration is wrong", movedA().Surveyed(storedAt(viewtest.PeerURL(A)), A), "")
	row("without root, the configuration decides", movedA().NeedRoot(), changed)
	row("two hosts have swapped", stopped().MovedFrom(B, A).MovedFrom(A, B), B+" is now "+A+", "+A+" is now "+B)
	row("a host has a copy of another's data", stopped().MovedFrom(B, A), "")
	row("the clients' network has changed too", movedA().Set("listen-client-urls", "https://10.8.8.1:2379", A),
		changed+", 10.8.8.1 is now "+A)

	byName := func() *site {
		const url = "https://node1:2380"
		return movedA().Surveyed(storedAt(url), A).With(func(n *node) { n.Installation.PeerURL = url }, A)
	}
	row("a DNS name has a new address", byName(), changed)
	row("it listens on an address that it has, too", byName().Set("listen-peer-urls", viewtest.PeerURL(A), A), "")

	record := view.AddressChange{Host: A, Old: oldAddress, New: A}
	row("a repair was interrupted", healthy().Edit(onRecord(record)), changed)
	row("the host has its old address again", healthy().With(keepsOld, A).Edit(onRecord(record)), "")
	row("it has left the inventory", healthy().Omit(A).Edit(onRecord(record)), "")
	record.Completed = viewtest.Now()
	row("the repair is complete", healthy().Edit(onRecord(record)), "")
}

func TestANewAddressKeepsFurtherURLs(t *testing.T) {
	v := movedA().Set("listen-metrics-urls", "http://"+oldAddress+":2381,http://127.0.0.1:2381", A).View()
	values := map[string]string{}
	for _, c := range view.URLChanges(v, A) {
		values[c.Key] = c.New
	}
	require.Equal(t, "http://"+A+":2381,http://127.0.0.1:2381", values["listen-metrics-urls"])
	require.Equal(t, viewtest.ClientURL(A), values["listen-client-urls"])
}

func TestWhetherAMovedHostMayBeAClone(t *testing.T) {
	row := viewtest.ErrorRows(t, guard.CheckNoClones)
	found := func(cluster uint64, from string) *site {
		return movedA().Survey(func(s *view.CopySurvey) {
			s.OldAddresses = []view.OldAddressProbe{{Address: oldAddress, Cluster: cluster, ReachableFrom: from}}
		})
	}
	row("the old address is silent", found(0, ""), "")
	row("this cluster answers there", found(viewtest.ClusterID, ""), "this cluster's ID")
	row("another cluster does", found(viewtest.OtherClusterID, B), "")
	row("only the peer port is open", found(0, B), "peer port is open")
	row("a member ID occurs twice", movedA().With(func(n *node) { n.SetData(viewtest.ClusterID, 1) }, B), "same member")
	row("two hosts have no data", movedA().Wipe(B, C), "")

	listsOld := func(p *viewtest.Patroni) { p.Endpoints = oldAddress + ":2379" }
	reports := func(more string) *site {
		return movedA().Patroni("b", B, listsOld, viewtest.Answering("primary", "running", more))
	}
	row("a Patroni works with the old address", reports(""), "sees its leader key")
	row("it sees no leader", reports(`,"cluster_unlocked":true`), "")
	row("it is in failsafe mode", reports(`,"failsafe_mode_is_active":true`), "")
	row("it last reached etcd long ago", reports(`,"dcs_last_seen":1`), "")
	row("it uses the members that serve", healthy().MovedFrom(oldAddress, A).Patroni("b", B, listsOld), "")
	row("it lists no old address", movedA().Patroni("b", B), "")
}

func TestWhichSettingsHaveOldAddresses(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) (all string) {
		for _, f := range OutdatedFiles(v) {
			all += strings.Join(f.Settings, ", ")
		}
		return all
	})
	file := func(path, text string) *site {
		return movedA().Patroni("a", A).Edit(viewtest.FileOn(A, path, viewtest.TextFile(text)))
	}
	row("all are corrected", movedA().Patroni("a", A), "")
	row("one of several listeners", file(config.PatroniPath, "postgresql: {listen: '127.0.0.1,10.9.9.1:5432'}"),
		"10.9.9.1 in postgresql.listen")
	row("IPv6", file(config.PatroniPath, "restapi: {listen: '[fd00::1]:8008'}"), "fd00::1 in restapi.listen")
	row("a name and a wildcard", file(config.PatroniPath, "restapi: {listen: '*:8008', connect_address: 'a:8008'}"), "")

	connectsAt := func(address string) func(*viewtest.Patroni) {
		return func(p *viewtest.Patroni) { p.Connect = address + ":8008" }
	}
	completed := onRecord(view.AddressChange{Host: A, Old: oldAddress, New: A, Completed: viewtest.Now()})
	row("NAT", healthy().Patroni("a", A, connectsAt(E)), "")
	row("NAT, after a change", healthy().Patroni("a", A, connectsAt(E)).Edit(completed), "")
	row("it was forgotten", healthy().Patroni("a", A, connectsAt(oldAddress)).Edit(completed),
		"10.9.9.1 in restapi.connect_address")

	hba := func(on, text string) *site {
		return movedA().Patroni("a", on).Survey(func(s *view.CopySurvey) {
			s.HBAFiles = map[string]map[string]host.File{on: {"/pg/data/pg_hba.conf": viewtest.TextFile(text)}}
		})
	}
	const oldRule = "host replication r 10.9.9.1/32 md5\n"
	row("pg_hba has the old address", hba(A, oldRule), "10.9.9.1/32 in pg_hba")
	row("it has the new one too", hba(A, oldRule+"host replication all 10.0.0.0/24 md5"), "")
	row("that is not for replication", hba(A, oldRule+"host all all 0.0.0.0/0 md5"), "10.9.9.1/32 in pg_hba")
	row("the rule is a comment", hba(A, "# "+oldRule), "")
	row("it is for a host without PostgreSQL", hba(B, oldRule), "")
	row("it has the old network", hba(B, "hostssl all all 10.9.9.0 255.255.255.0 md5"), "10.9.9.0/24 in pg_hba")
	row("Patroni's file has the rules",
		file(config.PatroniPath, "postgresql: {pg_hba: [local all all peer, host all all 10.9.0.0/16 md5]}"),
		"10.9.0.0/16 in pg_hba")

	row("the VIP is in the old network", file(config.VIPManagerPath, "ip: 10.9.9.3\nnetmask: 24"), "the VIP 10.9.9.3/24")
	row("the host is still in that network", file(config.VIPManagerPath, "ip: 10.9.9.3\nnetmask: 8"), "")
	row("the VIP is routed", file(config.VIPManagerPath, "ip: 10.7.7.3\nnetmask: 32"), "")
}

func TestWithoutRootEtcdctlSuggestsNewAddresses(t *testing.T) {
	row := viewtest.RowsOn(t, A, view.SeemsRenumbered)
	listing := func(addresses ...string) *site {
		var env config.ClientEnv
		for _, address := range addresses {
			env.Endpoints = append(env.Endpoints, viewtest.ClientURL(address))
		}
		return stopped().Edit(viewtest.FileOn(A, config.EnvPath, viewtest.TextFile(string(env.Render()))))
	}
	hidden := func(s *site) *site { return s.NeedRoot().With(hiddenConfig) }
	row("it has another address for the host", hidden(listing(oldAddress, B, C)), true)
	row("it has the host's address", hidden(listing(A, B, C)), false)
	row("it names a proxy", hidden(listing(oldAddress)), false)
	row("the member was removed", hidden(listing(oldAddress, B, C)).Disable(A), false)
	row("root can read the data", listing(oldAddress, B, C), false)
}
