package recovery

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShutdownBeginsWithTheLeader(t *testing.T) {
	t.Parallel()
	running := func(name, role, owner string) Instance {
		i := Instance{Host: name, Name: name}
		i.Status.State, i.Status.Role, i.Data.Owner = "running", role, owner
		return i
	}
	replica, unread := running("a", "replica", "postgres"), running("b", "replica", "")
	for _, role := range []string{"primary", "standby_leader"} {
		leader := running("c", role, "postgres")
		commandOf := func(i Instance) any { return Scope{Instances: []Instance{i}}.ShutdownCommands()[0] }
		all := Scope{Instances: []Instance{replica, unread, leader}}.ShutdownCommands()
		require.Len(t, all, 2, role)
		require.Equal(t, commandOf(leader), all[0], role)
	}
}

func TestAnswerShowsThePauseOfAnUnreadableInstance(t *testing.T) {
	t.Parallel()
	i := Instance{Host: "a", Unread: errors.New("its file is invalid")}
	require.NotEmpty(t, i.whyPauseIsUnverifiable())
	i.Status.State = "stopped"
	require.Empty(t, i.whyPauseIsUnverifiable())
}
