package reconcile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

// A request is what the inventory will ask for.
type request struct {
	members   []int
	variables []string
	renumbers bool
}

// singleChanges are those that apply makes alone. Two of one kind exclude each other.
var singleChanges = []struct {
	name, kind string
	arrange    func(s *site, r *request)
}{
	{"a host joins", "members", func(_ *site, r *request) { r.members = members(1, 2, 3, 4) }},
	{"a host is replaced", "members", func(_ *site, r *request) { r.members = members(2, 3, 4) }},
	{"a machine has a new address", "addresses", func(_ *site, r *request) { r.renumbers = true }},
	{"a setting", "setting", asks(slower)},
	{"the client port", "port", asks("etcd_port: 12379")},
	{"the data directory", "directory", asks("etcd_data: /srv/etcd")},
	{"the minor version", "version", asks(newMinor)},
	{"authentication", "authentication", func(s *site, r *request) {
		s.groups += "  vars:\n    pg_etcd_password: hush\n"
		asks(rootLogin)(s, r)
	}},
	{"a client lists a stranger", "endpoints", func(s *site, _ *request) { s.listsStranger(fake.PgHosts[1]) }},
}

func asks(variables ...string) func(*site, *request) {
	return func(_ *site, r *request) { r.variables = append(r.variables, variables...) }
}

func TestChangesThatWorkAloneWorkTogether(t *testing.T) {
	testenv.Slow(t)
	for i, first := range singleChanges {
		for _, second := range singleChanges[i:] {
			if first.kind == second.kind && first.name != second.name {
				continue
			}
			onSite(t, first.name+", and "+second.name, func(s *site) {
				s.withPostgres()
				r := request{members: members(1, 2, 3)}
				first.arrange(s, &r)
				if second.name != first.name {
					second.arrange(s, &r)
				}
				s.wants(r.members, r.variables...)
				if r.renumbers {
					s.Renumber(c, "10.10.20.13")
				}
				s.newRunner()
				s.mustApply(s.review())
			})
		}
	}
}

func TestAnInstallersListIsNoDifference(t *testing.T) {
	onSite(t, "the first member was started alone", func(s *site) {
		list := s.SettingsOn(a)["initial-cluster"]
		own, _, _ := strings.Cut(list, ",")
		s.ReplaceInConf(a, list, own)
		r := s.dryRun()
		require.NoError(s.T, r.err)
		require.Empty(s.T, r.differences)
	})
}

func TestASettingOfOneMemberIsDrift(t *testing.T) {
	drifts := func(s *site) (texts []string) {
		op, p := s.prepare()
		_, err := op.Runner.Preflight(s.T.Context(), p)
		require.NoError(s.T, err)
		require.NoError(s.T, op.Site.Close())
		for _, d := range p.Drifts() {
			texts = append(texts, d.Text)
		}
		return texts
	}
	onSite(t, "until the inventory decides it", func(s *site) {
		require.Empty(s.T, drifts(s))
		s.AddSettings("max-request-bytes: 3000000", b)
		require.Len(s.T, drifts(s), 1)
		require.Contains(s.T, drifts(s)[0], "3000000 on "+b)
		s.wants(members(1, 2, 3), "etcd_extra_config: {max-request-bytes: 3000000}")
		require.Empty(s.T, drifts(s))
	})
}
