package diagnose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func TestFounderIsTheLastPrimaryOfItsDatabase(t *testing.T) {
	type copies = []view.ScopeInstance
	replica := func(host, id string, timeline int) view.ScopeInstance {
		return view.ScopeInstance{Host: host, SystemID: id, Timeline: timeline}
	}
	primary := func(host, id string, timeline int) view.ScopeInstance {
		i := replica(host, id, timeline)
		i.WasPrimary = true
		return i
	}
	const unread = 0
	for name, c := range map[string]struct {
		instances      copies
		sure, doubtful []string
	}{
		"a replica comes first":         {copies{replica("A", "5", 1), primary("B", "5", 2)}, []string{"B"}, nil},
		"two were primaries":            {copies{primary("A", "5", 1), primary("B", "5", 2)}, nil, []string{"A", "B"}},
		"none was a primary":            {copies{replica("A", "5", 1), replica("B", "5", 1)}, nil, []string{"A", "B"}},
		"a replica has a newer history": {copies{primary("A", "5", 1), replica("B", "5", 2)}, nil, []string{"A", "B"}},
		"pg_control was not read":       {copies{primary("A", "5", 1), replica("B", "5", unread)}, nil, []string{"A", "B"}},
		"only a replica is left":        {copies{replica("A", "5", 1)}, []string{"A"}, nil},
		"two databases":                 {copies{primary("A", "5", 1), primary("B", "6", 1)}, []string{"A", "B"}, nil},
		"no database":                   {copies{replica("A", "", unread), replica("B", "", unread)}, []string{"A"}, nil},
	} {
		hosts := map[bool][]string{}
		for _, f := range foundersAmong(c.instances) {
			hosts[f.mayLackRows] = append(hosts[f.mayLackRows], f.Host)
		}
		require.Equal(t, c.sure, hosts[false], name)
		require.Equal(t, c.doubtful, hosts[true], name)
	}
}
