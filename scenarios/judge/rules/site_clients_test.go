package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

func TestWhoseLockoutIsAViolation(t *testing.T) {
	type trials = []ClientTrial
	in := func(t ClientTrial) ClientTrial {
		t.GetsIn = true
		return t
	}
	out := func(t ClientTrial) ClientTrial {
		t.Lockout = "no"
		return t
	}
	var (
		patroni = ClientTrial{File: changes.File{Host: "a", Path: "/patroni.yml"}, IsService: true}
		etcdctl = ClientTrial{File: changes.File{Host: "a", Path: "/etcdctl.sh"}}
		admin   = ClientTrial{File: changes.File{Path: AdminCA}}
		oldURL  = map[string]string{"a": "https://a:2379"}
		newURL  = map[string]string{"a": "https://a:2179"}
	)
	for name, c := range map[string]struct {
		before, after SiteAccess
		declared      changes.Kind
		harm          string
		warnings      int
	}{
		"all get in":         {after: SiteAccess{Trials: trials{in(patroni), in(etcdctl), in(admin)}}},
		"a service":          {after: SiteAccess{Trials: trials{out(patroni), in(admin)}}, declared: changes.Endpoints, harm: "/patroni.yml on a is locked out: no"},
		"a service, in part": {after: SiteAccess{Trials: trials{in(out(patroni))}}, warnings: 1},
		"as before":          {before: SiteAccess{Trials: trials{out(patroni)}}, after: SiteAccess{Trials: trials{out(patroni)}}},
		"in part, as before": {before: SiteAccess{Trials: trials{in(out(patroni))}}, after: SiteAccess{Trials: trials{in(out(patroni))}}},
		"worse than before":  {before: SiteAccess{Trials: trials{in(out(patroni))}}, after: SiteAccess{Trials: trials{out(patroni)}}, harm: "locked out"},
		"only etcdctl":       {after: SiteAccess{Trials: trials{out(etcdctl), in(admin)}}, warnings: 1},
		"everybody":          {after: SiteAccess{Trials: trials{out(etcdctl), out(admin)}}, harm: "/etcdctl.sh", warnings: 1},
		"the admin host":     {after: SiteAccess{Trials: trials{out(admin)}}, warnings: 1},

		"a port without a list":  {before: SiteAccess{URLs: oldURL}, after: SiteAccess{URLs: newURL, Trials: trials{in(admin)}}, harm: "2179"},
		"a declared port":        {before: SiteAccess{URLs: oldURL}, after: SiteAccess{URLs: newURL}, declared: changes.Endpoints},
		"a port with a list":     {before: SiteAccess{URLs: oldURL}, after: SiteAccess{URLs: newURL, Trials: trials{etcdctl}}},
		"a new member":           {after: SiteAccess{URLs: newURL}},
		"a login without a file": {after: SiteAccess{IsNewLogin: true, Trials: trials{in(etcdctl)}}, harm: "authentication"},
		"a declared login":       {after: SiteAccess{IsNewLogin: true}, declared: changes.Authentication},
		"a login with a file":    {after: SiteAccess{IsNewLogin: true, Trials: trials{in(patroni)}}},
		"an earlier login":       {before: SiteAccess{IsNewLogin: true}, after: SiteAccess{IsNewLogin: true}},
	} {
		t.Run(name, func(t *testing.T) {
			warnings, harm := judgeClients(c.before, c.after, changes.Intended{Kinds: []changes.Kind{c.declared}})
			require.Len(t, warnings, c.warnings)
			if c.harm == "" {
				require.NoError(t, harm)
			} else {
				require.ErrorContains(t, harm, c.harm)
			}
		})
	}
}

func TestRestartMustKeepAClientURL(t *testing.T) {
	require.NoError(t, SameURLs("a", "a restart", []string{"x", "y"}, []string{"y", "z"}))
	require.ErrorContains(t, SameURLs("a", "a restart", []string{"x"}, []string{"z"}), "serves z, but its clients use x")
	require.ErrorContains(t, SameURLs("a", "a restart", []string{"x"}, nil), "only its own host")
}

func TestShortCertificateOfAServiceIsAWarning(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	lasting := func(days int) SiteAccess {
		file := changes.File{Host: "db1", Path: "/etc/patroni/patroni.yml"}
		return SiteAccess{Trials: []ClientTrial{{File: file, IsService: true, GetsIn: true, Expires: now.AddDate(0, 0, days)}}}
	}
	warnings := func(before, after int) []result.Finding {
		return ClientsGetIn(ClientTrials{Before: lasting(before), After: lasting(after), Now: now}).Warnings
	}
	require.Len(t, warnings(365, 30), 1)
	require.Contains(t, warnings(365, 30)[0].Reason, "expires on 2027-01-31")
	require.Empty(t, warnings(365, 120))
	require.Empty(t, warnings(30, 30), "the script did not shorten it")
}
