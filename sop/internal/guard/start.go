package guard

import (
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WithStartSafeguards adds the safeguards on settings to every step that starts or restarts etcd.
// The Runner applies it to each plan, so that no procedure can leave them out. They are
// also checked before the first change, on the files as the plan will leave them.
func WithStartSafeguards(p plan.Plan, v view.View) plan.Plan {
	var writes []plan.Step // the open steps so far that write a configuration or a unit
	var stopped, started, relisted []string
	safeguards := restartSafeguards
	founds := slices.ContainsFunc(p.Steps(), func(s plan.Step) bool { return plan.TraitsOfAction(s.Act).CreatesCluster })
	if founds {
		safeguards = StartSafeguards
	}
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			t := plan.TraitsOfAction(s.Act)
			if _, _, ok := writtenSettingsFile(v, s.Act); ok && s.Until(v) != nil {
				writes = append(writes, s)
			}
			if t.Kind == plan.ActStopEtcd && s.Until(v) != nil {
				stopped = append(stopped, t.Host)
			}
			if e, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); e.Change == plan.GetsPeerURL && e.PeerURL != v.PeerURL(t.Host) {
				relisted = append(relisted, t.Host) // a later start can be checked only against the new URL
			}
			if !t.StartsEtcd || !plan.IsEtcdUnit(v, s.Act) {
				continue
			}
			if plan.TakesDown(s.Act) && !v.IsMemberHost(t.Host) {
				continue
			}
			now := func(v view.View) *member.Reader {
				r := v.SettingsReaderOn(t.Host)
				r.AsLoaded = true
				return r
			}
			p.Stages[i].Steps[j].Needs = slices.Concat(s.Needs, safeguards(t.Host, now))
			if plan.TakesDown(s.Act) { // a reboot loads the unit's files as they are on the disk
				onDisk := func(v view.View) *member.Reader { return v.SettingsReaderOn(t.Host) }
				p.Stages[i].Steps[j].Needs = slices.Concat(p.Stages[i].Steps[j].Needs, safeguards(t.Host, onDisk))
			}
			isDone := s.Until(v) == nil && !slices.Contains(stopped, t.Host)
			if isDone || slices.Contains(started, t.Host) || slices.Contains(relisted, t.Host) {
				continue
			}
			started = append(started, t.Host)
			before := slices.Clone(writes)
			planned := func(v view.View) *member.Reader { return ReaderAfterWrites(v, t.Host, before) }
			p.Needs = slices.Concat(p.Needs, safeguards(t.Host, planned))
			if !founds {
				p.Needs = slices.Concat(p.Needs, accessSafeguards(p, v, t.Host))
			}
			if c, err := planned(v).Resolve(); err == nil {
				plan.Warn(&p, v, OverriddenDangerWarnings(t.Host, c)...)
				if _, err := (member.Installation{Next: c}).Configured(); err != nil { // as when an optional environment file is missing
					p.Needs = append(p.Needs, UnitReadsConfig(t.Host))
				}
			}
		}
	}
	return p
}

// writtenSettingsFile returns the file that an action writes, if settings may be in it.
func writtenSettingsFile(v view.View, a plan.Act) (file string, content []byte, ok bool) {
	switch a := a.(type) {
	case plan.Install:
		if a.File == view.Conf { // its member list may not be known yet
			var values settings.Values
			if a.State != config.StateNew {
				values = plan.JoiningSettings(v, a.Host).Values
			}
			content, _ := RenderConfig(v, a.Host, plan.ConfigWithSettings(v, a, values)) // plain-unit reports the error
			return plan.InstallPath(a), content, true
		}
		if a.File == view.UnitFile {
			content, _ := WantedContent(v, a) // rendering a unit cannot fail
			return plan.InstallPath(a), content, true
		}
	case plan.EditSettings:
		w, _, err := EditedSettingsFile(a, v)
		return w.Path, w.Content, err == nil
	case plan.On:
		if w, ok := a.Act.(host.WriteFile); ok {
			return w.Path, w.Content, true
		}
	}
	return "", nil, false
}

// ReaderAfterWrites reads a host's settings as some steps will leave them.
func ReaderAfterWrites(v view.View, name string, steps []plan.Step) *member.Reader {
	r := v.SettingsReaderOn(name)
	for _, s := range steps {
		if plan.HostOfAct(s.Act) != name {
			continue
		}
		if file, content, ok := writtenSettingsFile(v, s.Act); ok {
			r.Assuming(file, content)
		}
	}
	return r
}

// StartSafeguards are the safeguards of one start of etcd.
func StartSafeguards(name string, reader func(view.View) *member.Reader) []plan.Safeguard {
	settingsFiles := show.OnHost("systemctl cat %s; cat %s", show.Unit(), show.Conf())
	off := func(key string) plan.Condition {
		return func(v view.View) error {
			c, _ := reader(v).Resolve() // settings-readable reports the error
			if c.Values[key] != "true" {
				return nil
			}
			hint := advice.Say(fmt.Sprintf("remove it from %s on %s, then run the same command again", c.Sources[key], name))
			m, _ := v.At(name)
			isEditable := key == "force-new-cluster" && c.Sources[key] == v.LayoutOn(name).Conf
			if isEditable && v.Alive(m) {
				hint = hint.Add("; this removes it and applies the inventory's settings there: %s",
					advice.ReloadConfig().With(advice.FlagSettings).WithValue(advice.FlagOnly, name))
			}
			return &plan.Refusal{
				Host:   name,
				Found:  DescribeDanger(name, key, c),
				Needed: "a configuration without " + key,
				Hint:   hint,
			}
		}
	}
	safe := plan.Safeguard{Name: safeguard.SafeSettings, Show: settingsFiles, Holds: off("force-new-cluster")}
	fsync := plan.Waivable(plan.Safeguard{Name: safeguard.Fsync, Show: settingsFiles, Holds: off("unsafe-no-fsync")})
	readable := plan.Waivable(plan.Safeguard{Name: safeguard.SettingsReadable, Show: settingsFiles,
		Holds: func(v view.View) error {
			c, err := reader(v).Resolve()
			if tried := v.RestartCheckOf(name); err == nil && tried.RejectsSettings() && maps.Equal(tried.Settings, c.Values) {
				return &plan.Refusal{
					Host:   name,
					Found:  tried.SettingsError,
					Needed: "settings that etcd can start with",
					Hint:   advice.Say("correct that on " + name + " and run the same command again; the member is still running"),
				}
			}
			if err == nil || plan.IsHiddenError(err) {
				return err
			}
			return &plan.Refusal{
				Host:   name,
				Found:  plan.UnknownSettingsText(name, err),
				Needed: "a configuration that can be checked before etcd starts with it",
				Hint: advice.Say("correct that and run the same command again; " +
					"or check the settings yourself and add -waive=settings-readable:" + name),
			}
		}})
	return []plan.Safeguard{safe, fsync, readable}
}

// DangerousSettingEffects says what each dangerous setting does.
var DangerousSettingEffects = map[string]string{
	"force-new-cluster": "at its next start this member drops all other members, and acknowledged writes can be lost",
	"unsafe-no-fsync":   "this member acknowledges writes that are not on its disk",
}

// DescribeDanger says where a dangerous setting is set on a host, and what its effect is.
func DescribeDanger(name, key string, c settings.Config) string {
	return fmt.Sprintf("%s is set in %s on %s: %s", key, c.Sources[key], name, DangerousSettingEffects[key])
}

// DangerousSettingsIn returns the dangerous settings that are turned on.
func DangerousSettingsIn(c settings.Config) []string {
	return slices.DeleteFunc(c.Values.Names(), func(key string) bool {
		return settings.Lookup(key).Class != settings.Dangerous || c.Values[key] != "true"
	})
}

// OverriddenDangerWarnings warns of dangerous flags and variables that a configuration file overrides.
func OverriddenDangerWarnings(name string, c settings.Config) (all []advice.Note) {
	if c.Ignored == nil {
		return nil
	}
	for _, key := range DangerousSettingsIn(*c.Ignored) {
		all = append(all, advice.NoteOn(name, "%s is set in %s on %s; etcd ignores it only because it reads %s",
			key, c.Ignored.Sources[key], name, c.File).Advise(", so remove it"))
	}
	return all
}

// UnitReadsConfig requires that the unit starts etcd with the host's configuration. A
// package may have installed a unit that does not.
func UnitReadsConfig(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.UnitConfiguration, func(v view.View) error {
		l := view.InstallationOn(v, name)
		if _, err := l.Configured(); err == nil || l.Problem != nil { // settings-readable reports a Problem
			return nil
		}
		u := v.HostOrZero(name).Facts.Units[l.Unit]
		return &plan.Refusal{
			Host:   name,
			Found:  fmt.Sprintf("%s starts etcd without the member's configuration", u.Path),
			Needed: "a unit that starts etcd with its configuration",
			Hint: advice.Say("if "+l.Conf).Add(" is missing: %s; ", advice.RepairMember(name)).
				Add("if a package has replaced the unit, install yours as " + l.UnitPath() +
					", then run the same command again; the old etcd keeps running meanwhile"),
		}
	}))
}
