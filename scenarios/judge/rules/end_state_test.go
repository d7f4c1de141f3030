package rules

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestRestartFailureNamesTheMembersOwnDiagnosis(t *testing.T) {
	t.Parallel()
	found := []report.Diagnosis{
		{ID: "settings-drift", Host: "A", Message: "the settings differ"},
		{ID: "tls-file-missing", Host: "B", Message: "B has no key"},
		{ID: "tls-file-missing", Host: "A", Message: "A has no key", Evidence: advice.NewNotes("open server-new.key: no such file")},
	}
	require.Equal(t, "A has no key [tls-file-missing]\nopen server-new.key: no such file", CauseOn("A", found))
	require.Equal(t, "B has no key [tls-file-missing]", CauseOn("C", found), "another member's fault can keep it out")

	cutOff := report.Diagnosis{ID: "member-partitioned", Host: "B", Message: "no such host", Cause: "The cause is not known.", CauseUnknown: true}
	require.Empty(t, CauseOn("A", []report.Diagnosis{cutOff}))
	cutOff.Evidence = advice.NewNotes("a line of its log")
	require.Empty(t, CauseOn("A", []report.Diagnosis{cutOff}))
	require.Equal(t, "no such host [member-partitioned]\na line of its log", CauseOn("B", []report.Diagnosis{cutOff}))
	cutOff = report.Diagnosis{ID: "member-partitioned", Host: "B", Message: "no leader", Cause: "A host name cannot be resolved."}
	require.Equal(t, "no leader [member-partitioned]\nA host name cannot be resolved.", CauseOn("A", []report.Diagnosis{cutOff}))

	noFsync := report.Diagnosis{ID: "dangerous-setting", Host: "A", Severity: advice.SeverityWarning}
	require.Empty(t, CauseOn("A", []report.Diagnosis{noFsync}), "etcd starts with that setting")
}

func TestForceNewClusterIsNamedBeforeTheRestart(t *testing.T) {
	t.Parallel()
	found := []report.Diagnosis{
		{ID: "dangerous-setting", Host: "A", Severity: advice.SeverityWarning, Message: "unsafe-no-fsync is set"},
		{ID: "dangerous-setting", Host: "B", Severity: advice.SeverityCritical, Message: "force-new-cluster is set"},
	}
	require.NoError(t, DangerOn("A", found))
	require.EqualError(t, DangerOn("B", found), "force-new-cluster is set [dangerous-setting]")
}

func TestVoterMustAdvertiseAUsableClientURL(t *testing.T) {
	t.Parallel()
	labHostIn := func(u string) string { return map[string]string{"a": "a", "b": "b"}[capture.HostIn(u)] }
	failures := map[string]error{"https://a:1": errors.New("refused")}
	for urls, says := range map[string]string{
		"https://a:2379": "",
		"https://127.0.0.1:2379 https://etcd.example:2379 https://a:2379": "",
		"https://127.0.0.1:2379":    "leads each client to its own host",
		"https://localhost:2379":    "leads each client to its own host",
		"https://0.0.0.0:2379":      "leads each client to its own host",
		"https://b:2379":            "is on another host",
		"https://a:1":               "no client URL that other hosts can use: refused",
		"https://etcd.example:2379": "undecided: the member on a advertises https://etcd.example:2379",
	} {
		var tried []AdvertisedURL
		for _, u := range strings.Fields(urls) {
			tried = append(tried, AdvertisedURL{URL: u, LabHost: labHostIn(u), Err: failures[u]})
		}
		requireOutcome(t, UsableClientURL("a", tried), says)
	}
}

// requireOutcome checks an error's text, and that it is undecided only if the text says so.
func requireOutcome(t *testing.T, err error, says string) {
	t.Helper()
	if says == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, says)
	require.Equal(t, strings.HasPrefix(says, "undecided"), errors.Is(err, check.ErrUnknown), err)
}

func TestOnlyErrCompactedShowsACompaction(t *testing.T) {
	requireOutcome(t, Compacted("A", rpctypes.ErrCompacted), "")
	requireOutcome(t, Compacted("A", nil), "still has revision 1")
	requireOutcome(t, Compacted("A", rpctypes.ErrPermissionDenied), "undecided")
}

func TestElectionNeedsBothTerms(t *testing.T) {
	requireOutcome(t, Election(2, 3), "")
	requireOutcome(t, Election(2, 2), "the raft term is still 2")
	requireOutcome(t, Election(3, 2), "the raft term is still 2") // only a member that is behind answers
	requireOutcome(t, Election(2, 0), "undecided")
	requireOutcome(t, Election(0, 3), "undecided")
}

func TestNewDiagnosesAreWarnings(t *testing.T) {
	on := func(id, host string) report.Diagnosis {
		return report.Diagnosis{ID: id, Host: host, Message: "a finding on " + host}
	}
	after := func(found ...report.Diagnosis) Margins { return Margins{After: found} }
	expiring := on("tls-expiring", "A")
	declared := after(on("endpoints-outdated", "A"), expiring)
	declared.Covered = []changes.Kind{changes.Endpoints}
	for name, c := range map[string]struct {
		margins Margins
		want    []string
	}{
		"a short certificate, seen on two days": {after(expiring, expiring), []string{"tls-expiring"}},
		"it was as short before":                {Margins{Before: []report.Diagnosis{expiring}, After: []report.Diagnosis{expiring}}, nil},
		"another host's was short before": {
			Margins{Before: []report.Diagnosis{on("tls-expiring", "B")}, After: []report.Diagnosis{expiring}}, []string{"tls-expiring"}},
		"two kinds":                 {after(expiring, on("quota-nearly-full", "")), []string{"quota-nearly-full", "tls-expiring"}},
		"the lab's own disk":        {after(on("disk-nearly-full", "A")), nil},
		"the inventory is outdated": {after(on("member-not-in-inventory", "D")), nil},
		"a declared change":         {declared, []string{"tls-expiring"}},
		"a host that is lost":       {Margins{After: []report.Diagnosis{on("host-unreachable", "C")}, LostHosts: []string{"C"}}, nil},
	} {
		var names []string
		for _, w := range MarginsKept(c.margins).Warnings {
			names = append(names, w.Checker)
		}
		require.Equal(t, c.want, names, name)
	}
}

func TestServiceThatWaitsForABootIsAJob(t *testing.T) {
	link := func(state string) map[string]map[string]string {
		return map[string]map[string]string{"db1": {"defrag.service": state}}
	}
	none := map[string]map[string]string{"db1": {}}
	require.ErrorContains(t, NoNewJob(none, link("waits")), "defrag.service on db1")
	require.NoError(t, NoNewJob(none, link(NoJob)))
	require.NoError(t, NoNewJob(link(NoJob), link("waits")), "it has only been stopped")
}
