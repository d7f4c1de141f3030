package reconcile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

const (
	rollOut   = "reloadConfig -settings -restart"
	slower    = "etcd_election_timeout: 2000"
	newMinor  = "etcd_version: 3.7.3"
	rootLogin = "etcd_root_password: " + fake.Secret
)

func migrate(hosts ...string) string { return "migrate " + strings.Join(hosts, ",") }

// Each row is also carried out: its commands must work in that order, and leave no difference.
func TestCommandsAndTheirOrder(t *testing.T) {
	testenv.Slow(t)
	row := func(situation, why string, arrange func(s *site), commands ...string) {
		onSite(t, situation, func(s *site) {
			arrange(s)
			s.newRunner()
			r := s.dryRun()
			require.NoError(s.T, r.err)
			require.Equal(s.T, commands, r.commands, why)
			s.mustApply(r.hash)
		})
	}
	row("nothing has changed", "a second run has nothing to do", func(*site) {})
	row("the variables are gone", "an absent variable is no difference", func(s *site) {
		s.wants(members(1, 2, 3), slower, rootLogin, "etcd_port: 12379", "etcd_data: /srv/etcd")
		s.mustApply(s.review())
		s.wants(members(1, 2, 3))
	})
	row("two hosts join", "one command updates the clients once",
		func(s *site) { s.wants(members(1, 2, 3, 4, 5)) }, migrate(a, b, c, d, e))
	row("a fourth host leaves", "the three others still tolerate a failure", func(s *site) {
		s.Must(membership.AddMember{Host: d})
		s.wants(members(1, 2, 3))
	}, migrate(a, b, c))
	row("a host is replaced, and a setting changes", "the member that leaves need not restart",
		func(s *site) { s.wants(members(1, 2, 4), slower) }, migrate(a, b, d), rollOut)
	row("a dead host is replaced, and a setting changes", "a restart would cost the quorum while a member is down", func(s *site) {
		s.powerOff(c)
		s.wants(members(1, 2, 4), slower)
	}, migrate(a, b, d), rollOut)
	row("a host is replaced, and the minor version changes", "the new host gets the inventory's version, which must be the members'",
		func(s *site) { s.wants(members(1, 2, 4), slower, newMinor) }, rollOut, "upgrade 3.7.3", migrate(a, b, d))
	row("a host is replaced, and the ports change", "a new member copies the others' settings, which have the ports in them",
		func(s *site) { s.wants(members(1, 2, 4), "etcd_port: 12379") }, rollOut, migrate(a, b, d))
	row("a setting and the version change", "the new etcd may reject an old setting, and an upgrade needs room in the quota",
		func(s *site) { s.wants(members(1, 2, 3), newMinor, slower) }, rollOut, "upgrade 3.7.3")
	row("the data moves", "one rollout has settings, ports and directories",
		func(s *site) { s.wants(members(1, 2, 3), "etcd_data: /srv/etcd", slower) }, rollOut)
	row("a setting was written, and no member has loaded it", "the process counts, and not only its file", func(s *site) {
		s.wants(members(1, 2, 3), slower)
		s.Must(rollout.ReloadConfig{Settings: true})
	}, rollOut)
	row("the inventory gets root's password, and a newer version", "etcd 3.4 cannot be upgraded with authentication",
		func(s *site) { s.wants(members(1, 2, 3), rootLogin, newMinor) }, "upgrade 3.7.3", "enableAuth")
	row("root's password changes, and a host is replaced", "the other commands log in with the new password", func(s *site) {
		s.wants(members(1, 2, 3), rootLogin)
		s.mustApply(s.review())
		s.wants(members(1, 2, 4), "etcd_root_password: second")
	}, "enableAuth", migrate(a, b, d))
	row("a machine has a new address, and a setting changes", "its member is down until the others know that address", func(s *site) {
		s.wants(members(1, 2, 3), slower)
		s.Renumber(c, "10.10.20.13")
	}, "repairMember 10.10.20.13", rollOut)
	row("a client lists a host that is no member", "nothing else would update it", func(s *site) {
		s.withPostgres()
		s.listsStranger(fake.PgHosts[1])
	}, "reloadConfig")
	row("a client's list is outdated, and a host is replaced", "that updates the list too", func(s *site) {
		s.withPostgres()
		s.listsStranger(fake.PgHosts[1])
		s.wants(members(1, 2, 4))
	}, migrate(a, b, d))
}

func (s *site) listsStranger(host string) {
	s.PutFile(host, config.PatroniPath, strings.Replace(s.FileOn(host, config.PatroniPath), c, "10.10.10.99", 1))
}

func TestDifferencesInWords(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "one for each, with the hosts unless all have it", func(s *site) {
		s.Must(membership.AddMember{Host: d + "," + e})
		s.wants(members(1, 2, 3), newMinor, "etcd_extra_config: {log-level: warn}")
		s.edit("etcd_seq: 2", "etcd_seq: 2, "+slower)
		require.Equal(s.T, []string{
			d + " leaves; " + e + " leaves; failures that are tolerated: 2 -> 1",
			"log-level unset -> warn; election-timeout 1000 -> 2000 on " + b,
			"3.6.16 -> 3.7.3",
		}, s.dryRun().differences)
	})
}

func TestCreatingTakesAnOption(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		s := &site{Rig: g}
		s.mustRefuse("quorum", "add -create")
		s.mayCreate = true
		require.Equal(t, []string{"createCluster -clean=false"}, s.dryRun().commands)
		s.mustApply(s.review())
		require.Equal(t, fake.VotersText(1, 2, 3), s.Roles())
	})
}
