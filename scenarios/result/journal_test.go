package result

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stored writes records to a journal and reads them again.
func stored(t *testing.T, records ...journal.Record) []journal.Record {
	dir := Dir(t.TempDir())
	require.NoError(t, dir.AppendJournal(records))
	read, err := ReadJournal(dir.Path(JournalFile))
	require.NoError(t, err)
	return read
}

// An action has the same effect whether a journal has its kind, or only its old wording.
func TestEffects(t *testing.T) {
	asReleased := strings.NewReplacer("enable a downgrade to", "let the cluster go down to",
		"transfer the leadership", "move the leadership", "update the endpoints", "refresh the endpoints")
	for _, row := range []struct {
		act  plan.Act
		want check.Effect
		host string
	}{
		{plan.AddLearner{Host: "10.10.10.13"}, check.AddsLearner, "10.10.10.13"},
		{plan.Promote{Host: "10.10.10.13"}, check.Promotes, "10.10.10.13"},
		{plan.Expel{ID: 0xabc, Host: "fd00::12"}, check.RemovesMember, "fd00::12"},
		{plan.Downgrade{To: "3.5"}, check.TurnsVersion, ""},
		{plan.MoveLeader{From: "10.10.10.10"}, check.MovesLeader, ""},
		{plan.CancelDowngrade{}, check.TurnsVersion, ""},
		{plan.On{Host: "10.10.10.12", Act: host.SetAside{Path: "/data/etcd"}}, check.TakesData, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Delete{Path: "/data/etcd"}}, check.TakesData, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Delete{Path: "/data/etcd/.removed-replay"}}, check.Other, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Stop, Unit: "etcd.service"}}, check.StopsMember, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Start, Unit: "etcd.service"}}, check.StartsMember, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Restart, Unit: "etcd.service", NoBlock: true}}, check.RestartsMember, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Stop, Unit: "patroni.service"}}, check.Other, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Restart, Unit: "vip-manager.service"}}, check.Other, "10.10.10.12"},
		{plan.On{Host: "10.10.10.12", Act: host.WriteFile{Path: "/etc/etcd/etcd.conf"}}, check.Other, "10.10.10.12"},
		{plan.SaveSnapshot{}, check.SavesSnapshot, ""},
		{plan.Refresh{Host: "10.10.10.12", File: view.Conf}, check.NamesMembers, "10.10.10.12"},
		{plan.MakeCA{}, check.Other, ""},
		{plan.ChangeAuth{Verb: plan.DropRootUser}, check.DropsUser, ""},
		{plan.ChangeAuth{Verb: plan.AddRootUser}, check.MakesUser, ""},
		{plan.ChangeAuth{Verb: plan.GrantRoot}, check.MakesUser, ""},
		{plan.ChangeAuth{Verb: plan.AddRootRole}, check.Other, ""},
	} {
		old := journal.Record{Step: 1, Act: asReleased.Replace(row.act.String())}
		reworded := journal.Record{Step: 1, Act: "other words", ActKind: plan.KindOf(row.act), ActHost: plan.HostOfAct(row.act)}
		for _, r := range CheckerRecords(stored(t, old, reworded)) {
			require.Equal(t, row.want, r.Effect, "%s: %s", row.act, r.Act)
			require.Equal(t, row.host, r.Host, "%s: %s", row.act, r.Act)
		}
	}
	records := CheckerRecords(stored(t,
		journal.Record{Seq: 1, State: journal.Warned, Detail: "waived spare: nothing may fail afterwards"},
		journal.Record{Seq: 2, State: journal.Warned, Detail: "an even number of members"},
		journal.Record{Seq: 3, State: journal.Recorded, Step: 4, Title: "promote", Act: plan.Promote{Host: "h"}.String()},
		journal.Record{Seq: 4, State: journal.Done, Step: 4, Title: "promote"},
	))
	require.Equal(t, "spare", records[0].Waived)
	require.Empty(t, records[1].Waived)
	require.Equal(t, check.Record{Seq: 3, Step: 4, Title: "promote", Host: "h", State: check.Recorded, Effect: check.Promotes, Act: "promote the learner on h"}, records[2])
}

func TestThePartsOfARunShareNoStepNumber(t *testing.T) {
	begins := journal.Record{State: journal.Began}
	step := func(n int, state journal.State) journal.Record { return journal.Record{Step: n, State: state} }
	log := []journal.Record{
		begins, begins, step(1, journal.Recorded), step(2, journal.Done), step(1, journal.Done),
		begins, step(1, journal.Recorded), step(1, journal.Done), step(2, journal.Done),
		step(1, journal.Skipped), step(2, journal.Recorded), step(2, journal.Done), // a runbook's own steps
	}
	var numbers []int
	for _, r := range CheckerRecords(log) {
		numbers = append(numbers, r.Step)
	}
	require.Equal(t, []int{0, 0, 1, 2, 1, 0, 3, 3, 4, 5, 6, 6}, numbers)
}
