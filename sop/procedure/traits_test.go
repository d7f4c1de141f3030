package procedure_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestTraitsPassThroughWrappersOnly(t *testing.T) {
	type embedding struct{ backup.Restore }
	for _, c := range []struct {
		p    plan.Procedure
		want bool
	}{
		{backup.Restore{}, true},
		{fake.Wrapped{Procedure: fake.Wrapped{Procedure: backup.Restore{}}}, true},
		{embedding{}, false},
		{fake.Wrapped{Procedure: embedding{}}, false},
		{&backup.Restore{}, true},
		{&embedding{}, false},
		{maintenance.Upgrade{}, false},
		{nil, false},
	} {
		if got := plan.TraitsOf(c.p).Restores; got != c.want {
			t.Errorf("%T: restores = %v, want %v", c.p, got, c.want)
		}
		if _, got := plan.ProcedureAs[backup.Restore](c.p); got != c.want {
			t.Errorf("%T: is a Restore = %v, want %v", c.p, got, c.want)
		}
	}
}

func TestEmbeddedProcedureKeepsItsChecks(t *testing.T) {
	type embedding struct{ membership.RemoveMember }
	traits := plan.TraitsOf(embedding{membership.RemoveMember{Host: "10.10.10.99"}})
	require.Equal(t, []string{"10.10.10.99"}, traits.Subjects)
	require.ErrorIs(t, traits.Precheck(fake.ClusterView(3, 0, 0)), plan.ErrRefused)
	require.False(t, traits.RemovesHost)
}
