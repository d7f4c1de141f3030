package procedure_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
)

func TestTraitsPassThroughWrappersOnly(t *testing.T) {
	type embedding struct{ procedure.Restore }
	for _, c := range []struct {
		p    plan.Procedure
		want bool
	}{
		{procedure.Restore{}, true},
		{fake.Wrapped{Procedure: fake.Wrapped{Procedure: procedure.Restore{}}}, true},
		{embedding{}, false},
		{fake.Wrapped{Procedure: embedding{}}, false},
		{&procedure.Restore{}, true},
		{&embedding{}, false},
		{procedure.Upgrade{}, false},
		{nil, false},
	} {
		if got := plan.TraitsOf(c.p).Restores; got != c.want {
			t.Errorf("%T: restores = %v, want %v", c.p, got, c.want)
		}
		if _, got := plan.ProcedureAs[procedure.Restore](c.p); got != c.want {
			t.Errorf("%T: is a Restore = %v, want %v", c.p, got, c.want)
		}
	}
}

func TestEmbeddedProcedureKeepsItsChecks(t *testing.T) {
	type embedding struct{ procedure.RemoveMember }
	traits := plan.TraitsOf(embedding{procedure.RemoveMember{Host: "10.10.10.99"}})
	require.Equal(t, []string{"10.10.10.99"}, traits.Subjects)
	require.ErrorIs(t, traits.Precheck(fake.ClusterView(3, 0, 0)), plan.ErrRefused)
	require.False(t, traits.RemovesHost)
}
