package ssh

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/unitsyntax"
)

// A shownUnit is the block of systemctl show for one unit. For a unit that depends on another, look.sh
// adds the lines of its files that declare dependencies, as "FILE:LINE".
type shownUnit string

// list returns the items of a property. systemctl quotes a name that has a backslash.
func (s shownUnit) list(property string) []string {
	for line := range strings.Lines(string(s)) {
		if value, found := strings.CutPrefix(line, property+"="); found {
			return strings.Fields(strings.NewReplacer(`"`, "", `\\`, `\`).Replace(value))
		}
	}
	return nil
}

// declaration finds the line on which a directive names one of some units.
func (s shownUnit) declaration(directive string, names []string) (file, line string, found bool) {
	isNamed := func(unit string) bool { return slices.Contains(names, unit) }
	for text := range strings.Lines(string(s)) {
		file, line, _ = strings.Cut(strings.TrimSuffix(text, "\n"), ":")
		key, value, _ := strings.Cut(line, "=")
		if strings.TrimSpace(key) == directive && slices.ContainsFunc(strings.Fields(value), isNamed) {
			return file, line, true
		}
	}
	return "", "", false
}

// required returns host.Unit.Requires.
func (s shownUnit) required() (units []string) {
	for _, name := range slices.Concat(s.list("Requires"), s.list("Requisite"), s.list("BindsTo")) {
		isImplicit := name == "sysinit.target" || name == "basic.target"
		isServiceOrTarget := path.Ext(name) == ".service" || path.Ext(name) == ".target"
		if isServiceOrTarget && !isImplicit {
			units = append(units, name)
		}
	}
	slices.Sort(units)
	return slices.Compact(units)
}

// dependentsOf returns host.Unit.Dependents. others has the blocks of those units. After an error, it returns
// those that it has found.
func dependentsOf(name string, own shownUnit, others []string) (all []host.Dependent, err error) {
	shown := map[string]shownUnit{}
	for _, block := range others {
		for _, id := range shownUnit(block).list("Id") {
			shown[id] = shownUnit(block)
		}
	}
	shown[name] = own
	isLoaded := slices.Contains(own.list("LoadState"), "loaded")
	if isLoaded && !strings.Contains(string(own), "\nRequiredBy=") {
		err = errors.New("systemctl show has no property RequiredBy")
	}
	reached := []string{name}
	for i := 0; i < len(reached); i++ {
		direct, problem := directDependents(reached[i], shown)
		err = cmp.Or(err, problem)
		for _, d := range direct {
			if !slices.Contains(reached, d.Name) {
				reached = append(reached, d.Name)
			}
		}
		all = append(all, direct...)
	}
	return all, err
}

func directDependents(on string, shown map[string]shownUnit) (all []host.Dependent, err error) {
	aliases := append(shown[on].list("Names"), on)
	for _, directive := range unitsyntax.StopDirectives() {
		for _, name := range slices.Sorted(slices.Values(shown[on].list(directive.Reverse))) {
			block, isShown := shown[name]
			u, _, invalid := unitOf(string(block))
			if !isShown || invalid != nil {
				err = fmt.Errorf("systemctl show does not describe %s, which depends on %s", name, on)
				u.Active = "active" // so that it is protected
			}
			d := host.Dependent{
				Name:      name,
				Directive: directive.Name,
				On:        on,
				File:      u.Path,
				Runs:      u.Runs(),
				Enabled:   strings.HasPrefix(u.Enabled, "enabled"),
			}
			if len(u.Args) > 0 {
				d.Program = u.Args[0]
			}
			if file, line, found := block.declaration(directive.Name, aliases); found {
				d.File, d.Line = file, line
			}
			all = append(all, d)
		}
	}
	return all, err
}
