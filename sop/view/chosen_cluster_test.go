package view_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// In these tests a host is named by one letter, and the member on it has that letter as its ID.

func letterURL(letter rune, port string) string { return "https://" + string(letter) + ":" + port }

// answerOf returns the report of a host that lists some members. A leader of 0 is none.
func answerOf(on, leader rune, listed string) view.Look {
	l := view.Look{Endpoint: letterURL(on, "2379"), Host: string(on), ClusterID: 1, MemberID: uint64(on), Leader: uint64(leader), Term: 2}
	for _, m := range listed {
		l.Members = append(l.Members, view.Member{ID: uint64(m), PeerURLs: []string{letterURL(m, "2380")}, ClientURLs: []string{letterURL(m, "2379")}})
	}
	return l
}

// forcedOn returns the report of a member after force-new-cluster.
func forcedOn(on rune) view.Look {
	l := answerOf(on, on, string(on))
	l.Term = 99
	return l
}

// observed returns a View as an observation makes it of some answers.
func observed(hosts string, admin view.AdminView, last view.View, answers ...view.Look) view.View {
	v := view.View{Wanted: inventory.Group{Scheme: "https", ClientPort: 2379, PeerPort: 2380}, Admin: admin, Looks: answers}
	for _, h := range hosts {
		v.Wanted.Hosts = append(v.Wanted.Hosts, inventory.Host{Name: string(h), Addr: string(h), ClientPort: 2379, PeerPort: 2380})
	}
	v.Looks = view.ChooseCluster(v, last)
	if voters := view.OwnVoterReports(v); len(voters) > 0 {
		v.Members = voters[0].Members
	}
	return v
}

func TestChooseCluster(t *testing.T) {
	t.Parallel()
	a, b, d := answerOf('a', 'a', "abc"), answerOf('b', 'a', "abc"), forcedOn('d')
	clone := forcedOn('a')
	clone.Endpoint, clone.Host, clone.Members[0].ClientURLs = d.Endpoint, d.Host, []string{d.Endpoint}
	otherID := forcedOn('d')
	otherID.ClusterID = 2
	moved := []view.Look{answerOf('d', 'd', "de"), answerOf('e', 'd', "de")}
	before := observed("a", view.AdminView{}, view.View{}, answerOf('a', 'd', "ade"), answerOf('d', 'd', "ade"), answerOf('e', 'd', "ade"))
	split := observed("ab", view.AdminView{}, view.View{}, answerOf('a', 'a', "abc"), b, forcedOn('c'))
	splitOfTwo := observed("a", view.AdminView{}, view.View{}, answerOf('a', 0, "ad"), d)
	then := time.Unix(100, 0)
	record := func(id uint64, added, removed string) view.AdminView {
		admin := view.AdminView{ClusterID: id, Added: map[string]time.Time{}, Removed: map[string]time.Time{}}
		for _, h := range added {
			admin.Added[string(h)] = then
		}
		for _, h := range removed {
			admin.Removed[string(h)] = then.Add(time.Hour)
		}
		return admin
	}
	addedAgain := record(1, "", "a")
	addedAgain.Added["a"] = then.Add(2 * time.Hour)

	for name, c := range map[string]struct {
		inventory      string
		admin          view.AdminView
		last           view.View
		answers        []view.Look
		own, outsiders string
	}{
		"a copy on another host":              {inventory: "abc", answers: []view.Look{d, a, b}, own: "ab", outsiders: "d"},
		"a copy while the cluster is down":    {inventory: "abc", admin: record(1, "d", ""), answers: []view.Look{d}, outsiders: "d"},
		"a copy beside a minority":            {inventory: "abc", answers: []view.Look{d, answerOf('a', 0, "abc")}, own: "a", outsiders: "d"},
		"a copy that has grown":               {inventory: "a", answers: append(moved[:2:2], answerOf('a', 'a', "a")), own: "a", outsiders: "de"},
		"a clone of a member":                 {inventory: "abc", answers: []view.Look{clone, a, b}, own: "ab", outsiders: "d"},
		"a clone of the only member":          {inventory: "a", answers: []view.Look{clone, answerOf('a', 'a', "a")}, own: "a", outsiders: "d"},
		"another ID is left to a safeguard":   {inventory: "abc", answers: []view.Look{otherID, a}, own: "a"},
		"another ID while the cluster is off": {inventory: "abc", answers: []view.Look{otherID}, outsiders: "d"},

		"a copy in the inventory":               {inventory: "abcd", answers: []view.Look{d, a, b}, own: "ab"},
		"one in the inventory, and a minority":  {inventory: "abcd", answers: []view.Look{d, answerOf('a', 0, "abc")}, own: "a"},
		"one on a host recorded as removed":     {inventory: "ad", admin: record(1, "", "d"), answers: []view.Look{d, answerOf('a', 'a', "a")}, own: "a"},
		"a host that was added again":           {inventory: "ad", admin: addedAgain, answers: []view.Look{answerOf('a', 'a', "a"), d}, own: "a"},
		"a forced member beside a quorum":       {inventory: "abc", answers: []view.Look{forcedOn('c'), a, b}, own: "ab"},
		"a forced member outside the inventory": {inventory: "ab", answers: []view.Look{forcedOn('c'), answerOf('a', 0, "abc")}, own: "a"},
		"a forced member after a lost quorum": {inventory: "abcde", own: "c",
			answers: []view.Look{answerOf('a', 0, "abcde"), answerOf('b', 0, "abcde"), forcedOn('c')}},
		"a forced member during an election": {inventory: "abc", own: "ab",
			answers: []view.Look{forcedOn('c'), answerOf('a', 0, "abc"), answerOf('b', 0, "abc")}},
		"a run does not change sides": {inventory: "abc", last: split, answers: []view.Look{forcedOn('c'), answerOf('a', 0, "abc")}, own: "a"},
		"a removed member still runs": {inventory: "ab", answers: []view.Look{answerOf('b', 0, "ab"), answerOf('a', 'a', "a")}, own: "a"},
		"the side with a leader":      {inventory: "ad", answers: []view.Look{answerOf('d', 0, "de"), answerOf('a', 'a', "a")}, own: "a"},

		"a member outside the inventory": {inventory: "a", answers: []view.Look{a, b}, own: "ab"},
		"a new member that one voter does not know yet": {inventory: "ab", own: "abd",
			answers: []view.Look{answerOf('b', 'a', "ab"), answerOf('d', 'a', "abd"), answerOf('a', 'a', "abd")}},
		"a listed learner":                   {inventory: "a", answers: []view.Look{a, answerOf('c', 'a', "")}, own: "ac"},
		"an unlisted learner":                {inventory: "a", answers: []view.Look{a, answerOf('d', 'e', "")}, own: "a", outsiders: "d"},
		"only a learner":                     {inventory: "a", answers: []view.Look{answerOf('a', 0, "")}, own: "a"},
		"it lists a host of the inventory":   {inventory: "a", answers: []view.Look{b}, own: "b"},
		"the run has moved the cluster":      {inventory: "a", last: before, answers: moved, own: "de"},
		"its last old member still runs":     {inventory: "a", last: before, answers: append(moved[:2:2], answerOf('a', 0, "ade")), own: "de"},
		"a member is forced during the run":  {inventory: "a", last: before, answers: []view.Look{d}, outsiders: "d"},
		"a separate member stays so":         {inventory: "a", last: splitOfTwo, answers: []view.Look{d}, outsiders: "d"},
		"the record has the move":            {inventory: "a", admin: record(1, "de", "a"), answers: moved, own: "de"},
		"the record has their removal":       {inventory: "a", admin: record(1, "de", "ade"), answers: moved, outsiders: "de"},
		"the recorded cluster was destroyed": {inventory: "a", admin: record(0, "de", "a"), answers: moved, outsiders: "de"},
	} {
		v := observed(c.inventory, c.admin, c.last, c.answers...)
		var own, outsiders []string
		for _, l := range v.Looks {
			if v.IsOwnAnswer(l) {
				own = append(own, l.Host)
			}
		}
		for _, l := range view.Outsiders(v) {
			outsiders = append(outsiders, l.Host)
			require.True(t, view.ReportOn(v, l.Host).Answers(), "%s: the answer remains as evidence", name)
		}
		require.ElementsMatch(t, strings.Split(c.own, ""), own, name)
		require.ElementsMatch(t, strings.Split(c.outsiders, ""), outsiders, name)
		if c.own == "" {
			require.Zero(t, v.ClusterID(), name)
		}
	}
}

func TestAForcedMemberNeitherVotesNorHidesTheLeader(t *testing.T) {
	t.Parallel()
	v := observed("abc", view.AdminView{}, view.View{}, forcedOn('c'), answerOf('a', 'a', "abc"), answerOf('b', 'a', "abc"))
	require.Len(t, v.Members, 3)
	require.Len(t, v.LivingVoters(), 2)
	leader, _ := v.Leader()
	require.EqualValues(t, 'a', leader.ID)
	require.True(t, v.Looks[0].LeadsSeparateCluster())
}

func TestAnswersWithOneMemberID(t *testing.T) {
	t.Parallel()
	on := func(name, listed string) view.Look {
		l := answerOf('a', 'a', listed)
		l.Host = name
		return l
	}
	addedAgain := on("", "ab")
	addedAgain.Members[1].ID = 'x'
	for name, c := range map[string]struct {
		first, second view.Look
		isOneProcess  bool
	}{
		"a member is added between two answers of a host": {on("a", "ab"), on("a", "abc"), true},
		"a second address has the same list":              {on("a", "ab"), on("", "ab"), true},
		"two unknown hosts have different lists":          {on("", "ab"), on("", "a"), false},
		"the lists differ only in an ID":                  {on("a", "ab"), addedAgain, false},
	} {
		require.Equal(t, c.isOneProcess, view.ListEachOther(c.first, c.second), name)
	}
}

func TestWhichAnswerContinuesTheLastObservation(t *testing.T) {
	t.Parallel()
	withLearner := answerOf('a', 'a', "abcd")
	withLearner.Members[3].Learner = true
	last := observed("abc", view.AdminView{}, view.View{}, withLearner, answerOf('b', 'a', "abcd"), forcedOn('c'))
	otherID := answerOf('b', 'a', "abc")
	otherID.ClusterID = 2
	atSameURL := answerOf('b', 'a', "abc")
	atSameURL.Endpoint = forcedOn('c').Endpoint
	for name, c := range map[string]struct {
		answer    view.Look
		wasMember bool
	}{
		"it has kept most voters":               {answerOf('b', 'a', "ab"), true},
		"it has kept only a learner":            {answerOf('b', 'b', "bd"), false},
		"it has another cluster ID":             {otherID, false},
		"it was separate":                       {answerOf('c', 'a', "abc"), false},
		"another member answers where that was": {atSameURL, true},
	} {
		require.Equal(t, c.wasMember, last.HadMember(c.answer), name)
	}
}

func TestOnlyTheLeaderOfACopyLeadsASeparateCluster(t *testing.T) {
	t.Parallel()
	v := observed("abcde", view.AdminView{}, view.View{}, answerOf('d', 'd', "de"), answerOf('e', 'd', "de"),
		answerOf('a', 'a', "abc"), answerOf('b', 'a', "abc"), answerOf('c', 'a', "abc"))
	for _, l := range v.Looks {
		require.Equal(t, l.Host == "d", l.LeadsSeparateCluster(), l.Host)
	}
}

func TestAMemberIsListedAtItsClientURL(t *testing.T) {
	t.Parallel()
	own, answer := []view.Look{answerOf('a', 'a', "ab")}, answerOf('b', 'a', "ab")
	answer.Host = "" // its peer URL has another name
	require.True(t, view.View{}.ListsHostOf(own, answer))
	answer.Endpoint = letterURL('x', "2379")
	require.False(t, view.View{}.ListsHostOf(own, answer))
}
