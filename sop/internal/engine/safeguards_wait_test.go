package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
)

// A host can change while one safeguard waits, so the others are checked on new facts.
func TestHostsAreObservedAgainAfterASafeguardHasWaited(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(procedure.Restart{Since: time.Now()}) // the voters have not been connected for long enough
		op, waited := g.Operator(), false
		op.On = func(r observe.Record) {
			if r.State == observe.Waiting && r.Safeguard != "" && !waited {
				waited = true
				g.PutFile(fake.Hosts[3], "/data/etcd/precious", "x")
			}
		}
		g.Refused(op, procedure.AddMember{Host: fake.Hosts[3]}, "blank-host")
		require.True(t, waited, op.Transcript())
		require.Equal(t, fake.VotersText(1, 2, 3), g.Roles(), "no learner is added")
	})
}
