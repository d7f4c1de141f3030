package pghistory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func acceptsAllButB(waiver string) bool { return waiver != "postgres-leader:b" }

func TestAnswerRefusal(t *testing.T) {
	const given = "restore f -waive=unreachable:a -reason=disaster"
	for refusal, wanted := range map[string]string{
		"add -waive=postgres-leader:a; -waive=postgres-leader skips this": "restore f -waive=unreachable:a,postgres-leader:a -reason=disaster",
		"run it with -confirm=0a1b":                                       given + " -confirm=0a1b",
		"add -waive=postgres-leader:b":                                    given,
		"add -waive=unreachable:a.":                                       given,
	} {
		next := answerRefusal(strings.Fields(given), "Error: "+refusal, acceptsAllButB)
		require.Equal(t, wanted, strings.Join(next, " "), refusal)
	}
}

func TestAdviceIn(t *testing.T) {
	const report = `{"diagnoses": [
		{"severity": "info", "remedy": ["etcdrill defrag"]},
		{"severity": "error", "remedy": ["INVENTORY=/lab/site.yml /bin/etcdrill status -sudo"], "choices": [
			{"commands": ["etcdrill restore FILE -waive=postgres-leader:b -reason=lost"]},
			{"commands": ["etcdrill restore FILE -reason='it is lost'  # again", "etcdrill addMember NEW_HOST"]}
		]},
		{"severity": "error", "manual": "Bring it back, or add -waive=postgres-leader:a.", "remedy": ["etcdrill createCluster"]},
		{"severity": "warning", "remedy": ["ssh -i /cache/etcdrill/key a sudo systemctl start patroni"]}
	]}`
	advice, err := adviceIn(report, acceptsAllButB)
	require.NoError(t, err)
	require.Equal(t, []remedy{
		{{"restore", snapshotFile, "-reason=it is lost"}},
		{{"createCluster", "-waive=postgres-leader:a", "-reason=disaster"}},
		{{"lab:exec", "ssh -i /cache/etcdrill/key a sudo systemctl start patroni"}},
	}, advice)
}
