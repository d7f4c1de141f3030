package logins_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/view"
)

const ours, earlier = 7, 5

// stored returns a member's database, whose only user is named after it.
func stored(name string, revision uint64, isOn bool, edits ...func(*view.StoredAuth)) view.StoredAuth {
	c := view.StoredAuth{Kind: copies.Directory, Host: name, Cluster: ours}
	c.AuthCopy = datadir.AuthCopy{Members: []uint64{1, 2, 3}, KeyRevision: 100}
	c.Auth = datadir.Auth{On: isOn, Revision: revision, Users: datadir.Users{name: {}}}
	for _, edit := range edits {
		edit(&c)
	}
	return c
}

func TestWhichCopyCounts(t *testing.T) {
	const on, off = true, false
	ofEarlierCluster := func(c *view.StoredAuth) { c.Cluster = earlier }
	setAside := func(c *view.StoredAuth) {
		c.Kind, c.Path = copies.SetAside, "/data/"+host.AsidePrefix+"20260101T000000Z/member/snap/db"
	}
	snapshot := func(c *view.StoredAuth) { c.Kind = copies.Snapshot }
	reborn := func(c *view.StoredAuth) { c.Users = nil }
	behind := func(c *view.StoredAuth) { c.KeyRevision = 10 }
	tooLarge := func(c *view.StoredAuth) { c.AuthCopy, c.Problem, c.MayBeIntact = datadir.AuthCopy{}, "no space", true }
	type all = []view.StoredAuth
	for name, c := range map[string]struct {
		copies    all
		wasSeenOn bool
		isOn      bool
		usersOf   string
		isRefused bool
	}{
		"one member has missed the disabling": {copies: all{stored("a", 4, on), stored("b", 5, off)}, usersOf: "b"},
		"one member has missed the enabling":  {copies: all{stored("a", 4, off), stored("a", 4, on)}, isOn: true, usersOf: "a"},
		"disabled since the last run":         {copies: all{stored("a", 5, off)}, wasSeenOn: true, usersOf: "a"},
		"the only member left is behind":      {copies: all{stored("a", 4, off, behind)}, wasSeenOn: true, isOn: true, usersOf: "a"},
		"a snapshot is newer than a member":   {copies: all{stored("a", 4, off), stored("s", 6, on, snapshot)}, isOn: true, usersOf: "s"},
		"reborn empty":                        {copies: all{stored("a", 1, off, reborn), stored("s", 4, on, snapshot)}, isOn: true, usersOf: "s"},
		"reborn empty, without a snapshot":    {copies: all{stored("a", 1, off, reborn)}, wasSeenOn: true, isOn: true},
		"data of an earlier cluster":          {copies: all{stored("a", 4, off), stored("b", 9, on, ofEarlierCluster)}, usersOf: "a"},
		"only data of another cluster":        {copies: all{stored("b", 9, on, ofEarlierCluster)}, isOn: true},
		"set aside from an earlier cluster":   {copies: all{stored("b", 9, on, ofEarlierCluster, setAside)}},
		"set aside long ago":                  {copies: all{stored("a", 4, off, setAside)}, wasSeenOn: true, isOn: true, usersOf: "a"},
		"a database that was not read":        {copies: all{stored("a", 4, on, tooLarge)}, isRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			v := view.View{Survey: &view.CopySurvey{Auth: c.copies, HasReadAuth: true}}
			v.Admin.ClusterID = ours
			v.Admin.LastSeenCopy = copies.Copy{Cluster: ours, Revision: 90}
			v.Admin.LastSeenAuth = c.wasSeenOn
			if c.isOn {
				v.Admin.User, v.Admin.Password = view.RootName, "secret"
				require.True(t, logins.WasEnabled(view.View{Survey: v.Survey, Admin: view.AdminView{
					ClusterID: ours, LastSeenCopy: v.Admin.LastSeenCopy, LastSeenAuth: c.wasSeenOn,
				}}), "also without root's password")
			}
			d := logins.Decide(v, logins.Request{Token: "new", ReplacesCluster: true})
			require.Equal(t, c.isRefused, d.Refusal != nil, d.Refusal)
			require.Equal(t, c.isOn, d.IsOn())
			delete(d.Stored.Users, view.RootName)
			require.Equal(t, c.usersOf, strings.Join(slices.Collect(maps.Keys(d.Stored.Users)), ""))
		})
	}
}

func TestWhichPasswordsCanWork(t *testing.T) {
	for password, problem := range map[string]string{
		"with: spaces, 'quotes' and ä ": "",
		strings.Repeat("x", 72):         "",
		strings.Repeat("ä", 37):         "72 bytes",
		"secret\n":                      "line break",
		"secret\r":                      "line break",
		"a\x00b":                        "control character",
		"caf\xe9":                       "UTF-8",
	} {
		if r := logins.CheckPassword("the variable", password); problem == "" {
			require.Nil(t, r, "%q", password)
		} else {
			require.Contains(t, r.Found, problem)
			require.NotContains(t, r.Found, password)
		}
	}
}
