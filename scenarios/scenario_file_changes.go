package scenarios

import (
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/internal/changes"
)

// intendedChanges reads expect.changes.
func (f *scenarioFile) intendedChanges(n *yaml.Node) {
	intended := &f.extras().intendedChanges
	keys := yamlKeys{string(changes.Keys): func(n *yaml.Node) {
		for _, item := range f.list(n) {
			intended.Keys = append(intended.Keys, f.text(item))
		}
	}}
	for _, kind := range []changes.Kind{changes.Authentication, changes.Alarms, changes.Endpoints, changes.Units} {
		keys[string(kind)] = func(n *yaml.Node) {
			if f.boolean(n) {
				intended.Kinds = append(intended.Kinds, kind)
			}
		}
	}
	f.mapping(n, keys)
}
