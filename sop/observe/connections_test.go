package observe_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/observe"
)

func TestVoterForAChangeOfTheLeader(t *testing.T) {
	inTerm := func(term uint64) func(*viewtest.Node) {
		return func(n *viewtest.Node) { n.Look.Term = term }
	}
	for name, site := range map[string]*viewtest.Site{
		"the other is in an earlier term":        viewtest.New().With(inTerm(1), viewtest.B),
		"the other is isolated in a higher term": viewtest.New().Partition(viewtest.B).With(inTerm(9), viewtest.B),
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			s, v := g.Operator().Site, site.LedBy(viewtest.A).View()
			s.Dial = func(_ context.Context, endpoint string) (observe.Etcd, error) { return nil, errors.New(endpoint) }
			leader, _ := v.Leader()
			_, err := s.VoterFor(g.T.Context(), v, leader.ID)
			require.EqualError(g.T, err, viewtest.ClientURL(viewtest.C), name)
		})
	}
}
