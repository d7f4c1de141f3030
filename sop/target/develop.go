package target

func developTargets() []Target {
	return []Target{{
		Name: "test", Summary: "runs the quick tests",
		Examples: []string{"go tool mage test"},
	}, {
		Name: "lint", Summary: "runs gofmt, go vet, staticcheck, actionlint and shellcheck",
		Examples: []string{"go tool mage lint"},
	}, {
		Name:     "check",
		Summary:  "runs .ci/run: the checks that must pass before a merge",
		Examples: []string{"go tool mage check"},
	}}
}
