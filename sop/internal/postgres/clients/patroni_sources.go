package clients

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// patroniSources are all that the settings of a Patroni depend on.
type patroniSources struct {
	path    string
	hasFile bool         // also if it cannot be read
	files   []sourceFile // those that can be read
	env     []string
}

type sourceFile struct {
	name    string
	content []byte
}

func (c Client) patroniSources(facts host.Facts) patroniSources {
	from := patroniSources{path: c.Path, env: c.startEnv(facts)}
	for _, name := range c.Files(facts) {
		file := facts.Files[name]
		from.hasFile = from.hasFile || file.Exists || file.Problem != ""
		if file.Exists && file.Problem == "" {
			from.files = append(from.files, sourceFile{name, file.Content})
		}
	}
	return from
}

// patroniSettings merges the sources of the settings. It skips files that cannot be read.
func (c Client) patroniSettings(facts host.Facts) (s patroniSettings, invalid error) {
	return c.patroniSources(facts).merge()
}

// instanceOf is called for each instance by most conditions of each poll.
var instanceOf = memo.ByKey(patroniSources.key, func(from patroniSources) (PatroniInstance, error) {
	settings, invalid := from.merge()
	i, invalidStore := settings.instance()
	i.HasFenceTag = slices.ContainsFunc(from.files, func(f sourceFile) bool { return hasFenceComment(f.content) })
	return i, cmp.Or(invalid, invalidStore)
})

func (from patroniSources) key() string {
	key := strconv.AppendBool(nil, from.hasFile)
	add := func(kind byte, text []byte) {
		key = strconv.AppendInt(key, int64(len(text)), 10)
		key = append(append(key, kind), text...)
	}
	add('p', []byte(from.path))
	for _, file := range from.files {
		add('n', []byte(file.name))
		add('c', file.content)
	}
	for _, variable := range from.env {
		add('e', []byte(variable))
	}
	return string(key)
}

// merge applies the files in their order, and then the variables.
func (from patroniSources) merge() (s patroniSettings, invalid error) {
	s = patroniSettings{}
	defer s.keepDeclared()
	for _, file := range from.files {
		if err := s.mergeFile(file.content); err != nil {
			invalid = cmp.Or(invalid, fmt.Errorf("%s: %w", file.name, err))
		}
	}
	whole := lastValue(from.env, wholeConfiguration)
	if whole != "" && !from.hasFile { // the other variables do not apply to it
		if err := s.mergeFile([]byte(whole)); err != nil {
			return s, fmt.Errorf("%s: %w", wholeConfiguration, err)
		}
		return s, nil
	}
	s.mergeVariables(from.env)
	if !from.hasFile && s["scope"] == "" {
		return s, fmt.Errorf("%s does not exist", from.path)
	}
	return s, invalid
}
