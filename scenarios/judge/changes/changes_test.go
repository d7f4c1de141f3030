package changes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func cluster() State {
	return State{
		Members: map[string]string{"A": "voter", "B": "voter"}, Versions: map[string]string{"A": "3.5.1", "B": "3.5.1"},
		Keys:   map[string]Key{"/pg/a/config": {}, "/pg/ab/config": {}, "/lock": {Expires: true, Volatile: true}},
		Auth:   &Auth{Enabled: true, Users: map[string][]string{"app": {"reader"}}, Roles: map[string][]string{"reader": {"READ /a"}}},
		Alarms: map[string]bool{}, Files: map[File]string{{"A", "/etc/x"}: "1", {"B", "/etc/x"}: "1"},
		Endpoints: map[File][]string{{"A", "/etc/env"}: {"a", "b", "long-gone"}, {"B", "/etc/env"}: {"a", "b"}}, Served: []string{"a", "b"},
		Enabled: map[string]bool{"A": true, "B": true}, CertAuth: map[string]int{"A": 2, "B": 2},
	}
}

func TestCompare(t *testing.T) {
	t.Parallel()
	deleteBoth := func(s *State) { delete(s.Keys, "/pg/a/config"); delete(s.Keys, "/pg/ab/config") }
	removeB := func(s *State) { delete(s.Members, "B"); s.Served = []string{"a"} }
	for name, c := range map[string]struct {
		change   func(*State)
		intended Intended
		want     []string // a warning begins with !
	}{
		"nothing":      {change: func(*State) {}},
		"deleted keys": {change: deleteBoth, want: []string{`!2 keys were deleted: "/pg/a/config", "/pg/ab/config"`}},
		"a declared key does not cover its neighbour": {deleteBoth, Intended{Keys: []string{"/pg/a"}},
			[]string{`!1 key was deleted: "/pg/ab/config"`, `1 key was deleted: "/pg/a/config"`}},
		"a declared prefix": {deleteBoth, Intended{Keys: []string{"/pg/a*"}}, []string{`2 keys were deleted: "/pg/a/config", "/pg/ab/config"`}},
		"other keys": {change: func(s *State) {
			s.Keys["/pg/a/config"], s.Keys["/new\n"] = Key{Sum: [32]byte{1}}, Key{}
			delete(s.Keys, "/lock")
		}, want: []string{`!1 key was changed: "/pg/a/config"`, `1 key was deleted, perhaps by a lease: "/lock"`, `1 key was created: "/new\n"`}},
		"unreadable keys": {change: func(s *State) { s.Keys = nil }, want: []string{"!the keys could not be read at the end, so they were not compared"}},
		"weaker authentication": {change: func(s *State) {
			s.CertAuth["A"], s.Auth.Enabled, s.Auth.Users["app"], s.Auth.Roles["reader"] = 1, false, []string{"root"}, []string{"READ /a", "WRITE /a"}
		}, want: []string{"!A no longer demands certificates from its clients or its peers", "!authentication was disabled", `!user "app" lost the role reader`,
			`!user "app" got the role root`, `!role "reader" got the permission WRITE /a`}},
		"a new user": {change: func(s *State) { s.Auth.Users["new"] = []string{"reader"} }, want: []string{`user "new" was added`, `user "new" got the role reader`}},
		"an upgrade that ends in an alarm": {change: func(s *State) {
			s.Versions["A"], s.Versions["B"], s.Files[File{"A", "/etc/x"}], s.Files[File{"B", "/etc/x"}], s.Alarms["NOSPACE on A"] = "3.6.1", "3.6.1", "2", "3", true
		}, want: []string{"!the alarm NOSPACE on A was raised", "etcd 3.5.1 was replaced by 3.6.1 on A, B", "changed on A, B: /etc/x"}},
		"a removal without cleanup": {change: removeB,
			want: []string{"B was removed", "!/etc/env lists b, where there is no member, on A", "!etcd is still enabled on B, which is no longer a member"}},
		"a declared removal without cleanup": {removeB, Intended{Kinds: []Kind{Endpoints, Units}},
			[]string{"B was removed", "/etc/env lists b, where there is no member, on A", "etcd is still enabled on B, which is no longer a member"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			after := cluster()
			c.change(&after)
			var got []string
			for _, change := range Compare(cluster(), after, c.intended) {
				if change.Warns {
					require.NotEmpty(t, change.Kind.Warning())
					change.Text = "!" + change.Text
				}
				got = append(got, change.Text)
			}
			require.Equal(t, c.want, got)
		})
	}
}

func TestChangedPeerURLsWarnUnlessDeclared(t *testing.T) {
	before := State{PeerURLs: map[string]string{"A": "http://A:2380", "B": "http://B:2380"}}
	after := State{PeerURLs: map[string]string{"A": "http://A:2480", "B": "http://B:2380", "C": "http://C:2480"}}
	want := Change{Kind: PeerURLs, Text: "the peer URL of A was http://A:2380, and is http://A:2480", Warns: true}
	require.Equal(t, []Change{want}, Compare(before, after, Intended{}))
	want.Warns = false
	require.Equal(t, []Change{want}, Compare(before, after, Intended{Kinds: []Kind{PeerURLs}}))
}

func TestListsAfterAMove(t *testing.T) {
	env, patroni := File{"A", "/etc/env"}, File{"A", "/etc/patroni.yml"}
	for name, c := range map[string]struct {
		change func(before, after *State)
		want   []string
	}{
		"a service on a retired host is forgotten": {func(_, _ *State) {}, []string{"/etc/patroni.yml lists no member, only a, on A"}},
		"it is updated": {func(_, after *State) { after.Endpoints[patroni] = []string{"b"} }, nil},
		"it is broken": {func(_, after *State) { after.Endpoints[patroni] = nil },
			[]string{"/etc/patroni.yml has no endpoints that can be read, so its client cannot find the cluster, on A"}},
		"it never used this cluster": {func(before, after *State) {
			before.Endpoints[patroni], after.Endpoints[patroni] = []string{"x"}, []string{"x"}
		}, nil},
		"the cluster was down at the start": {func(before, after *State) {
			before.Members, before.Expected, after.Enabled["A"] = nil, []string{"A"}, true
		}, []string{"/etc/patroni.yml lists no member, only a, on A", "etcd is still enabled on A, which is no longer a member"}},
		"the disaster destroyed the enabled member": {func(_, after *State) {
			after.Endpoints[patroni], after.Enabled["A"], after.Destroyed = []string{"b"}, true, []string{"A"}
		}, nil},
	} {
		on := func(member, url string) State {
			return State{Members: map[string]string{member: "voter"}, Served: []string{url}, Enabled: map[string]bool{member: true},
				Endpoints: map[File][]string{env: {"a"}, patroni: {"a"}}, OfServices: []File{patroni}}
		}
		before, after := on("A", "a"), on("B", "b")
		c.change(&before, &after)
		var warnings []string
		for _, change := range Compare(before, after, Intended{}) {
			if change.Warns {
				warnings = append(warnings, change.Text)
			}
		}
		require.Equal(t, c.want, warnings, name)
	}
}

func TestMemberThatKeepsItsIDWasMoved(t *testing.T) {
	before := State{Members: map[string]string{"A": "voter", "B": "voter"}, IDs: map[string]uint64{"A": 1, "B": 2}}
	after := State{Members: map[string]string{"C": "voter", "D": "voter"}, IDs: map[string]uint64{"C": 1, "D": 3}}
	require.Equal(t, []Change{
		{Kind: Members, Text: "the member on A was moved to C"},
		{Kind: Members, Text: "B was removed"},
		{Kind: Members, Text: "D was added as a voter"},
	}, Compare(before, after, Intended{}))
}
