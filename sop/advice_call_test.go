package sop

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCallIsPrintedWithItsWaiversLast(t *testing.T) {
	base := runTarget(targetSnapshot, "a b.db").waiving("first", "survivors:h1").with(flagSurvivors)
	more := base.waiving("second", "data-quorum").withValue(flagFrom, "h2")
	require.Equal(t, "etcdrill snapshot 'a b.db' -survivors -waive=survivors:h1 -reason=first", Caller{}.command(View{}, base))
	require.Equal(t, "etcdrill snapshot 'a b.db' -survivors -from=h2 -waive=survivors:h1,data-quorum -reason=second -tunnel", Caller{Tunnel: true}.command(View{}, more))
}

func TestParsedCallKeepsItsWords(t *testing.T) {
	for _, line := range []string{
		"destroyCluster",
		"upgrade 3.6.16 -downgrade",
		"rotateCerts -ca=abandon",
		"removeMember h1 -inventory= -waive=spare,clocks -reason=why",
		"ownTarget -n 3 --long=x h1",
	} {
		words := strings.Fields(line)
		require.Equal(t, words, parseCall(words).words())
	}
}
