package sop

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// A new or restored member gets the files of its installation's template: its own former
// files, or a sibling's.

// systemDirs exist on every host, and are too large to list.
var systemDirs = []string{".", "/", "/etc", "/opt", "/srv", "/data", "/root", "/etc/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system"}

// fileDirs returns the directories of an installation's files, parents first.
func fileDirs(in *member.Installation) []string {
	all := append(in.Dirs(), in.OwnDir())
	for _, f := range in.Template.Files {
		all = append(all, path.Dir(f.Path))
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(d string) bool { return d == "" || slices.Contains(systemDirs, d) })
}

// workingDir returns the working directory of the template's unit, if it is a further one.
func workingDir(in *member.Installation) string {
	u, _ := config.ParseUnit(in.Template.Unit.Content) // without a unit there is none
	if dir := path.Clean(u.DataDir); path.IsAbs(dir) && !strings.ContainsAny(dir, "%*?") && !strings.HasPrefix(in.DataDir+"/", strings.TrimSuffix(dir, "/")+"/") {
		return dir
	}
	return ""
}

// makeDirs returns the steps that create a member's directories.
func makeDirs(v View, h string) []Step {
	in := v.installation(h)
	var steps []Step
	for _, d := range fileDirs(in) {
		dir := config.OwnedFile{Path: d, Owner: "root", Group: "root", Mode: 0o755}
		if like := v.hostView(in.Template.From).Facts.Dirs[d]; like.Exists && like.Owner != "" {
			dir.Owner, dir.Group, dir.Mode = localOwner(in, h, like.Owner), localOwner(in, h, like.Group), like.Mode
		} else if d == in.OwnDir() {
			dir = in.Place(config.ConfDirectory())
		}
		step := guarded(makeDir(h, dir), etcdUser(h))
		if d != in.OwnDir() { // others may use it too
			step.Until = dirThere(h, d)
		}
		steps = append(steps, step)
	}
	for _, d := range in.DataDirs() {
		steps = append(steps, guarded(makeDir(h, dataDirectory(v, h, d)), etcdUser(h)))
	}
	if d := workingDir(in); d != "" {
		step := makeDir(h, config.OwnedFile{Path: d, Owner: in.User, Group: in.User, Mode: 0o755})
		step.Until, step.Sees = matched(h, d, d), &Glimpse{Globs: []string{d}}
		steps = append(steps, step)
	}
	return steps
}

// dataDirectory returns the owner and mode of a data directory. The user that runs an existing
// member may have no group of its own name.
func dataDirectory(v View, h, dir string) config.OwnedFile {
	in := v.installation(h)
	o := in.Place(config.DataDirectory(dir))
	if d := v.hostView(h).Facts.Dirs[in.DataDir]; in.Own() && d.Owner == in.User && d.Group != "" {
		o.Group = d.Group
	}
	return o
}

// matched holds when a file is among the matches of a pattern.
func matched(name, pattern, file string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err == nil && !slices.Contains(facts.Globs[pattern], file) {
			err = fmt.Errorf("%s does not exist on %s", file, name)
		}
		return err
	}
}

// unitContent returns the unit that a host should have.
func unitContent(in *member.Installation) []byte {
	if in.Template.Unit.Exists {
		return in.Template.Unit.Content
	}
	return member.DefaultUnit(in.Layout, in.DataDir)
}

// configuredInUnit reports whether the unit file itself has the member's settings.
func configuredInUnit(l config.Layout) bool {
	return l.Form == config.Flags && path.Base(l.Conf) == l.Unit
}

// hasUnit holds when a host needs no unit to be written: it has the template's, perhaps from
// a package. Without a template, an environment file is taken to be for the host's own unit.
func hasUnit(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		in := v.installation(name)
		u, f := facts.Units[in.Unit], facts.Files[in.UnitPath()]
		if !f.Exists {
			f = facts.Files[u.Path]
		}
		if in.Template.Unit.Exists && bytes.Equal(f.Content, unitContent(in)) || !in.Template.Unit.Exists && in.Form == config.Env && f.Exists && u.Load == "loaded" {
			return nil
		}
		return inPlace(Install{Host: name, File: UnitFile, At: v.at(name, UnitFile)})(v)
	}
}

// writeUnit returns the steps that give a host its unit, with the drop-ins and environment
// files other than the configuration.
func writeUnit(v View, h string) []Step {
	in := v.installation(h)
	// A package's unit becomes visible only after unmasking, and may be the right one.
	unmask := unmaskUnit(v, h)
	unmask.Together = v.hostView(h).Facts.Units[in.Unit].Load != "masked"
	steps := []Step{unmask}
	if !configuredInUnit(in.Layout) {
		write := Step{ID: StepWriteUnit, Title: "write the unit", Host: h, Act: Install{Host: h, File: UnitFile, At: v.at(h, UnitFile)}, Until: hasUnit(h)}
		steps = append(steps, together(append(keepUnit(v, h, write.Until), write)...)...)
	}
	for _, f := range in.Template.Files {
		if f.Path == in.Conf {
			continue
		}
		a := host.WriteFile{Path: f.Path, Content: f.Content, Owner: localOwner(in, h, f.Owner), Group: localOwner(in, h, f.Group), Mode: f.Mode, Secret: true}
		write := Step{ID: StepCopyNamedFile, Title: "write " + f.Path + " as on " + in.Template.From, Host: h, Act: On{h, a}, Until: hasContent(h, f.Path, f.Content)}
		steps = append(steps, together(append(keep(StepBackUpUnit, v, h, f.Path, "back up "+f.Path, write.Until), write)...)...)
	}
	return steps
}

// withPlannedUnit reads a host's settings with the files that writeUnit gives it.
func withPlannedUnit(v View, name string) *member.Reader {
	in, r := v.installation(name), settingsReader(v, name)
	if hasUnit(name)(v) != nil && !configuredInUnit(in.Layout) {
		r.Assuming(in.UnitPath(), unitContent(in))
	}
	for _, f := range in.Template.Files {
		r.Assuming(f.Path, f.Content)
	}
	return r
}

// renderConf returns the configuration of a member. Environment files and units can hold more
// than etcd's settings, so they are edited from the template. A setting that another file has
// is left out; plain-unit and same-settings check the result.
func renderConf(v View, name string, m config.Member) ([]byte, error) {
	in := *v.installation(name)
	if in.Form == config.YAML {
		return m.Render(), nil
	}
	content := config.Member{}.RenderConf(config.Env)
	if f, ok := in.Template.File(in.Conf); ok {
		content = f.Content
	} else if in.Form == config.Flags {
		content = unitContent(&in)
	}
	in.Next, _ = withPlannedUnit(v, name).Assuming(in.Conf, content).Resolve() // settings-readable reports the error
	have, want := in.Next.Values, renderedSettings(m)
	changes := settings.Values{}
	for _, key := range slices.Concat(have.Names(), want.Names()) {
		if k := settings.Lookup(key); k.Class != settings.Unknown && !k.Equal(have[key], want[key]) && in.Editable(content, key) {
			changes[key] = want[key]
		}
	}
	return in.Edit(content, changes)
}

// renderedSettings returns the settings that a member's configuration sets.
func renderedSettings(m config.Member) settings.Values {
	return settings.FromVariables(config.Variables(m.RenderConf(config.Env)))
}

// plannedSettings is the effective configuration of a host once it has its unit and the
// configuration of a member.
func plannedSettings(v View, name string, m config.Member) (settings.Config, error) {
	content, err := renderConf(v, name, m)
	if err != nil {
		return settings.Config{}, err
	}
	return withPlannedUnit(v, name).Assuming(v.layout(name).Conf, content).Resolve()
}

// plainUnit checks that a host would start as the member that an Install describes, and not
// with the identity of the member that its files come from.
func plainUnit(v View, a Install) []Safeguard {
	name := a.Host
	if v.layout(name).Form == config.YAML { // etcd ignores all but that file
		return nil
	}
	m := v.memberConf(a)
	got, err := plannedSettings(v, name, m)
	want, conf := renderedSettings(m), v.layout(name).Conf
	for _, key := range want.Names() {
		k := settings.Lookup(key)
		matters := k.Class == settings.PerMember || key == "initial-cluster" || key == "initial-cluster-state" || key == "initial-cluster-token" && a.State == config.StateNew
		if err == nil && matters && !k.Equal(got.Values[key], want[key]) {
			err = fmt.Errorf("%s would be %s instead of %s, because of %s", k, cmp.Or(got.Values[key], "unset"), want[key], cmp.Or(got.Sources[key], "the unit"))
		}
	}
	if err != nil && !isHidden(err) {
		err = &Refusal{Host: name, Found: err.Error(), Needed: "a unit that takes a member's own settings from " + conf,
			Hint: "move that setting to " + conf + " on the members, or correct etcd_conf in the inventory"}
	}
	s := Safeguard{Name: "plain-unit", Show: "systemctl cat etcd", Holds: func(View) error { return err }}
	return []Safeguard{s}
}

// editPeers sets the member list and the state "existing" in a configuration.
func editPeers(in *member.Installation, content []byte, peers []config.Peer) ([]byte, error) {
	state := config.StateExisting
	now, err := in.Configured()
	switch {
	case in.Next.Values["discovery-srv"]+in.Next.Values["discovery"]+in.Next.Values["discovery-endpoints"] != "":
		return content, nil // etcd exits if it has initial-cluster too
	case in.Form == config.YAML:
		return config.EditMember(content, config.MemberEdit{Initial: &peers, State: &state})
	case in.Problem != nil:
		return nil, in.Problem
	case err != nil:
		return content, nil // a package's file
	}
	changes := settings.Values{}
	if sortPeers(now.Initial); !slices.Equal(now.Initial, peers) {
		changes = renderedSettings(config.Member{Initial: peers})
	}
	if now.State != state {
		changes["initial-cluster-state"] = state
	}
	maps.DeleteFunc(changes, func(key, _ string) bool { return !in.Editable(content, key) }) // a member with data ignores both
	return in.Edit(content, changes)
}

// reloadEdited returns the step that makes systemd read a configuration that is in a unit.
func reloadEdited(v View, h string) []Step {
	if hv, inspected := v.Host(h); v.layout(h).Form != config.Flags || !inspected || !hv.Reachable() {
		return nil
	}
	return []Step{daemonReload(h)}
}

var absolutePath = regexp.MustCompile(`[=\s"'](/[\w./-]+)`)

// uncreatedFiles warns of the per-host files that a new member's template names for other
// programs than etcd.
func uncreatedFiles(v View, h string) (warnings []string) {
	in := v.installation(h)
	for _, f := range in.Template.Files {
		original, _ := v.installation(in.Template.From).Template.File(f.Path)
		for _, assignment := range config.Variables(f.Content) {
			m := absolutePath.FindStringSubmatch(assignment)
			if m != nil && original.Exists && !strings.HasPrefix(assignment, "ETCD_") && !bytes.Contains(original.Content, []byte(m[1])) &&
				!slices.Contains([]string{in.Cert, in.Key, in.DataDir}, m[1]) {
				warnings = append(warnings, fmt.Sprintf("%s on %s will name %s, which etcdrill does not create", f.Path, h, m[1]))
			}
		}
	}
	return warnings
}
