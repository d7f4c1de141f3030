package sop

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A cluster may have been set up by another tool, with a different unit, files and names. The
// inventory specifies what differs from Pigsty's layout. The members' names come only from the
// member list.

// layoutOf returns the file layout of a group's cluster.
func layoutOf(g inventory.Group) config.Layout {
	p := config.Pigsty()
	l := config.Layout{
		Unit: cmp.Or(g.Unit, p.Unit), Binary: cmp.Or(g.Binary, p.Binary), User: cmp.Or(g.User, p.User), Conf: cmp.Or(g.Conf, p.Conf),
		CA: cmp.Or(g.CAFile, p.CA), Cert: cmp.Or(g.CertFile, p.Cert), Key: cmp.Or(g.KeyFile, p.Key), TLS: g.Scheme != "http",
	}
	l.Form = config.Form(cmp.Or(g.ConfForm, string(config.FormOf(l.Conf))))
	return l
}

// anyHost stands for a host where the question is about the cluster as a whole.
const anyHost = ""

// installation returns how etcd is installed on a host, or would be.
func (v View) installation(name string) member.Installation {
	spec := v.onDisk(name)
	in := member.Installation{Layout: v.layout(name), Name: v.MemberName(name), DataDir: spec.DataDir, WALDir: spec.WALDir, PeerURL: v.PeerURL(name), ClientURL: v.ClientURL(name)}
	in.Next, in.Problem = v.settingsOn(name)
	return in
}

func (v View) layout(name string) config.Layout { return layoutOf(v.Wanted) }

// unit returns the name of the systemd unit that runs etcd.
func (v View) unit(name string) string { return v.layout(name).Unit }

// owned returns a file's path, owner and mode in this cluster's layout.
func (v View) owned(name string, f File) config.OwnedFile { return v.layout(name).Place(f.owned()) }

// at returns a file's path if it differs from the path in Pigsty's layout, and "" otherwise.
func (v View) at(name string, f File) string {
	if p := v.owned(name, f).Path; p != f.Path() {
		return p
	}
	return ""
}

// memberUnit returns the unit file that the members run, for a new member whose package did
// not install one. It prefers a unit written by an administrator to a packaged one.
func (v View) memberUnit() (path string, content []byte) {
	l := v.layout(anyHost)
	for _, p := range []string{l.UnitPath(), l.PackagedUnitPath()} {
		for _, m := range v.Voters() {
			h, ok := v.Host(v.HostOf(m))
			if f := h.Facts.Files[p]; ok && f.Exists && f.Problem == "" && len(f.Content) > 0 {
				return p, f.Content
			}
		}
	}
	return "", nil
}

// foreignUnit returns the step that copies the members' unit to a host, for layouts that do
// not use etcdrill's own unit.
func foreignUnit(v View, h string) Step {
	_, content := v.memberUnit()
	a := host.WriteFile{Path: v.layout(h).UnitPath(), Content: content, Owner: "root", Group: "root", Mode: 0o644}
	return Step{ID: StepWriteUnit, Title: "write the unit", Host: h, Act: On{h, a}, Until: hasUnit(h), Needs: []Safeguard{plainUnit(h)}}
}

// hasUnit holds when systemd has loaded the unit on a host.
func hasUnit(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if u := facts.Units[v.unit(name)]; u.Load != "loaded" {
			return fmt.Errorf("%s on %s is %s", v.unit(name), name, orNone(u.Load))
		}
		return nil
	}
}

// plainUnit checks that a new member can run the members' unit. The member-specific settings
// must be in a file, not in the unit.
func plainUnit(name string) Safeguard {
	return Safeguard{Name: "plain-unit", Show: "systemctl cat etcd",
		Holds: func(v View) error {
			l := v.layout(name)
			if l.Form == config.YAML {
				return nil // etcdrill writes the unit
			}
			path, content := v.memberUnit()
			if hv, ok := v.Host(name); ok && hv.Reachable() {
				for _, p := range []string{l.UnitPath(), l.PackagedUnitPath()} {
					if f := hv.Facts.Files[p]; f.Exists && f.Problem == "" && len(f.Content) > 0 {
						path, content = p, f.Content
						break
					}
				}
			}
			if path == "" {
				return &Refusal{Host: name, Found: "the host has no " + l.Unit + ", and no member's unit could be read", Needed: "the unit that runs etcd", Hint: "install the etcd package that the members have"}
			}
			u, err := config.ParseUnit(content)
			if err == nil {
				err = config.PlainUnit(u, l)
			}
			if err != nil {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s: %v", path, err), Needed: "a unit that reads " + l.Conf,
					Hint: "move the member-specific settings from the unit to " + l.Conf + ", or set etcd_conf to the right file"}
			}
			return nil
		}}
}

// keepUnit keeps a copy of a unit that is not ours before its file is removed.
func keepUnit(v View, h string) []Step {
	l := v.layout(h)
	hv, _ := v.Host(h)
	ours, err := v.content(Install{Host: h, File: UnitFile})
	if err != nil || sameUnit(hv.Facts.Files[l.UnitPath()].Content, ours) {
		return nil
	}
	return keep(StepBackUpUnit, v, h, l.UnitPath(), "back up the unit", enabled(h, "masked"))
}

// keepConf keeps a copy of a configuration before it is removed, replaced or edited.
func keepConf(v View, h string, or ...Condition) []Step {
	return keep(StepBackUpConfig, v, h, v.layout(h).Conf, "back up the configuration", or...)
}

// keepReplacedConf is keepConf before an Install. A file that an interrupted run has
// written, with nothing added to it, needs no copy.
func keepReplacedConf(v View, h string, written Condition) []Step {
	l, hv := v.layout(h), v.hostView(h)
	if m, err := config.ParseConf(l.Form, hv.Facts.Files[l.Conf].Content); err == nil && len(m.Other) == 0 && bytes.Equal(m.RenderConf(l.Form), hv.Facts.Files[l.Conf].Content) {
		return nil
	}
	return keepConf(v, h, written)
}

// keep copies a file beside itself before it is removed. An earlier copy of a
// configuration gets a name of its own first.
func keep(id StepID, v View, h, path, title string, or ...Condition) []Step {
	hv, _ := v.Host(h)
	f := hv.Facts.Files[path]
	if !f.Exists || f.Problem != "" || f.Real == "/dev/null" || len(f.Content) == 0 {
		return nil
	}
	a := host.WriteFile{Path: config.KeptPath(path), Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode}
	kept := func(v View) error {
		facts, err := v.facts(h)
		if err != nil {
			return err
		}
		if !bytes.Equal(facts.Files[a.Path].Content, a.Content) {
			return fmt.Errorf("%s on %s has no copy in %s", path, h, a.Path)
		}
		return nil
	}
	step := Step{ID: id, Title: title, Host: h, Act: On{h, a}, Until: either(append(or, fileGone(h, path), kept)...)}
	if earlier := hv.Facts.Files[a.Path]; path == v.layout(h).Conf && len(earlier.Content) > 0 && kept(v) != nil {
		return []Step{keepEarlier(step, a.Path, earlier), step}
	}
	return []Step{step}
}

// keepEarlier copies a file that a step overwrites to a name made from its content.
func keepEarlier(next Step, file string, f host.File) Step {
	h := next.Host
	a := host.WriteFile{Path: file + "." + Digest(string(f.Content)), Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode}
	there := func(v View) error {
		facts, err := v.facts(h)
		if err == nil && !slices.Contains(facts.Dirs[path.Dir(file)].Entries, path.Base(a.Path)) {
			err = fmt.Errorf("%s does not exist on %s", a.Path, h)
		}
		return err
	}
	return Step{ID: next.ID, Title: "back up the previous backup of the configuration", Host: h, Act: On{h, a}, Until: either(next.Until, there)}
}

// sameUnit compares what two units run; comments and limits are not worth
// keeping a copy for.
func sameUnit(a, b []byte) bool {
	x, errX := config.ParseUnit(a)
	y, errY := config.ParseUnit(b)
	return errX == nil && errY == nil && x.Binary == y.Binary && x.ConfPath == y.ConfPath && x.User == y.User && x.Type == y.Type &&
		strings.Join(append(x.Args, x.Environment...), "\n") == strings.Join(append(y.Args, y.Environment...), "\n")
}
