package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// voterHosts are the hosts of a fake cluster. The first has the leader.
var voterHosts = []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"}

// voter is a fake member of that cluster.
type voter struct{ member }

func (voter) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	list := &clientv3.MemberListResponse{}
	for i, name := range voterHosts {
		list.Members = append(list.Members, &pb.Member{ID: uint64(i + 1), PeerURLs: []string{"https://" + name + ":2380"}})
	}
	return list, nil
}

func TestUnseatPrefersAFollowerThatKnowsTheLeader(t *testing.T) {
	followers := voterHosts[1:]
	rows := map[string]struct{ stopped, withoutLeader, chosen []string }{
		"both answer":         {chosen: followers},
		"one is stopped":      {stopped: followers[:1], chosen: followers[1:]},
		"one knows no leader": {withoutLeader: followers[1:], chosen: followers[:1]},
		"both are stopped":    {stopped: followers, chosen: followers},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			g := &Ground{Random: rand.New(rand.NewPCG(1, 1))}
			g.Cast = Troupe{
				Members: func() []string { return voterHosts },
				URL:     func(host string) (string, error) { return host, nil },
				Dial: func(_ context.Context, host string) (workload.Etcd, error) {
					switch {
					case slices.Contains(row.stopped, host):
						return nil, errors.New("connection refused")
					case slices.Contains(row.withoutLeader, host):
						return voter{}, nil
					}
					return voter{member{leader: 1}}, nil
				},
			}
			var chosen []string
			for range 20 {
				harm, err := Unseat().Plan(t.Context(), g)
				require.NoError(t, err)
				chosen = append(chosen, harm.Hosts...)
			}
			slices.Sort(chosen)
			require.Equal(t, row.chosen, slices.Compact(chosen))
		})
	}
}
