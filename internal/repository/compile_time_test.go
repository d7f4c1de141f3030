package repository

import (
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A package with a test file of its own name is compiled again for its tests. So is each package between it and
// the fakes, if its tests import those. Three such files in sop/view once had 100,000 lines compiled twice.
func TestTestsCompileNoOtherPackageAgain(t *testing.T) {
	testenv.Slow(t)
	const why = "its tables test decisions that are not exported"
	excused := exceptions{
		"scenarios/scenario/file":       why,
		"sop/engine":                    why,
		"sop/internal/postgres/clients": why,
		"sop/internal/postgres/pgdata":  why,
		"sop/status/diagnose":           why,
		"sop/status/remedy":             why,
	}
	relative := strings.NewReplacer(outputOf(t, "go", "list", "-m")[0]+"/", "", Root(t)+"/", "")
	const format = "{{with .ForTest}}{{.}},{{$.Dir}}{{end}}"
	reported := map[string]bool{}
	for _, pair := range outputOf(t, "go", "list", "-test", "-deps", "-f", format, "./...") {
		tested, compiled, _ := strings.Cut(relative.Replace(pair), ",")
		if compiled == tested || reported[tested] || excused.use(tested) {
			continue
		}
		reported[tested] = true
		t.Errorf("the tests of %s compile %s again: put all of its test files into the package with the suffix _test", tested, compiled)
	}
	excused.allUsed(t)
}
