package fake

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/status/report"
)

var runRow = regexp.MustCompile(`(?m)^ +run    (.*)$`)

// RequireSameCommands fails unless the text of a report offers exactly the commands of its JSON. A
// plain status does not count: the text asks for that in its last line.
func RequireSameCommands(t testing.TB, r report.Report) {
	t.Helper()
	inJSON, inText := map[string]bool{}, map[string]bool{}
	for _, d := range r.Diagnoses {
		for _, choice := range append(slices.Clip(d.Choices), report.Choice{Commands: d.Remedy}) {
			for _, line := range choice.Commands {
				inJSON[line] = true
			}
		}
	}
	for _, row := range runRow.FindAllStringSubmatch(r.Text(), -1) {
		inText[row[1]] = true
	}
	delete(inJSON, "etcdrill status")
	delete(inText, "etcdrill status")
	require.Equal(t, inJSON, inText, r.Text())
}
