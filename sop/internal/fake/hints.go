package fake

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// proseCall matches a target where a command begins. A target that is also an English word must
// be followed by an argument, or by the end of the clause.
var proseCall = regexp.MustCompile(`(?:^|: |; |\brun |\bthen |\bwith |\()(` +
	`(?:[a-z]+(?:Member|Cluster|Host|Config|Certs|Leader|Auth|Env)|alarm:\w+|inventory:check)\b|` +
	`(?:status|snapshot|restore|restart|migrate|upgrade|compact|defrag)(?:$|[;,.)]| -| \d| FILE| VERSION| HOST| shows))`)

// CheckHint requires that a hint has its calls as values, and that the parser accepts them.
func CheckHint(t testing.TB, hint advice.Text) {
	t.Helper()
	for _, c := range hint.Commands() {
		if c.IsCall() {
			require.NoError(t, ParseAdvisedCall(c), hint.String())
		}
	}
	prose := hint.Inline(func(advice.Command) string { return "CALL" })
	require.NotRegexp(t, proseCall, prose, "make the command a value, with advice.Say")
}

// ParseAdvisedCall returns the parser's error for a call. The number N is the user's to choose.
func ParseAdvisedCall(c advice.Command) error {
	words := c.Words()
	for i, word := range words {
		if flag, isNumber := strings.CutSuffix(word, "=N"); isNumber {
			words[i] = flag + "=1"
		}
	}
	return command.Check(words, target.All())
}
