package plan_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func TestMergeTexts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ notes, want string }{
		{"the disk on db1 is slow|other|the disk on db10 is slow|other", "the disk on db1, db10 is slow|other"},
		{"db1: skipped|db2: skipped", "db1, db2: skipped"},
		{"db1 is down; run purgeHost db1|db2 is down; run purgeHost db2", "for each HOST of db1, db2: HOST is down; run purgeHost HOST"},
		{"down on db1:\n  ssh db1 a\n|down on db2:\n  ssh db2 a\n", "down on db1, db2:\n  ssh db1 a\n\n  ssh db2 a\n"},
		{"run\n  a on db1 b\nnow|run\n  a on db2 b\nnow", "run\n  a on db1 b\nnow|run\n  a on db2 b\nnow"},
		{"7 watches on db1|8 watches on db2", "7 watches on db1|8 watches on db2"},
		{"a file on db1 lists db2|a file on db2 lists db1", "a file on db1 lists db2|a file on db2 lists db1"},
		{"cannot connect to db1:2379: refused|cannot connect to db2:2379: refused", "for each HOST of db1, db2: cannot connect to HOST:2379: refused"},
		{"no answer from https://db1:2379|no answer from https://db2:2379", "for each HOST of db1, db2: no answer from https://HOST:2379"},
		{"db2:2380 is closed for db1|db2:2380 is closed for db10", "for each HOST of db1, db10: db2:2380 is closed for HOST"},
		{`db1 has "a"|db2 has "b"`, `db1 has "a"|db2 has "b"`},
		{`TLS fails on db1: "etcd-1" expired|TLS fails on db2: "etcd-2" expired`, `TLS fails on db1, db2: "etcd-1", "etcd-2" expired`},
		{`the unit on db1 is "etcd"|the unit on db2 is "etcd"`, `the unit on db1, db2 is "etcd"`},
		{`the key "a" on db1 is bad|the key "b" on db1 is bad`, `the key "a" on db1 is bad|the key "b" on db1 is bad`},
		{"no data in /srv/db1|no data in /srv/db2", "no data in /srv/db1|no data in /srv/db2"},
	} {
		require.Equal(t, tc.want, strings.Join(plan.MergeTexts(strings.Split(tc.notes, "|"), []string{"db1", "db2", "db10"}), "|"))
	}
}

func TestNotesAreMergedByTheirSubject(t *testing.T) {
	t.Parallel()
	merged := plan.MergeNotes([]plan.Note{
		{Host: "db2", Text: "db1 rejects the certificate of db2:\n  stop db2\n  start db2"},
		{Host: "db3", Text: "db1 rejects the certificate of db3:\n  stop db3\n  start db3"},
	})
	want := "db1 rejects the certificate of db2, db3:\n  stop db2\n  start db2\n  stop db3\n  start db3"
	require.Equal(t, []string{want}, merged)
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

func TestAdviceHasPatronisOwnURL(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		r := plan.Refusal{Host: fake.PgHosts[0], Show: "curl http://HOST:8008/patroni"}
		require.Equal(g.T, "curl http://"+fake.PgHosts[0]+":8008/patroni", plan.ForCaller(r, g.Examine(), advice.Caller{}).Show)
	})
}

func TestAdviceAsksForTheSudoPasswordAgain(t *testing.T) {
	t.Parallel()
	advised := []advice.Command{advice.Status(), advice.StatusAsRoot(), advice.Run(advice.TargetRestart), advice.Run(advice.TargetInventoryCheck)}
	require.Equal(t, []string{"etcdrill status", "etcdrill status -sudo -askBecomePass", "etcdrill restart -askBecomePass", "etcdrill inventory:check"},
		plan.FormatCommands(advice.Caller{AskBecomePass: true}, view.View{}, advised))
}
