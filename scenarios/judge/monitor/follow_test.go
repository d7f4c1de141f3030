package monitor

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A fakeLab feeds probes to a recorder. Each host is one letter, and the first cluster is on ABC.
type fakeLab struct {
	*Recorder
	now time.Time
}

func newFakeLab() *fakeLab {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	l := &fakeLab{newRecorder(&rig.Rig{}, strings.Split("ABCDEF", ""), strings.Split("ABC", ""), began), began.Add(time.Minute)}
	l.serve(1, "ABC", "ABC")
	return l
}

// serve lets some hosts answer for a cluster, whose first voter is the leader.
func (l *fakeLab) serve(cluster uint64, hosts, voters string) {
	var members []*pb.Member
	for _, h := range voters {
		members = append(members, &pb.Member{ID: uint64(h), Name: string(h), PeerURLs: []string{"https://" + string(h) + ":2380"}})
	}
	for _, h := range hosts {
		report := memberReport{from: string(h), term: 1, leader: members[0].ID, members: members}
		l.note(probe{memberReport: report, sent: l.now, answered: true, cluster: cluster, leads: uint64(h) == report.leader}, l.now)
	}
}

func (l *fakeLab) fail(hosts string, refused bool) {
	for _, h := range hosts {
		l.note(probe{memberReport: memberReport{from: string(h)}, sent: l.now, refused: refused}, l.now)
	}
}

func TestWhichClusterIsFollowed(t *testing.T) {
	for name, c := range map[string]struct {
		events   func(l *fakeLab)
		voters   string
		restored bool
	}{
		"a rolling move": {func(l *fakeLab) {
			l.serve(1, "ABCDEF", "ABCDEF")
			l.fail("ABC", true)
			l.serve(1, "DEF", "DEF")
		}, "DEF", false},
		"a second cluster beside the first": {func(l *fakeLab) {
			l.fail("A", true)
			l.serve(2, "DEF", "DEF")
		}, "ABC", false},
		"a voter that founds a cluster beside the first": {func(l *fakeLab) { l.serve(2, "A", "A") }, "ABC", false},
		"a restore on new hosts": {func(l *fakeLab) {
			l.fail("AB", true)
			l.serve(2, "DEF", "DEF")
		}, "DEF", true},
		"force-new-cluster on a new host": {func(l *fakeLab) {
			l.fail("ABC", true)
			l.serve(1, "D", "D")
		}, "D", true},
		"a short silence": {func(l *fakeLab) {
			l.fail("ABC", false)
			l.serve(2, "DEF", "DEF")
		}, "ABC", false},
		"a long silence": {func(l *fakeLab) {
			l.now = l.now.Add(2 * longSilence)
			l.fail("ABC", false)
			l.serve(2, "DEF", "DEF")
		}, "DEF", true},
		"lost hosts return while the survivor restarts": {func(l *fakeLab) {
			l.fail("BC", false)
			l.serve(2, "A", "A")
			l.fail("A", true)
			l.serve(1, "BC", "BCA")
		}, "A", true},
	} {
		l := newFakeLab()
		c.events(l)
		require.Equal(t, c.voters, strings.Join(l.Position().Voters, ""), name)
		require.Equal(t, c.restored, l.Restored, name)
	}
}

func TestMemberMovesWithItsPeerURL(t *testing.T) {
	var h clusterHistory
	lists := func(from, host string) []string {
		h.add(memberReport{from: from, members: []*pb.Member{{ID: 1, PeerURLs: []string{"https://" + host + ":2380"}}}})
		return h.Hosts(false)
	}
	lists("B", "A")
	lists("C", "A")
	require.Equal(t, []string{"D"}, lists("B", "D"))
	require.Equal(t, []string{"D"}, lists("C", "A"), "a report that is out of date")
}
