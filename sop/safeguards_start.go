package sop

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// guardStarts adds the safeguards on settings to every step that starts or restarts etcd.
// The Runner applies it to each plan, so that no procedure can leave them out. They are
// also checked before the first change, on the files as the plan will leave them.
func (p Plan) guardStarts(v View) Plan {
	var writes []Step // the open steps so far that write a configuration or a unit
	var stopped, started []string
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			t := traitsOf(s.Act)
			if _, _, ok := v.writtenSettings(s.Act); ok && s.Until(v) != nil {
				writes = append(writes, s)
			}
			if t.kind == ActStopEtcd && s.Until(v) != nil {
				stopped = append(stopped, t.host)
			}
			if on, ok := s.Act.(On); !ok || !t.startsEtcd || !isEtcdUnit(v, on) {
				continue
			}
			now := func(v View) *member.Reader {
				r := settingsReader(v, t.host)
				r.AsLoaded = true
				return r
			}
			p.Stages[i].Steps[j].Needs = slices.Concat(s.Needs, startNeeds(t.host, now))
			if s.Until(v) == nil && !slices.Contains(stopped, t.host) || slices.Contains(started, t.host) {
				continue
			}
			started = append(started, t.host)
			before := slices.Clone(writes)
			planned := func(v View) *member.Reader { return v.afterWrites(t.host, before) }
			p.Needs = slices.Concat(p.Needs, startNeeds(t.host, planned))
			if c, err := planned(v).Resolve(); err == nil {
				p.Warnings = slices.Concat(p.Warnings, ignoredDangers(t.host, c))
				if _, err := (member.Installation{Next: c}).Configured(); err != nil { // as when an optional environment file is missing
					p.Needs = append(p.Needs, readsConfiguration(t.host))
				}
			}
		}
	}
	return p
}

// isEtcdUnit reports whether a systemctl action is about this cluster's unit. A user's own
// procedure may restart any other service.
func isEtcdUnit(v View, on On) bool {
	s, ok := on.Act.(host.Systemctl)
	return ok && strings.TrimSuffix(s.Unit, ".service") == strings.TrimSuffix(v.unit(on.Host), ".service")
}

// writtenSettings returns the file that an action writes, if settings may be in it.
func (v View) writtenSettings(a Act) (file string, content []byte, ok bool) {
	switch a := a.(type) {
	case Install:
		if a.File == Conf { // its member list may not be known yet
			content, _ := renderConf(v, a.Host, v.confWith(a, nil)) // plain-unit reports the error
			return a.path(), content, true
		}
		if a.File == UnitFile {
			content, _ := v.content(a) // rendering a unit cannot fail
			return a.path(), content, true
		}
	case editSettings:
		w, _, err := a.edited(v)
		return w.Path, w.Content, err == nil
	case On:
		if w, ok := a.Act.(host.WriteFile); ok {
			return w.Path, w.Content, true
		}
	}
	return "", nil, false
}

// afterWrites reads a host's settings as some steps will leave them.
func (v View) afterWrites(name string, steps []Step) *member.Reader {
	r := settingsReader(v, name)
	for _, s := range steps {
		if HostOfAct(s.Act) != name {
			continue
		}
		if file, content, ok := v.writtenSettings(s.Act); ok {
			r.Assuming(file, content)
		}
	}
	return r
}

// startNeeds are the safeguards of one start of etcd.
func startNeeds(name string, reader func(View) *member.Reader) []Safeguard {
	const show = "systemctl cat etcd; cat /etc/etcd/etcd.conf"
	off := func(key string) Condition {
		return func(v View) error {
			c, _ := reader(v).Resolve() // settings-readable reports the error
			if c.Values[key] != "true" {
				return nil
			}
			hint := fmt.Sprintf("remove it from %s on %s, then run the same command again", c.Sources[key], name)
			if m, ok := v.At(name); ok && v.Alive(m) && key == "force-new-cluster" && c.Sources[key] == v.layout(name).Conf {
				hint += "; this removes it and applies the inventory's settings there: reloadConfig -settings -only=" + name
			}
			return &Refusal{Host: name, Found: danger(name, key, c), Needed: "a configuration without " + key, Hint: hint}
		}
	}
	safe := Safeguard{Name: "safe-settings", Show: show, Holds: off("force-new-cluster")}
	fsync := waivable(Safeguard{Name: "fsync", Show: show, Holds: off("unsafe-no-fsync")})
	readable := waivable(Safeguard{Name: "settings-readable", Show: show,
		Holds: func(v View) error {
			c, err := reader(v).Resolve()
			if tried := restartCheckOf(v, name); err == nil && tried.rejected != "" && maps.Equal(tried.settings, c.Values) {
				return &Refusal{Host: name, Found: tried.rejected, Needed: "settings that etcd accepts", Hint: "correct them on " + name + " and run the same command again; the member is still running"}
			}
			if err == nil || isHidden(err) {
				return err
			}
			return &Refusal{Host: name, Found: unreadableSettings(name, err), Needed: "a configuration that can be checked before etcd starts with it",
				Hint: "correct that and run the same command again; or check the settings yourself and add -waive=settings-readable:" + name}
		}})
	return []Safeguard{safe, fsync, readable}
}

func unreadableSettings(name string, err error) string {
	return fmt.Sprintf("the settings of etcd on %s are unknown: %v", name, err)
}

// dangers says what each dangerous setting does.
var dangers = map[string]string{
	"force-new-cluster": "at its next start this member drops all other members, and acknowledged writes can be lost",
	"unsafe-no-fsync":   "this member acknowledges writes that are not on its disk",
}

func danger(name, key string, c settings.Config) string {
	return fmt.Sprintf("%s is set in %s on %s: %s", key, c.Sources[key], name, dangers[key])
}

// dangerousIn returns the dangerous settings that are turned on.
func dangerousIn(c settings.Config) []string {
	return slices.DeleteFunc(c.Values.Names(), func(key string) bool {
		return settings.Lookup(key).Class != settings.Dangerous || c.Values[key] != "true"
	})
}

// ignoredDangers warns of dangerous flags and variables that a configuration file overrides.
func ignoredDangers(name string, c settings.Config) []string {
	if c.Ignored == nil {
		return nil
	}
	var all []string
	for _, key := range dangerousIn(*c.Ignored) {
		all = append(all, fmt.Sprintf("%s is set in %s on %s; etcd ignores it only because it reads %s, so remove it", key, c.Ignored.Sources[key], name, c.File))
	}
	return all
}
