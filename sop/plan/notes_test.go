package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWarningsAreFilledFromNotes(t *testing.T) {
	t.Parallel()
	v := view.View{Caller: advice.Caller{Prefix: "mage "}}
	down := func(host string) advice.Note {
		return advice.NoteOn(host, "etcd on %s is down", host).Advise("; run %s", advice.Run(advice.TargetStartMember, host))
	}
	var pl plan.Plan
	plan.Warn(&pl, v, down("db1"), advice.Note{}, down("db1"))
	plan.WarnOfFollowUp(&pl, v, down("db2"), down("db3"))
	require.Equal(t, []string{
		"etcd on db1 is down; run\n  mage startMember db1",
		"etcd on db2 is down; run\n  mage startMember db2",
		"etcd on db3 is down; run\n  mage startMember db3",
	}, pl.WarningTexts())
	require.Equal(t, []string{"etcd on db2, db3 is down; run\n  mage startMember db2\n  mage startMember db3"},
		advice.NoteTexts(pl.FollowUps()))
}

func TestWarningsOfAUsersProcedureArePrintedAsTheyAre(t *testing.T) {
	t.Parallel()
	var v view.View
	v.Hosts = []view.HostView{{Name: "db1"}, {Name: "db2"}}
	var pl plan.Plan
	plan.WarnOfFollowUp(&pl, v, advice.NewNote("one that the user removes"))
	pl.Warnings = advice.NewNotes("the fan of db1 is loud", "the fan of db2 is loud")
	require.Equal(t, "   warning: the fan of db1 is loud\n   warning: the fan of db2 is loud\nnothing to do\n", pl.Text(v))
	require.Empty(t, pl.FollowUps())
}

func TestCallForAnotherGroupKeepsTheInventory(t *testing.T) {
	t.Parallel()
	var v view.View
	v.Wanted.Name = "etcd"
	for _, prefix := range []string{"INVENTORY=a.yml mage ", "INVENTORY=a.yml CLUSTER=etcd mage "} {
		line := plan.FormatCommand(advice.Caller{Prefix: prefix}, v, advice.Restart().ForGroup("dcs"))
		require.Equal(t, "CLUSTER=dcs INVENTORY=a.yml mage restart", line)
	}
}

func TestAdviceAsksForTheSudoPasswordAgain(t *testing.T) {
	t.Parallel()
	advised := []advice.Command{advice.Status(), advice.StatusAsRoot(), advice.Run(advice.TargetRestart), advice.Run(advice.TargetInventoryCheck)}
	require.Equal(t, []string{"etcdrill status", "etcdrill status -sudo -askBecomePass", "etcdrill restart -askBecomePass", "etcdrill inventory:check"},
		plan.FormatCommands(advice.Caller{AskBecomePass: true}, view.View{}, advised))
}
