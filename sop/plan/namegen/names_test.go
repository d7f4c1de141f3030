package namegen

import (
	"flag"
	"fmt"
	"go/format"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

var rewrite = flag.Bool("rewrite", false, "write the generated files")

const notice = `Code generated from %s by "go generate ./cmd/..."; DO NOT EDIT.`

func TestSafeguardNames(t *testing.T) {
	var constants string
	for _, d := range safeguard.All() {
		constants += fmt.Sprintf("%s = %q\n", identifier(t, d.Name), d.Name)
	}
	requireConstants(t, "safeguard", "../safeguard/names.go", "table.go", constants)
}

func TestStepIDs(t *testing.T) {
	var constants string
	page := "<!-- " + fmt.Sprintf(notice, "sop/plan/step_id.go") + " -->\n# Step IDs\n\n" +
		"A step's ID stays the same when its title is reworded. `-plan -verbose` prints it in brackets. " +
		"Use it in scripts and in [faults](../lab/faults.md).\n"
	for _, area := range plan.StepAreas {
		page += "\n## " + area.Name + "\n\n| ID | what the step does |\n|---|---|\n"
		for _, kind := range area.Kinds {
			constants += fmt.Sprintf("Step%s StepID = %q\n", identifier(t, string(kind.ID)), kind.ID)
			page += fmt.Sprintf("| `%s` | %s |\n", kind.ID, kind.Summary)
		}
	}
	requireConstants(t, "plan", "../step_id_names.go", "step_id.go", constants)
	requireFile(t, "../../../docs/reference/step-ids.md", page)
	require.False(t, plan.StepID("promot").Known())
}

// identifier turns "trust-ca" into "TrustCA". A name that is declared twice gives code that does not compile.
func identifier(t *testing.T, name string) (joined string) {
	require.Regexp(t, `^(etcd_)?[a-z]+(-[a-z]+)*$`, name)
	for _, word := range regexp.MustCompile(`[a-z]+`).FindAllString(name, -1) {
		if slices.Contains([]string{"api", "ca", "id", "tls", "url", "vip", "wal"}, word) {
			word = strings.ToUpper(word)
		}
		joined += strings.ToUpper(word[:1]) + word[1:]
	}
	return joined
}

func requireConstants(t *testing.T, pkg, file, table, constants string) {
	const layout = "// " + notice + "\n\npackage %s\n\n// The names that %[1]s declares.\nconst (\n%[3]s)\n"
	source, err := format.Source(fmt.Appendf(nil, layout, table, pkg, constants))
	require.NoError(t, err)
	requireFile(t, file, string(source))
}

func requireFile(t *testing.T, path, want string) {
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run go generate ./cmd/...")
}
