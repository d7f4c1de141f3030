package reconcile_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
)

// Every refusal here is that of a runner without .etcdrill.

func TestOldInventory(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "from before a replacement", func(s *site) {
		s.Must(fake.Replace(3, 4))
		s.wants(members(1, 2, 3))
		s.mustRefuse("inventory-agrees", "older than the cluster", "data was set aside", migrate(a, b, c))
		s.Waive = []string{"inventory-agrees"}
		s.mustApply(s.review())
	})
	onSite(t, "from before a replacement, and the old host is blank", func(s *site) {
		s.Must(fake.Replace(3, 4))
		s.Must(lifecycle.PurgeHost{Host: c})
		s.wants(members(1, 2, 3))
		s.mustRefuse("inventory-agrees", "etcd_seq 3 would replace the later member etcd-4")
	})
	onSite(t, "from before a migration", func(s *site) {
		s.Must(fake.To(4, 5, 6))
		s.wants(members(1, 2, 3))
		s.mustRefuse("quorum")
		s.mayCreate = true
		s.mustRefuse("moved-away", "has moved to "+d)
	})
	onSite(t, "from before an upgrade", func(s *site) {
		s.wants(members(1, 2, 4), slower, "etcd_version: 3.6.9")
		s.mustRefuse("not-older", "upgrade 3.6.9 -downgrade")
	})
	onSite(t, "from before TLS", func(s *site) {
		s.wants(members(1, 2, 3), "etcd_scheme: http")
		s.mustRefuse("inventory-settings", "etcd_scheme")
	})
	onSite(t, "from before the database grew", func(s *site) {
		s.Waste(100<<20, a, b, c)
		s.wants(members(1, 2, 3), "etcd_quota_backend_bytes: 104857600")
		s.mustRefuse("quota-after-restart", "lowers the quota")
	})
	for _, setting := range []struct{ present, wanted string }{
		{"tls-min-version: TLS1.3", "tls-min-version: TLS1.2"},
		{"peer-client-cert-auth: true", "peer-client-cert-auth: false"},
		{"peer-client-cert-auth: true", "peer-client-cert-auth: null"},
		{"bcrypt-cost: 12", "bcrypt-cost: 4"},
		{"log-level: warn", "listen-client-http-urls: 'http://<address>:2390'"},
		{"corrupt-check-time: 1h", "corrupt-check-time: 0s"},
		{"feature-gates: InitialCorruptCheck=true", "feature-gates: null"},
		{"log-level: warn", "auto-compaction-retention: '0'"},
		{"log-level: warn", "strict-reconfig-check: false"},
		{"log-level: warn", "peer-skip-client-san-verification: true"},
	} {
		onSite(t, "with "+setting.wanted, func(s *site) {
			s.wants(members(1, 2, 3), "etcd_extra_config: {"+setting.present+"}")
			s.mustApply(s.review())
			s.wants(members(1, 2, 3), "etcd_extra_config: {"+setting.wanted+"}")
			s.mustRefuse("inventory-settings", "never turns a protection off", rollOut)
		})
	}
}

func TestRequestLimitInTheWrongUnit(t *testing.T) {
	onSite(t, "10 for 10 MiB", func(s *site) {
		s.wants(members(1, 2, 3), "etcd_extra_config: {max-request-bytes: 10}")
		s.mustRefuse("settings-editable", "it is in bytes")
	})
}

func TestInventoryOfAnotherSite(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "without any other difference", func(s *site) {
		s.edit("etcd_cluster: etcd", "etcd_cluster: staging")
		s.mustRefuse("remembered-cluster", "describe staging-1")
	})
	onSite(t, "with the same addresses", func(s *site) {
		s.wants(members(1, 2, 3), slower)
		s.edit("etcd_cluster: etcd", "etcd_cluster: staging")
		s.mustRefuse("remembered-cluster", "describe staging-1")
	})
	onSite(t, "with one address in common", func(s *site) {
		s.wants(members(1, 4, 5))
		s.mustRefuse("inventory-agrees", "only 1 of the 3 members", migrate(a, d, e))
	})
	onSite(t, "with a host of another cluster, after a change that could be made", func(s *site) {
		other := &fake.Rig{T: s.T, World: s.World, Dir: fake.TempDir(s.T)}
		(&site{Rig: other}).wants(members(4))
		other.Must(other.Create())
		s.wants(members(1, 2, 4), newMinor)
		s.mustRefuse("one-cluster", d)
	})
}

func TestInventoryThatHasLostAPart(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "the group of PostgreSQL", func(s *site) {
		s.withPostgres()
		s.groups = ""
		s.wants(members(1, 2, 3), "etcd_port: 12379")
		s.mustRefuse("inventory-clients", fake.PgHosts[0])
	})
	onSite(t, "the file that overrides Pigsty's default password", func(s *site) {
		s.wants(members(1, 2, 3), rootLogin)
		s.mustApply(s.review())
		s.wants(members(1, 2, 3), "etcd_root_password: Etcd.Root")
		s.mustRefuse("root-password", "default password")
	})
	onSite(t, "one of three members", func(s *site) {
		s.wants(members(1, 2))
		s.mustRefuse("spare")
	})
	onSite(t, "two of three members", func(s *site) {
		s.wants(members(1))
		s.mustRefuse("inventory-agrees", "lost a group")
	})
	onSite(t, "the way to log in to a member that leaves", func(s *site) {
		s.wants(members(1, 2, 4))
		s.World.Machines[c].Reach = false
		s.mustRefuse("references-reachable", c)
	})
}

func TestBrokenCluster(t *testing.T) {
	onSite(t, "a member is stopped, and nothing else differs", func(s *site) {
		s.StopEtcd(b)
		s.mustRefuse("voters-answer", b)
	})
	onSite(t, "a member is wiped", func(s *site) {
		s.WipeData(b)
		s.wants(members(1, 2, 3), slower)
		s.mustRefuse("voters-answer", b)
	})
	onSite(t, "the quorum is lost, and the inventory replaces the dead", func(s *site) {
		s.powerOff(b, c)
		s.wants(members(1, 4, 5))
		s.mustRefuse("quorum")
	})
	onSite(t, "a member is corrupt", func(s *site) {
		s.Corrupt(c)
		s.Alarm(c)
		s.wants(members(1, 2, 4))
		s.mustRefuse("no-alarm")
	})
	onSite(t, "a dead member leaves, and the minor version changes", func(s *site) {
		s.powerOff(c)
		s.wants(members(1, 2, 4), newMinor)
		s.mustRefuse("voters-answer", "take the other changes out")
	})
	onSite(t, "a client's host is down, so that its list is unknown", func(s *site) {
		s.withPostgres()
		s.powerOff(fake.PgHosts[1])
		s.mustRefuse("references-reachable", fake.PgHosts[1])
	})
	t.Run("the hosts are blank, and the databases are not", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			s := &site{Rig: g, mayCreate: true}
			s.withPostgres()
			s.powerOff(a, b, c)
			s.wants(members(4, 5, 6))
			s.mustRefuse("moved-away", "restore FILE")
		})
	})
}
