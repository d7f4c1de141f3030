package ssh

import (
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProtocolHasTheWordsOfTheScript(t *testing.T) {
	// The ways in which look.sh prints a result, each with its kind and its word.
	ways := map[string]string{
		`(?:result |begin |content |printf '|\{results\})([a-z]+) (?:0|%s|"\$\w+") "?([a-z]+)`: "$1 $2",

		`exists ([a-z]+) "`:                          "$1 problem",
		`real_path ([a-z]+) "`:                       "$1 real",
		`set -- "\$1" ([a-z]+) .*\n\s*printf '(\w+)`: "$2 $1",
	}
	printed := map[string]bool{}
	for pattern, words := range ways {
		call := regexp.MustCompile(pattern)
		for _, text := range call.FindAllString(lookScript, -1) {
			printed[call.ReplaceAllString(text, words)] = true
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(printed)), slices.Collect(maps.Keys(protocol)))
}
