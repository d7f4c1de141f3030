package advice_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
)

func texts(notes ...advice.Note) []string { return advice.NoteTexts(notes) }

func TestNotesOfTwoHosts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ onDB1, onDB10, want string }{
		{"the disk on db1 is slow", "the disk on db10 is slow", "the disk on db1, db10 is slow"},
		{"db1: skipped", "db10: skipped", "db1, db10: skipped"},
		{"db1 is down", "db10 is down", "for each HOST of db1, db10: HOST is down"},
		{"no answer from https://db1:2379", "no answer from https://db10:2379", "for each HOST of db1, db10: no answer from https://HOST:2379"},
		{"db2 rejects the certificate of db1", "db2 rejects the certificate of db10", "db2 rejects the certificate of db1, db10"},
		{`TLS fails on db1: "a" expired`, `TLS fails on db10: "b" expired`, `TLS fails on db1, db10: "a", "b" expired`},
		{`the unit on db1 is "etcd"`, `the unit on db10 is "etcd"`, `the unit on db1, db10 is "etcd"`},
		{"no quorum", "no quorum", "no quorum"},
		{"\x01\x00 on db1: \"a\"", "\x01\x00 on db10: \"b\"", "\x01\x00 on db1, db10: \"a\", \"b\""},
		{"7 watches on db1", "8 watches on db10", ""},
		{"a file on db1 lists db10", "a file on db10 lists db1", ""},
		{`db1 has "a"`, `db10 has "b"`, ""},
		{"no data in /srv/db1", "no data in /srv/db10", ""},
		{"run\n  a on db1 b\nnow", "run\n  a on db10 b\nnow", ""},
	} {
		want := []string{c.want}
		if c.want == "" {
			want = []string{c.onDB1, c.onDB10}
		}
		require.Equal(t, want, texts(advice.Note{Host: "db1", Details: c.onDB1}, advice.Note{Host: "db10", Details: c.onDB10}))
	}
}

func TestOnlyEqualNotesAreGrouped(t *testing.T) {
	t.Parallel()
	slow := func(host string) advice.Note { return advice.NoteOn(host, "the disk on %s is slow", host) }
	for difference, other := range map[string]advice.Note{
		"kind":    slow("db2").As(advice.FollowUp),
		"cluster": slow("db2").In("pg-test"),
		"client":  slow("db2").OfClient("Patroni"),
		"no host": advice.NewNote("the disk on db2 is slow"),
	} {
		require.Equal(t, []string{"the disk on db1 is slow", "the disk on db2 is slow"}, texts(slow("db1"), other), difference)
	}
	require.Len(t, texts(slow("db1"), slow("db2").Advise("; replace it")), 2)
	require.Len(t, texts(advice.NoteOn("db1", `"a" on db1 is bad`), advice.NoteOn("db1", `"b" on db1 is bad`)), 2)
}

func TestEachHostKeepsItsCommands(t *testing.T) {
	t.Parallel()
	down := func(host, prose string, commands ...string) advice.Note {
		var all []advice.Command
		for _, c := range commands {
			all = append(all, advice.Shell(strings.ReplaceAll(c, "HOST", host)))
		}
		return advice.NoteOn(host, "etcd on %s is down", host).Advise(prose, all...)
	}
	onBoth := func(prose string, commands ...string) []string {
		return texts(down("db1", prose, commands...), down("db2", prose, commands...))
	}
	require.Equal(t, []string{"etcd on db1, db2 is down; run\n  stop db1\n  start db1\n  stop db2\n  start db2"},
		onBoth("; run %s %s.", "stop HOST", "start HOST"))
	require.Equal(t, []string{"etcd on db1, db2 is down; run\n  status"}, onBoth("; run %s", "status"))
	require.Equal(t, []string{"etcd on db1 is down; run\n  stop db1\nat once", "etcd on db2 is down; run\n  stop db2\nat once"},
		onBoth("; run %s at once", "stop HOST"))
}

func TestStoredNotesStayAsTheyAre(t *testing.T) {
	t.Parallel()
	list := []string{"the disk on db2 is slow", "the disk on db1 is slow", "100% of\x01 db3\x00:\n  a  b\n"}
	stored, err := json.Marshal(advice.NewNotes(list...))
	require.NoError(t, err)
	var notes []advice.Note
	require.NoError(t, json.Unmarshal(stored, &notes))
	require.Equal(t, list, texts(notes...))
}

func TestRoutineNotesAreSummedUpWhateverTheySay(t *testing.T) {
	t.Parallel()
	routine := func(cluster, details string) advice.Note {
		return advice.NewNote(details).In(cluster).As(advice.Information).Routine("Patroni is paused")
	}
	notes := []advice.Note{routine("a", "one"), advice.NewNote("two").In("c"), routine("a", "three"), routine("b", "four")}
	summaries := advice.SummariesOf(notes)
	require.Equal(t, 2, summaries.Clusters())
	summary := advice.NewNote("2 PostgreSQL clusters: Patroni is paused; -verbose lists them").As(advice.Information)
	require.Equal(t, []advice.Note{summary, notes[1]}, summaries.Replace(notes))
}

func TestWrittenNotesHaveCompleteCommands(t *testing.T) {
	t.Parallel()
	notes := []advice.Note{advice.NewNote("it is down").Advise("; run %s", advice.Status())}
	written := advice.WriteNotes(notes, func(c advice.Command) string { return "INVENTORY='a b' mage " + string(c.Target) })
	require.Equal(t, []string{"it is down; run\n  INVENTORY='a b' mage status"}, textfmt.Strings(written))
	require.Equal(t, []advice.Command{advice.Status()}, notes[0].Advice.Commands(), "the original is not changed")
}
