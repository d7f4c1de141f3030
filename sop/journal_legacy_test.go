package sop

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestStepIDOfTitle(t *testing.T) {
	for title, want := range map[string]StepID{
		"promote to voter":                         StepPromote,
		"remove member":                            StepRemoveMember,
		"remove member 8e9e05c52164694d":           StepRemoveMember,
		"make the CA":                              StepMakeCA,
		"make /data/my etcd":                       StepMakeDir,
		"install etcd":                             StepInstallEtcd,
		"install etcd 3.6.5":                       StepInstallRelease,
		"put etcd 3.6.5 in place":                  StepInstallRelease,
		"see that pg-test goes on":                 StepCheckPostgres,
		"see that the VIP is up with the new list": StepCheckVIP,
		"refresh":                                  "",
		"promote to":                               "",
		"":                                         "",
	} {
		id, ok := StepIDOfTitle(title)
		assert.Equal(t, want, id, title)
		assert.Equal(t, want != "", ok, title)
	}
}

func TestStepIDsOfTitlePrefix(t *testing.T) {
	for words, want := range map[string][]StepID{
		"refresh":        {StepRefreshClientEnv, StepRefreshConfig, StepRefreshPatroni, StepRefreshPatronictl, StepRefreshVIPManager},
		"make":           {StepMakeCA, StepMakeDir},
		"make /etc/etcd": {StepMakeDir},
		"restart etcd":   {StepRestart},
		"compact":        {StepCompact, StepCompactAgain},
		"mask the unit":  {StepMaskUnit, StepRemoveConfig},
		"ref":            nil,
		"":               nil,
	} {
		assert.Equal(t, want, StepIDsOfTitlePrefix(words), words)
	}
}

func TestReadJournalUpgradesOldRecords(t *testing.T) {
	type derived struct {
		id                       StepID
		kind                     ActKind
		host, safeguard, cluster string
	}
	for line, want := range map[string]derived{
		`{"state":"began","detail":"cluster 1f, plan 0a"}`:                      {cluster: "1f"},
		`{"state":"warned","detail":"waived spare: none may fail"}`:             {safeguard: "spare"},
		`{"state":"refused","detail":"refused by safeguard disk on h1: full"}`:  {safeguard: "disk"},
		`{"state":"waiting","title":"settled"}`:                                 {safeguard: "settled"},
		`{"state":"waiting","title":"wait for members"}`:                        {},
		`{"step":1,"title":"soak"}`:                                             {id: StepSoak},
		`{"step":1,"title":"add as learner","act":"add fd00::4 as learner"}`:    {id: StepAddLearner, kind: ActAddLearner, host: "fd00::4"},
		`{"step":1,"title":"remove member 2a","act":"remove member 2a on h1"}`:  {id: StepRemoveMember, kind: ActRemoveMember, host: "h1"},
		`{"step":1,"act":"move the leadership from h1 to h2 or h3"}`:            {kind: ActTransferLeader, host: "h1"},
		`{"step":1,"act":"systemctl restart kv.service on h1"}`:                 {kind: ActRestartEtcd, host: "h1"},
		`{"step":1,"act":"systemctl restart vip-manager.service on h1"}`:        {kind: ActSystemctl, host: "h1"},
		`{"step":1,"act":"delete what is in /data/etcd on h1"}`:                 {kind: ActDelete, host: "h1"},
		`{"step":1,"act":"delete what is in /data/etcd/.removed-replay on h1"}`: {kind: ActDeleteWorkDir, host: "h1"},
		`{"step":1,"title":"a step of the user's own","act":"something else"}`:  {},
		// What a record says itself is kept, whatever its text is.
		`{"step":1,"step_id":"stop","title":"soak","act":"make the CA","act_kind":"stop-etcd","act_host":"h1"}`: {id: StepStop, kind: ActStopEtcd, host: "h1"},
	} {
		records, err := ReadJournal(strings.NewReader(line))
		require.NoError(t, err)
		require.Len(t, records, 1)
		r := records[0]
		assert.Equal(t, want, derived{r.StepID, r.ActKind, r.ActHost, r.Safeguard, r.Cluster}, line)
	}
}
