package recovery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The oracle of this test knows only rows. It does not compare timelines or positions.

// A branch is what one primary has written, with one row at each position. Two branches can have the same
// number, and one that was started without a promotion has that of its parent.
type branch struct {
	parent *branch
	number int
	fork   int   // how many rows it shares with its parent
	rows   []int // all of them, since initdb
	writer bool  // one of the copies is its primary
}

// A dataCopy is a data directory: a branch up to some position.
type dataCopy struct {
	name     string
	branch   *branch
	end      int
	primary  bool
	running  bool
	damage   string // "", "silent", "empty", or "uninspected"
	givenUp  bool
	database string
}

func (c dataCopy) rows() []int { return c.branch.rows[:c.end] }

// A generatedHistory has the copies of a scope, and what the snapshot says.
type generatedHistory struct {
	copies    []dataCopy
	snapshot  *dataCopy // its leader at that time; nil for a rebuild
	abandoned []int     // the rows that the failovers in the snapshot have given up
}

func generateHistory(seed uint64) (h generatedHistory) {
	random := rand.New(rand.NewPCG(seed, 0))
	chance := func(percent int) bool { return random.IntN(100) < percent }
	lastRow := 0
	grow := func(b *branch) *branch {
		for range 1 + random.IntN(6) {
			lastRow++
			b.rows = append(b.rows, lastRow)
		}
		return b
	}
	tree := []*branch{grow(&branch{number: 1})}
	for range random.IntN(4) {
		parent := tree[random.IntN(len(tree))]
		fork := len(parent.rows)
		if chance(50) {
			fork = parent.fork + 1 + random.IntN(len(parent.rows)-parent.fork)
		}
		number := parent.number + random.IntN(3)
		tree = append(tree, grow(&branch{parent: parent, number: number, fork: fork, rows: slices.Clone(parent.rows[:fork])}))
	}
	anyCopy := func(name string) dataCopy {
		b := tree[random.IntN(len(tree))]
		c := dataCopy{name: name, branch: b, end: len(b.rows), database: "1"}
		if chance(50) {
			c.end = b.fork + 1 + random.IntN(len(b.rows)-b.fork)
		}
		return c
	}
	for n := range 2 + random.IntN(3) {
		c := anyCopy(fmt.Sprint("pg-", n))
		c.primary = !c.branch.writer && chance(50)
		c.branch.writer = c.branch.writer || c.primary
		c.running, c.givenUp = chance(30), chance(15)
		if chance(20) {
			c.damage, c.running = []string{"silent", "empty", "uninspected"}[random.IntN(3)], false
		}
		h.copies = append(h.copies, c)
	}
	if leader := h.copies[0]; chance(50) {
		leader.end = leader.branch.fork + 1 + random.IntN(leader.end-leader.branch.fork)
		h.snapshot = &leader
		for _, fork := range walOf(leader).Forks {
			h.abandoned = append(h.abandoned, rowsBeyond(tree, fork)...)
		}
	}
	return h
}

// rowsBeyond returns the rows that any writer has on the old timeline of a failover, after the fork.
func rowsBeyond(tree []*branch, fork pgdata.Fork) (rows []int) {
	for _, b := range tree {
		if b.number == fork.From && len(b.rows) > int(fork.At) {
			rows = append(rows, b.rows[fork.At:]...)
		}
	}
	return rows
}

// missingRows returns the rows of some copies that a leader lacks, except the abandoned ones.
func (h generatedHistory) missingRows(leader dataCopy, copies []dataCopy) (missing []int) {
	for _, c := range copies {
		for _, row := range c.rows() {
			if !slices.Contains(leader.rows(), row) && !slices.Contains(h.abandoned, row) {
				missing = append(missing, row)
			}
		}
	}
	return missing
}

// mustChoose reports whether every copy can be read, and one has all rows and no running rival.
func (h generatedHistory) mustChoose() bool {
	if slices.ContainsFunc(h.copies, func(c dataCopy) bool { return c.damage != "" || c.givenUp }) {
		return false
	}
	return slices.ContainsFunc(h.copies, func(leader dataCopy) bool {
		isRival := func(c dataCopy) bool { return c.name != leader.name && c.primary && c.running }
		hasAllRows := len(generatedHistory{}.missingRows(leader, h.copies)) == 0
		return hasAllRows && !slices.ContainsFunc(h.copies, isRival)
	})
}

// walOf describes a copy as PostgreSQL would.
func walOf(c dataCopy) pgdata.WAL {
	w := pgdata.WAL{SystemID: c.database, Timeline: c.branch.number, End: pgdata.LSN(c.end)}
	for b := c.branch; b.parent != nil; b = b.parent {
		if b.number != b.parent.number {
			w.Forks = slices.Insert(w.Forks, 0, pgdata.Fork{From: b.parent.number, To: b.number, At: pgdata.LSN(b.fork)})
		}
	}
	return w
}

// chosenIn returns the name of the instance that a recovery makes the primary, or "".
func chosenIn(h generatedHistory) string {
	scope := Scope{Prefix: "/pg/shop/"}
	var givenUp []string
	for _, c := range h.copies {
		words := c.name + map[bool]string{true: " running", false: " stopped"}[c.running] +
			map[bool]string{true: " primary ", false: " replica "}[c.primary] + c.damage
		i := instance(words, 0, 0)
		if i.hasData() {
			i.WAL = walOf(c)
			i.checksums = checksumsOf(i.WAL, "", func(at pgdata.LSN) int { return c.rows()[at-1] })
			i.tail = i.checksums.Tail(i.WAL, pgdata.TailEnds{Last: i.WAL.End})
		}
		if c.damage == "uninspected" {
			i.WAL.End, i.EndUnknown = pgdata.LSN(c.branch.fork), errors.New("no pg_waldump")
			i.tail = pgdata.Tail{}
		}
		if c.givenUp {
			givenUp = append(givenUp, c.name)
		}
		scope.Instances = append(scope.Instances, i)
	}
	var pause view.Pause
	if h.snapshot != nil {
		w := walOf(*h.snapshot)
		for _, fork := range w.Forks {
			pause.Failovers = append(pause.Failovers, view.Failover{SystemID: w.SystemID, Fork: fork, Time: time.Unix(150, 0)})
		}
		w.Forks = nil
		pause.Leader = &view.InstanceWAL{Name: h.snapshot.name, WAL: w}
	}
	if p, refusal := decideWith(scope, pause, givenUp); refusal == nil {
		return p.Primary.Name
	}
	return ""
}

func TestTheChosenInstanceHasEveryRow(t *testing.T) {
	testenv.Slow(t)
	const histories = 10_000
	var chosen, required int
	var lost, stuck []uint64
	for seed := range uint64(histories) {
		h := generateHistory(seed)
		name := chosenIn(h)
		if h.mustChoose() {
			required++
		}
		at := slices.IndexFunc(h.copies, func(c dataCopy) bool { return c.name == name })
		if at < 0 {
			if h.mustChoose() {
				stuck = append(stuck, seed)
			}
			continue
		}
		chosen++
		kept := slices.DeleteFunc(slices.Clone(h.copies), func(c dataCopy) bool { return c.givenUp })
		if len(h.missingRows(h.copies[at], kept)) > 0 {
			lost = append(lost, seed)
		}
	}
	t.Logf("of %d histories, %d got a primary, and %d had to", histories, chosen, required)
	require.Zero(t, len(lost), "rows are lost with the seeds %v", lost[:min(len(lost), 10)])
	require.Zero(t, len(stuck), "no primary is chosen with the seeds %v", stuck[:min(len(stuck), 10)])
	require.Greater(t, required, histories/10, "the generator has to make histories that can be decided")
}
