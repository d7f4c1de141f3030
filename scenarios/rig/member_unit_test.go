package rig

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A movedHost runs etcd in dcs.service, and still has etcd.service.
type movedHost struct {
	host.Host
	oldUnit string // enabled or disabled
}

func (h movedHost) Look(context.Context, host.Question) (host.Facts, error) {
	etcd := []string{"/usr/bin/etcd"}
	return host.Facts{
		Processes: map[string][]host.Process{"etcd": {{PID: 7, Unit: "dcs.service"}}},
		Units: map[string]host.Unit{
			"etcd.service": {Active: "inactive", Enabled: h.oldUnit, Args: etcd},
			"dcs.service":  {Active: "activating", Sub: "start", Enabled: "enabled", Args: etcd, PID: 7},
		},
	}, nil
}

type labOfMovedHosts struct{ backend.Lab }

func (labOfMovedHosts) Host(oldUnit string) host.Host { return movedHost{oldUnit: oldUnit} }

func TestMemberIsFollowedIntoAnotherUnit(t *testing.T) {
	r := &Rig{Backend: labOfMovedHosts{}, followed: &followed{}}
	for _, name := range []string{"disabled", "enabled"} {
		require.Equal(t, "etcd.service", r.UnitOn(name))
		p, err := r.ReadMember(t.Context(), name)
		require.NoError(t, err)
		require.Equal(t, "dcs.service", r.UnitOn(name))
		require.False(t, p.IsReady, "the new unit is still starting")
	}
	_, err := r.RebootIfItMatters(t.Context(), "disabled")
	require.NoError(t, err)
	_, err = r.RebootIfItMatters(t.Context(), "enabled")
	require.ErrorContains(t, err, "etcd.service is still enabled")
}
