package moment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
)

func TestMoments(t *testing.T) {
	for _, c := range []struct {
		at    At
		title string
		state sop.State
		want  bool
	}{
		{Before("set aside"), "set aside /data/etcd", sop.Began, true},
		{Before("remove member"), "remove member 5a3fb1c2d4e5f607", sop.Began, true},
		{Before("remove member"), "remove member 5a3fb1c2d4e5f607", sop.Answered, false},
		{Before("start etcd"), "start etcd", sop.Began, true},
		{Before("start"), "starts", sop.Began, false},
	} {
		require.Equal(t, c.want, Matches(c.at, Moment{Title: c.title, State: c.state}), "%v %s", c.at, c.title)
	}
	require.Equal(t, `before "restart etcd" (2)`, Nth(Before("restart etcd"), 2).String())
	require.Equal(t, "after the procedure", Afterwards().String())
}

func TestTLSFilesKeepTheirReleasedTitles(t *testing.T) {
	m := Moment{StepID: sop.StepWriteCert, Title: "write /etc/ssl/etcd/ssl/member-db1.pem", State: sop.Began}
	require.True(t, Matches(Before("write server.crt"), m))
	require.Equal(t, "write-server-crt", LegacyPointStep(m))
}
