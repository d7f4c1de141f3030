package suite

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestEveryCheckIsListed(t *testing.T) {
	t.Parallel()
	builtIn, err := All("", 0)
	require.NoError(t, err)
	script := scenario.Scenario{Procedure: "script true", Inspections: []judge.Inspection{judge.MemberCount(judge.AllMembers, 1), judge.MemberCount(judge.OnlyVoters, 1)}}
	script.MaxWriteGap = time.Second
	list, number := judge.CheckList(), regexp.MustCompile(`[0-9.]+$`)
	for _, sc := range append(builtIn, script) {
		for _, name := range scenario.CheckNames(sc) {
			if prefix := number.ReplaceAllString(name, ""); prefix != name {
				require.Contains(t, list, "| `"+prefix)
			} else {
				require.Contains(t, list, "| `"+name+"` |")
			}
		}
	}
}
