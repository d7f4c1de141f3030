package remedy_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The engine stops an etcd that is not in the member list only with a waiver, even if it has our cluster ID.
func TestAdviceToStopAnUnlistedEtcdHasItsWaiver(t *testing.T) {
	v := fake.NewSketch(func(s *fake.Sketch) { s.Silence("db3"); s.Unlist("db3") })
	c, _ := view.CopyOn(v, "db3")
	stop := remedy.RestoreFrom(v, c, "split")[0]
	require.True(t, stop.Calls(advice.TargetStopMember))
	require.Equal(t, []string{safeguard.OnHost(safeguard.OwnData, "db3")}, stop.WaiversOf)
}
