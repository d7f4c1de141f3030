package observe_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestMayRepeatWithPatronictl(t *testing.T) {
	healthy := viewtest.Voters(3).View()
	for name, c := range map[string]struct {
		view  view.View
		probe view.ClientProbe
		may   bool
	}{
		"accepted":         {healthy, view.ClientProbe{Outcome: probe.Accepted}, true},
		"rejected":         {healthy, view.ClientProbe{Outcome: probe.Rejected}, false},
		"idle":             {healthy, view.ClientProbe{Outcome: probe.Accepted, Idle: true}, false},
		"not checked":      {healthy, view.ClientProbe{Outcome: probe.NotChecked}, true},
		"no link":          {healthy, view.ClientProbe{Outcome: probe.NotChecked, Link: probe.LinkFails}, false},
		"no quorum":        {viewtest.Voters(3).Unconfirmed().View(), view.ClientProbe{Outcome: probe.NotChecked}, false},
		"a stopped member": {viewtest.Voters(3).Stop(viewtest.B).View(), view.ClientProbe{Outcome: probe.NotChecked}, false},
	} {
		c.probe.Kind, c.probe.MemberHost = clients.Patroni, viewtest.B
		require.Equal(t, c.may, observe.MayRepeatWithPatronictl(c.view, c.probe), name)
	}
}
