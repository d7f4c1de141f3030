//go:build linux

package machine

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// addDependencies records a line of the file that is being read, such as Requires=etcd.service.
func (d *definition) addDependencies(directive, value string) {
	for _, on := range strings.Fields(value) {
		d.dependencies = append(d.dependencies,
			host.Dependent{Directive: directive, On: on, File: d.reading, Line: directive + "=" + value})
	}
}

// required returns host.Unit.Requires.
func (d *definition) required() (units []string) {
	for _, dependency := range d.dependencies {
		blocksStart := slices.Contains([]string{"Requires", "Requisite", "BindsTo"}, dependency.Directive)
		if blocksStart && isServiceOrTarget(dependency.On) {
			units = append(units, dependency.On)
		}
	}
	slices.Sort(units)
	return slices.Compact(units)
}

func isServiceOrTarget(name string) bool {
	return path.Ext(name) == ".service" || path.Ext(name) == ".target"
}

// allDependencies returns those of every unit that has a file or has been used.
func (m *Machine) allDependencies() (all []host.Dependent) {
	names := slices.Collect(maps.Keys(m.units))
	for _, dir := range unitDirs() {
		names = append(names, m.root.list(dir)...)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !isServiceOrTarget(name) {
			continue
		}
		for _, d := range m.definitionInUse(name).dependencies {
			shown := m.show(name)
			d.Name = name
			d.Runs = shown.Runs()
			d.Enabled = shown.Enabled == "enabled"
			if len(shown.Args) > 0 {
				d.Program = shown.Args[0]
			}
			all = append(all, d)
		}
	}
	return all
}

func (m *Machine) definitionInUse(name string) *definition {
	if u := m.units[name]; u != nil && u.def != nil {
		return u.def
	}
	return m.root.definition(name)
}

// dependentsOf returns host.Unit.Dependents.
func dependentsOf(name string, all []host.Dependent) (found []host.Dependent) {
	reached := []string{name}
	for i := 0; i < len(reached); i++ {
		for _, d := range all {
			if d.On != reached[i] {
				continue
			}
			found = append(found, d)
			if !slices.Contains(reached, d.Name) {
				reached = append(reached, d.Name)
			}
		}
	}
	return found
}

// passOn applies a stop or a restart to the running units that depend on one, in no particular order.
func (m *Machine) passOn(name string, apply func(*unit) *job) {
	done := []string{name}
	for _, d := range dependentsOf(name, m.allDependencies()) {
		if d.Runs && !slices.Contains(done, d.Name) {
			apply(m.unit(d.Name))
			done = append(done, d.Name)
		}
	}
}
