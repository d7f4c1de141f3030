package clients

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/host"
)

var (
	// managedKey matches the keys whose values etcdrill writes: the endpoints, the login, and the tag of a fence.
	managedKey = regexp.MustCompile(`^(etcd3?\.(hosts?|url|protocol|username|password)|tags\.nofailover|` +
		`dcs-endpoints|etcd-(user|password))$`)
	// managedVariable is managedKey for the lines of an environment file.
	managedVariable = regexp.MustCompile(`^\s*(export\s+)?VIP_(DCS_ENDPOINTS|ENDPOINT|ETCD_USER|ETCD_PASSWORD)=`)
)

// ForeignSettings returns the settings in a client's files that etcdrill never edits, for a comparison. They can
// have passwords, and must not be printed.
func (c Client) ForeignSettings(facts host.Facts) (all []string) {
	for _, name := range c.Files(facts) {
		content := facts.Files[name].Content
		var document yaml.Node
		err := yaml.Unmarshal(content, &document)
		if err == nil && len(document.Content) == 1 && document.Content[0].Kind == yaml.MappingNode {
			all = append(all, foreignValues("", document.Content[0])...)
			continue
		}
		for line := range strings.Lines(string(content)) {
			if !managedVariable.MatchString(line) {
				all = append(all, strings.TrimSpace(line))
			}
		}
	}
	return all
}

// foreignValues lists the values below a node with their paths. An alias counts by its name, because its anchor
// is listed too.
func foreignValues(path string, n *yaml.Node) (all []string) {
	switch {
	case managedKey.MatchString(path), n.Tag == "!!null":
	case n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			key := strings.TrimPrefix(path+"."+n.Content[i].Value, ".")
			all = append(all, foreignValues(key, n.Content[i+1])...)
		}
	case n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			all = append(all, foreignValues(fmt.Sprintf("%s[%d]", path, i), item)...)
		}
	default:
		all = append(all, path+"="+n.Value)
	}
	return all
}
