package fake

import (
	"errors"
	"io"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

const RefusedRPC = `rpc error: code = Unavailable desc = connection error: desc = "transport: Error while dialing: dial tcp 10.10.10.13:2379: connect: connection refused"`

type BrokenPipe struct{}

func (BrokenPipe) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// ClusterView returns a view of a cluster with the given numbers of voters and learners. The first
// dead voters do not respond.
func ClusterView(voters, dead, learners int) view.View {
	v := view.View{Wanted: inventory.Group{Name: "etcd", Cluster: "etcd", ClientPort: 2379, PeerPort: 2380}, Inventory: view.InventoryFile{Path: "pigsty.yml"}, Linear: true}
	for i := range voters + learners {
		id := uint64(i + 1)
		host := "10.10.10.1" + string(rune('0'+i))
		m := view.Member{ID: id, Name: "etcd", PeerURLs: []string{"https://" + host + ":2380"}, ClientURLs: []string{"https://" + host + ":2379"}, Learner: i >= voters}
		v.Members = append(v.Members, m)
		l := view.Look{Endpoint: m.ClientURLs[0], ClusterID: 0x1f, MemberID: id, Leader: uint64(dead + 1), Version: "3.7.3", Learner: m.Learner}
		if i < dead {
			l = view.Look{Endpoint: m.ClientURLs[0], Problem: "connection refused"}
		}
		v.Looks = append(v.Looks, l)
	}
	return v
}

var ErrAny = errors.New("any")

func holds(view.View) error      { return nil }
func neverHolds(view.View) error { return ErrAny }
func Add(h string) plan.Plan {
	return plan.Plan{GiveUp: advice.RemoveMember(h), Stages: []plan.Stage{{Title: "s", Steps: []plan.Step{
		{Title: "save a snapshot", Until: holds, Act: plan.SaveSnapshot{}},
		{Title: "add as learner", Until: neverHolds, Act: plan.AddLearner{Host: h}},
		{Title: "wait", Host: h, Until: neverHolds},
		{Title: "promote to voter", Until: neverHolds, Act: plan.Promote{Host: h}},
	}}}}
}
