package view_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// twoHistories is a cluster of three in which member 1 has the earlier history. Members 2 and 3
// were wiped, and have never seen it serve.
func twoHistories(leader uint64) view.View {
	v := view.View{Linear: true, Survey: &view.CopySurvey{}}
	for id := range uint64(3) {
		v.Members = append(v.Members, view.Member{ID: id + 1, Name: fmt.Sprint("etcd-", id+1), ClientURLs: []string{fmt.Sprint("https://", id+1)}})
	}
	for _, m := range v.Members {
		l := view.Look{Host: m.Name, ClusterID: 9, MemberID: m.ID, Leader: leader, Revision: 6, Members: v.Members}
		if m.ID != 1 {
			l.Revision = 2
			l.Members = []view.Member{{ID: 1, Name: "etcd-1"}, v.Members[1], v.Members[2]}
		}
		v.Looks = append(v.Looks, l)
	}
	return v
}

func TestFollowerFromAnEarlierHistoryIsNotTheServingCopy(t *testing.T) {
	serving, ok := view.ServingCopy(twoHistories(2))
	require.True(t, ok)
	require.NotEqual(t, "etcd-1", serving.Host)
}

func TestRivalsDoNotDependOnWhoLeads(t *testing.T) {
	for _, leader := range []uint64{1, 2} {
		v := twoHistories(leader)
		require.True(t, view.DisagreeOnWhoServed(v), "so their logs are read")
		v.Looks = v.Looks[:2] // no majority outvotes member 1
		for i, c := range view.RunningCopies(v) {
			c.Log = []datadir.Entries{{First: 7, Sums: []uint32{uint32(i + 1)}}}
			v.Survey.OnHosts = append(v.Survey.OnHosts, c)
		}
		require.Contains(t, view.RivalEvidenceOn(v, "etcd-1"), "different raft entries at index 7", "leader %d", leader)
	}
}
