package journal_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestStepIDOfTitle(t *testing.T) {
	for title, want := range map[string]plan.StepID{
		"promote to voter":                         plan.StepPromote,
		"remove member":                            plan.StepRemoveMember,
		"remove member 8e9e05c52164694d":           plan.StepRemoveMember,
		"make the CA":                              plan.StepMakeCA,
		"make /data/my etcd":                       plan.StepMakeDir,
		"install etcd":                             plan.StepInstallEtcd,
		"install etcd 3.6.5":                       plan.StepInstallRelease,
		"put etcd 3.6.5 in place":                  plan.StepInstallRelease,
		"see that pg-test goes on":                 plan.StepCheckPostgres,
		"see that the VIP is up with the new list": plan.StepCheckVIP,
		"refresh":                                  "",
		"promote to":                               "",
		"":                                         "",
	} {
		id, ok := journal.StepIDOfTitle(title)
		assert.Equal(t, want, id, title)
		assert.Equal(t, want != "", ok, title)
	}
}

func TestStepIDsOfTitlePrefix(t *testing.T) {
	for words, want := range map[string][]plan.StepID{
		"refresh":        {plan.StepRefreshClientEnv, plan.StepRefreshConfig, plan.StepRefreshPatroni, plan.StepRefreshPatronictl, plan.StepRefreshVIPManager},
		"make":           {plan.StepMakeCA, plan.StepMakeDir},
		"make /etc/etcd": {plan.StepMakeDir},
		"restart etcd":   {plan.StepRestart},
		"compact":        {plan.StepCompact, plan.StepCompactAgain},
		"mask the unit":  {plan.StepMaskUnit, plan.StepRemoveConfig},
		"ref":            nil,
		"":               nil,
	} {
		assert.Equal(t, want, journal.StepIDsOfTitlePrefix(words), words)
	}
}

func TestReadJournalUpgradesOldRecords(t *testing.T) {
	type derived struct {
		id                       plan.StepID
		kind                     plan.ActKind
		host, safeguard, cluster string
	}
	for line, want := range map[string]derived{
		`{"state":"began","detail":"cluster 1f, plan 0a"}`:                      {cluster: "1f"},
		`{"state":"warned","detail":"waived spare: none may fail"}`:             {safeguard: "spare"},
		`{"state":"refused","detail":"refused by safeguard disk on h1: full"}`:  {safeguard: "disk"},
		`{"state":"waiting","title":"settled"}`:                                 {safeguard: "settled"},
		`{"state":"waiting","title":"wait for members"}`:                        {},
		`{"step":1,"title":"soak"}`:                                             {id: plan.StepSoak},
		`{"step":1,"title":"add as learner","act":"add fd00::4 as learner"}`:    {id: plan.StepAddLearner, kind: plan.ActAddLearner, host: "fd00::4"},
		`{"step":1,"title":"remove member 2a","act":"remove member 2a on h1"}`:  {id: plan.StepRemoveMember, kind: plan.ActRemoveMember, host: "h1"},
		`{"step":1,"act":"move the leadership from h1 to h2 or h3"}`:            {kind: plan.ActTransferLeader, host: "h1"},
		`{"step":1,"act":"systemctl restart kv.service on h1"}`:                 {kind: plan.ActRestartEtcd, host: "h1"},
		`{"step":1,"act":"systemctl restart vip-manager.service on h1"}`:        {kind: plan.ActSystemctl, host: "h1"},
		`{"step":1,"act":"delete what is in /data/etcd on h1"}`:                 {kind: plan.ActDelete, host: "h1"},
		`{"step":1,"act":"delete what is in /data/etcd/.removed-replay on h1"}`: {kind: plan.ActDeleteWorkDir, host: "h1"},
		`{"step":1,"title":"a step of the user's own","act":"something else"}`:  {},
		// What a record says itself is kept, whatever its text is.
		`{"step":1,"step_id":"stop","title":"soak","act":"make the CA","act_kind":"stop-etcd","act_host":"h1"}`: {id: plan.StepStop, kind: plan.ActStopEtcd, host: "h1"},
	} {
		records, err := journal.ReadJournal(strings.NewReader(line))
		require.NoError(t, err)
		require.Len(t, records, 1)
		r := records[0]
		assert.Equal(t, want, derived{r.StepID, r.ActKind, r.ActHost, r.Safeguard, r.Cluster}, line)
	}
}
