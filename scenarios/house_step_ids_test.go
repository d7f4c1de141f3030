package scenarios_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
)

func TestManualNamesEveryStepID(t *testing.T) {
	_, table, found := strings.Cut(readFile(t, "docs/reference/step-ids.md"), "| Area | IDs |\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	var documented []sop.StepID
	for _, m := range regexp.MustCompile("`([a-z-]+)`").FindAllStringSubmatch(table, -1) {
		documented = append(documented, sop.StepID(m[1]))
	}
	require.ElementsMatch(t, sop.StepIDs(), documented)
}
