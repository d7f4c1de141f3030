package reconcile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// wantsPassword writes an inventory with the present members.
func (s *site) wantsPassword(root string) { s.wants(members(1, 2, 3), "etcd_root_password: "+root) }

func (s *site) wantsClientPassword(root, client string) {
	s.wantsPassword(root)
	s.edit("all:\n", "all:\n  vars: {pg_etcd_password: "+client+"}\n")
}

// withLogins adds a PostgreSQL cluster whose clients have the password hush.
func (s *site) withLogins() {
	s.withPostgres()
	s.GiveClientsLogin("pg-test")
}

// setsPassword applies a password for root, and returns the hash of that change.
func (s *site) setsPassword(root string) string {
	s.wantsPassword(root)
	hash := s.review()
	s.mustApply(hash)
	return hash
}

func (s *site) mustNeedAnotherReview(hash string) {
	s.T.Helper()
	before := s.Fingerprint()
	_, err := s.apply(hash)
	require.ErrorIs(s.T, err, engine.ErrPlanChanged)
	require.Equal(s.T, before, s.Fingerprint())
}

func TestHashFitsOneChangeOfAPassword(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "an earlier job runs again", func(s *site) {
		s.setsPassword("first")
		hash := s.setsPassword("leaked")
		s.setsPassword("third")
		s.wantsPassword("leaked")
		s.mustNeedAnotherReview(hash)
	})
	onSite(t, "the inventory gets another password after the review", func(s *site) {
		s.setsPassword("former")
		s.wantsPassword("first")
		hash := s.review()
		s.wantsPassword("second")
		s.mustNeedAnotherReview(hash)
	})
	onSite(t, "it cannot be computed from the passwords alone", func(s *site) {
		s.setsPassword("former")
		s.wantsPassword("first")
		hash := s.review()
		s.World.Machines[b].Boot++
		require.NotEqual(s.T, hash, s.review())
	})
	onSite(t, "an earlier job for a client's password runs again", func(s *site) {
		s.withLogins()
		s.setsPassword(fake.Secret)
		s.wantsClientPassword(fake.Secret, "leaked")
		hash := s.review()
		s.mustApply(hash)
		s.wantsClientPassword(fake.Secret, "third")
		s.mustApply(s.review())
		s.wantsClientPassword(fake.Secret, "leaked")
		s.mustNeedAnotherReview(hash)
	})
}

func TestKilledChangeOfAPassword(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "it does not go on to another user's", func(s *site) {
		s.withLogins()
		s.setsPassword(fake.Secret)
		s.wantsPassword("second")
		hash := s.review()
		s.killBefore(plan.StepChangePassword, hash)
		s.wantsClientPassword("second", "unreviewed")
		_, err := s.apply(hash)
		require.ErrorIs(s.T, err, engine.ErrPlanChanged)
		require.Equal(s.T, "hush", s.Etcd().Users["pg-test"].Password)
	})
	onSite(t, "it goes on after it has enabled authentication", func(s *site) {
		s.withLogins()
		s.wantsClientPassword(fake.Secret, "reviewed")
		hash := s.review()
		s.killBefore(plan.StepChangePassword, hash)
		s.mustApply(hash)
		require.Equal(s.T, "reviewed", s.Etcd().Users["pg-test"].Password)
	})
}

func TestDefaultPassword(t *testing.T) {
	onSite(t, "replaces no secret while authentication is off", func(s *site) {
		s.setsPassword("first")
		s.Etcd().Auth = false
		s.wantsPassword("Etcd.Root")
		s.Waive = []string{"root-password"}
		s.mustRefuse("root-password", "default password", "enableAuth -waive=root-password")
	})
	onSite(t, "is no difference on a site that has it", func(s *site) { s.setsPassword("Etcd.Root") })
}

func TestPasswordThatCannotBeResolved(t *testing.T) {
	onSite(t, "root's, before authentication is on", func(s *site) {
		s.wantsPassword(`"{{ vault_root }}"`)
		s.mustRefuse("inventory-sound", "etcd_root_password", "cannot be resolved")
	})
	onSite(t, "that of a PostgreSQL cluster", func(s *site) {
		s.withLogins()
		s.wantsClientPassword("first", `"{{ vault_shop }}"`)
		s.mustRefuse("inventory-sound", "pg_etcd_password", "cannot be resolved")
	})
}

func TestUnreviewedPasswordIsRefusedBeforeAnyChange(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "beside a new member", func(s *site) {
		s.wants(members(1, 2, 3), "etcd_root_password: first")
		s.mustApply(s.review())
		s.wants(members(1, 2, 3, 4), "etcd_root_password: second")
		before := s.Fingerprint()
		_, err := s.apply("")
		require.ErrorContains(s.T, err, "the password of etcd's user root is replaced")
		require.Equal(s.T, before, s.Fingerprint())
	})
}
