package guard

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Dependency is a directive that names etcd's unit, with all that it makes systemd stop together with etcd.
type Dependency struct {
	host.Dependent
	Host  string
	Units []DependentUnit // the first has the directive
}

// A DependentUnit is a unit that stops together with etcd.
type DependentUnit struct {
	host.Dependent
	Role UnitRole
}

// A UnitRole says what a unit means to PostgreSQL.
type UnitRole int

// The roles of units.
const (
	RunsOther    UnitRole = iota
	RunsVIP               // vip-manager
	RunsDatabase          // Patroni or PostgreSQL
)

// DependenciesOn returns the dependencies on etcd's unit on a host.
func DependenciesOn(v view.View, name string) []Dependency {
	return DependenciesOnUnit(v.HostOrZero(name), v.UnitName(name))
}

// UnknownDependencies says why DependenciesOn may be incomplete, or returns "".
func UnknownDependencies(v view.View, name string) []advice.Note {
	problem := v.HostOrZero(name).Facts.Units[v.UnitName(name)].DependentsProblem
	if problem == "" {
		return nil
	}
	return []advice.Note{advice.NoteOn(name, "it is not known which units stop together with "+
		"etcd on %s: %s", name, problem)}
}

// DependenciesOnUnit returns the dependencies on any unit that was observed.
func DependenciesOnUnit(h view.HostView, unit string) (all []Dependency) {
	dependents := h.Facts.Units[unit].Dependents
	for _, direct := range dependents {
		if direct.On != unit {
			continue
		}
		d := Dependency{Dependent: direct, Host: h.Name, Units: []DependentUnit{{direct, RoleOf(h, direct)}}}
		for i := 0; i < len(d.Units); i++ {
			for _, next := range dependents {
				if next.On == d.Units[i].Name && next.Name != unit && !d.Reaches(next.Name) {
					d.Units = append(d.Units, DependentUnit{next, RoleOf(h, next)})
				}
			}
		}
		all = append(all, d)
	}
	return all
}

// Reaches reports whether a unit is among the Units.
func (d Dependency) Reaches(unit string) bool {
	return slices.ContainsFunc(d.Units, func(u DependentUnit) bool { return u.Name == unit })
}

// Names returns the names of some of the Units.
func (d Dependency) Names(selects func(DependentUnit) bool) (names []string) {
	for _, u := range d.Units {
		if selects(u) {
			names = append(names, u.Name)
		}
	}
	return names
}

// These match the name of a unit or of its program, and not those of exporters and backup jobs.
var (
	databaseName = regexp.MustCompile(`^(patroni|postgres(ql)?|postmaster|pg_ctl(cluster)?)(-?[\d.]+|@.*)?(\.service)?$`)
	vipName      = regexp.MustCompile(`^vip-manager\d*(@.*)?(\.service)?$`)
)

// RoleOf recognizes a unit by the clients that run in it, by its name, or by its program.
func RoleOf(h view.HostView, u host.Dependent) UnitRole {
	is := func(kind clients.Kind, name *regexp.Regexp) bool {
		runsInUnit := func(c clients.Client) bool { return c.Kind == kind && c.RunsIn(h.Facts) == u.Name }
		isNamed := name.MatchString(u.Name) || name.MatchString(path.Base(u.Program))
		return isNamed || slices.ContainsFunc(h.FoundClients, runsInUnit)
	}
	switch {
	case is(clients.Patroni, databaseName):
		return RunsDatabase
	case is(clients.VIPManager, vipName):
		return RunsVIP
	}
	return RunsOther
}

// String names the unit and its directive.
func (d Dependency) String() string {
	return fmt.Sprintf("%s on %s has %s=%s", d.Name, d.Host, d.Directive, d.On)
}

// plainDependency matches a line that names one unit, and that has no character with a meaning to sed but dots.
var plainDependency = regexp.MustCompile(`^\s*\w+\s*=\s*[\w@.-]+\s*$`)

// Fix says how to turn the dependency into Wants=. It gives a command only where that is the whole edit.
func (d Dependency) Fix() advice.Text {
	const reload = "systemctl daemon-reload"
	wants := "Wants=" + d.On
	var edit string
	switch {
	case d.Line == "":
		edit = fmt.Sprintf("replace what declares that dependency by %s in %s. It may be a link in %s.requires, "+
			"or RequiredBy= or PropagatesStopTo= in %s", wants, d.File, d.Name, d.On)
	case !strings.HasPrefix(d.File, "/etc/"): // its package or its generator would undo an edit
		below := path.Base(d.File)
		if path.Ext(below) == ".conf" {
			below = d.Name + ".d/" + below
		}
		edit = fmt.Sprintf("copy %s to /etc/systemd/system/%s. In the copy, remove %s from %s=, and add the line %s",
			d.File, below, d.On, d.Directive, wants)
	case !plainDependency.MatchString(d.Line):
		edit = fmt.Sprintf("remove %s from %s= in %s, and add the line %s", d.On, d.Directive, d.File, wants)
	default:
		sed := shell.Join("sed", "-i", "--follow-symlinks", "s/^"+d.Line+"$/"+wants+"/", d.File)
		return advice.Say("%s; %s", advice.RunOnHost(d.Host, sed), advice.RunOnHost(d.Host, reload))
	}
	return advice.Say("on "+d.Host+", "+edit).Add(". Then run %s", advice.RunOnHost(d.Host, reload))
}

// FixDependencies returns the edits for all of some dependencies.
func FixDependencies(all []Dependency) advice.Text {
	var fixes []advice.Text
	for _, d := range all {
		fixes = append(fixes, d.Fix())
	}
	const why = "change that to Wants=, also in any playbook that writes the unit. A drop-in cannot do that. " +
		"The edit restarts nothing: "
	return advice.Say(why).Join(advice.JoinTexts(fixes, "; "))
}
