package file

import (
	"io"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/invisible"
)

// The limits of a scenario file. Both count an alias as the value that it repeats.
const (
	maxScenarioBytes = 1 << 20
	maxScenarioItems = 5000 // values, and the parts of a value between commas
)

var namesCommand = regexp.MustCompile(`(?m)^\{?\s?["']?(name|description|run|script|faults|expect)["']? *:`)

// looksLikeScenario recognizes a scenario in a file that is too large to parse, or whose keys invisible
// characters hide from the parser.
func looksLikeScenario(content []byte) bool {
	return namesCommand.Match(invisible.Anywhere.ReplaceAll(content, nil))
}

// readUpToLimit reads a file, but only enough of a large one to show that it exceeds the limit.
func readUpToLimit(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxScenarioBytes+1))
}

// withinLimits reports an error at the node at which a document exceeds a limit.
func (r *yamlReader) withinLimits(root *yaml.Node) bool {
	bytes, items := 0, 0
	var fits func(n *yaml.Node) bool
	fits = func(n *yaml.Node) bool {
		bytes, items = bytes+len(n.Value), items+1+strings.Count(n.Value, ",")
		if bytes > maxScenarioBytes || items > maxScenarioItems {
			r.fail(n, "the scenario is too large: the limits are %d values and %d MiB, with aliases expanded; split it, or move long commands into scripts", maxScenarioItems, maxScenarioBytes>>20)
			return false
		}
		if n.Alias != nil {
			return fits(n.Alias)
		}
		for _, child := range n.Content {
			if !fits(child) {
				return false
			}
		}
		return true
	}
	return fits(root)
}
