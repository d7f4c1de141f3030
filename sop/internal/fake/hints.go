package fake

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
)

// proseCall matches a target where a command begins. A target that is also an English word must
// be followed by an argument, or by the end of the clause.
var proseCall = regexp.MustCompile(`(?:^|: |; |\brun |\bthen |\bwith |\()(` +
	`(?:[a-z]+(?:Member|Cluster|Host|Config|Certs|Leader|Auth|Env)|alarm:\w+|inventory:check)\b|` +
	`(?:status|snapshot|restore|restart|migrate|upgrade|compact|defrag)(?:$|[;,.)]| -| \d| FILE| VERSION| HOST| shows))`)

// CheckHint requires that a hint has its commands from advice.Hint, and that the parser accepts them.
func CheckHint(t testing.TB, hint string) {
	t.Helper()
	prose := advice.ExpandCalls(hint, func(line string) string {
		words := strings.Fields(strings.ReplaceAll(line, "=N", "=1"))
		require.NoError(t, command.Check(words, command.Targets()), hint)
		return "CALL"
	})
	require.NotRegexp(t, proseCall, prose, "make the command a value, with advice.Hint")
}
