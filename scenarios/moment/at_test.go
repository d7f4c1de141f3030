package moment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestMoments(t *testing.T) {
	for _, c := range []struct {
		at    At
		title string
		state journal.State
		want  bool
	}{
		{Before("set aside"), "set aside /data/etcd", journal.Began, true},
		{Before("remove member"), "remove member 5a3fb1c2d4e5f607", journal.Began, true},
		{Before("remove member"), "remove member 5a3fb1c2d4e5f607", journal.Answered, false},
		{Before("start etcd"), "start etcd", journal.Began, true},
		{Before("start"), "starts", journal.Began, false},
	} {
		require.Equal(t, c.want, Matches(c.at, Moment{Title: c.title, State: c.state}), "%v %s", c.at, c.title)
	}
	require.Equal(t, `before "restart etcd" (2)`, Nth(Before("restart etcd"), 2).String())
	require.Equal(t, "after the procedure", Afterwards().String())
}

func TestTLSFilesKeepTheirReleasedTitles(t *testing.T) {
	m := Moment{StepID: plan.StepWriteCert, Title: "write /etc/ssl/etcd/ssl/member-db1.pem", State: journal.Began}
	require.True(t, Matches(Before("write server.crt"), m))
	require.Equal(t, "write-server-crt", LegacyPointStep(m))
}
