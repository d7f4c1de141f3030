package pgdata_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

func TestConflictOfHistories(t *testing.T) {
	type files map[int]string
	read := func(all files) pgdata.Histories {
		const pattern = "/data/pg_wal/*.history"
		facts := host.Facts{Files: map[string]host.File{}, Globs: map[string][]string{}}
		for timeline, text := range all {
			name := fmt.Sprintf("/data/pg_wal/%08X.history", timeline)
			facts.Globs[pattern] = append(facts.Globs[pattern], name)
			facts.Files[name] = host.File{Exists: true, Content: []byte(text)}
		}
		return pgdata.ReadHistories(facts, pgdata.Location{DataDir: "/data"})
	}
	const early, late, next = "1\t0/30\tno recovery target\n", "1\t0/50\tno recovery target\n", "\n2\t0/90\treason\n"
	row := func(situation string, replica files, ofReplica int, primary files, ofPrimary, want int) {
		conflict, found := read(replica).ConflictWith(read(primary), ofReplica, ofPrimary)
		require.Equal(t, want, conflict.Timeline, situation)
		require.Equal(t, want != 0, found, situation)
	}
	row("no promotion", nil, 1, nil, 1, 0)
	row("the same promotion", files{2: late}, 2, files{2: late}, 2, 0)
	row("only the reason differs", files{2: "1\t0/50\tother\n"}, 2, files{2: late}, 2, 0)
	row("two promotions", files{2: early}, 2, files{2: late}, 2, 2)
	row("it has followed a later one", files{2: early, 3: late + next}, 3, files{2: late, 3: late + next}, 3, 2)
	row("they come from other timelines", files{3: late}, 3, files{3: late + next}, 3, 3)
	row("it has not reached that timeline", files{2: early}, 1, files{2: late}, 2, 0)
	row("neither instance is on that timeline", files{2: early, 3: late}, 3, files{2: late, 3: late}, 3, 0)
	row("its file is still empty", files{2: ""}, 2, files{2: late}, 2, 0)
}
