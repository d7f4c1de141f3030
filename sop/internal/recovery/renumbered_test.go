package recovery

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhetherAnOldUpstreamIsAFurtherInstance(t *testing.T) {
	const prefix, old = "/pg/a/", "10.9.9.7"
	primary, replica := instance("a stopped primary", 1, 9), instance("b running replica", 1, 5)
	replica.Data.Upstream = old
	renumbered := viewtest.New().MovedFrom("10.9.9.1", hostA).View()
	row := func(name string, v view.View, snapshot view.Saved, want bool, pairs ...string) {
		keys := map[string]string{"initialize": primary.WAL.SystemID}
		for pair := range slices.Chunk(pairs, 2) {
			keys[pair[0]] = pair[1]
		}
		s := siteOf(v, map[string][]Instance{prefix: {primary, replica}})
		scope := s.scope(prefix, keys, s.addressesByName(prefix, keys, snapshot), nil)
		require.Equal(t, want, slices.Contains(hostsOf(scope), old), name)
	}
	const atOld, position = `{"api_url":"http://` + old + `:8008/patroni"}`, `{"optime":1}`
	backup, lastKeys := view.Saved{}, view.Saved{Survivor: true}
	row("a key has it for the primary", renumbered, backup, false, "members/a", atOld)
	row("no member's address has changed", viewtest.New().View(), backup, true, "members/a", atOld)
	row("it is another instance's", renumbered, backup, true, "members/c", atOld)
	row("the namesake has another database", renumbered, backup, true, "members/a", atOld, "initialize", "1234567890")
	row("the keys have expired", renumbered, lastKeys, false, "status", position)
	row("they are from a backup", renumbered, backup, true, "status", position)
	row("another member had newer ones", renumbered, view.Saved{Survivor: true, Behind: true}, true, "status", position)
	row("they show a later promotion", renumbered, lastKeys, true, "status", position, "history", `[[1,1,""]]`)
}
