package advice

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCallIsPrintedWithItsWaiversLast(t *testing.T) {
	base := Run(TargetSnapshot, "a b.db").WithWaivers("first", "survivors:h1").With(FlagSurvivors)
	more := base.WithWaivers("second", "data-quorum").WithValue(FlagFrom, "h2")
	require.Equal(t, "etcdrill snapshot 'a b.db' -survivors -waive=survivors:h1 -reason=first", FormatCall(Caller{}, base))
	require.Equal(t, "etcdrill snapshot 'a b.db' -survivors -from=h2 -waive=survivors:h1,data-quorum -reason=second -tunnel", FormatCall(Caller{Tunnel: true}, more))
}

func TestParsedCallKeepsItsWords(t *testing.T) {
	for _, line := range []string{
		"destroyCluster",
		"upgrade 3.6.16 -downgrade",
		"rotateCerts -ca=abandon",
		"removeMember h1 -inventory= -waive=spare,clocks -reason=why",
		"ownTarget -n 3 --long=x h1",
	} {
		require.Equal(t, line, ParseStored(line).Stored())
	}
}
