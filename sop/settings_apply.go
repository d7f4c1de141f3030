package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// A settingChange is one setting that a member has otherwise than the inventory wants.
type settingChange struct {
	key      settings.Key
	from, to string // empty for etcd's default
}

func (c settingChange) String() string {
	return fmt.Sprintf("%s: %s -> %s", c.key, cmp.Or(c.from, "unset"), cmp.Or(c.to, "unset"))
}

func changesFrom(have, wanted settings.Values) []settingChange {
	var all []settingChange
	for _, name := range wanted.Names() {
		if k := settings.Lookup(name); !k.Equal(have[name], wanted[name]) {
			all = append(all, settingChange{k, have[name], wanted[name]})
		}
	}
	return all
}

// pendingChanges are what reloadConfig -settings changes on a host. It also removes
// force-new-cluster, which no inventory can ask for.
func (v View) pendingChanges(name string) (settings.Config, []settingChange, error) {
	c, err := v.settingsOn(name)
	if err != nil {
		return c, nil, unknownSettings(name, err)
	}
	wanted, err := v.wantedSettings(name)
	if err != nil {
		return c, nil, err
	}
	wanted["force-new-cluster"] = ""
	return c, changesFrom(c.Values, wanted), nil
}

// editSettings applies the inventory's settings to the configuration file on a host.
type editSettings struct{ Host string }

func (a editSettings) String() string { return "apply the inventory's settings on " + a.Host }

// ByHand implements Act.
func (a editSettings) ByHand(v View) []string {
	return []string{v.onHost(a.Host, shell.Sprintf("vi %s", v.layout(a.Host).Conf))}
}

// Diff lists the settings that change. It quotes no other line, as the file may hold secrets.
func (a editSettings) Diff(v View) string {
	_, changes, _ := v.pendingChanges(a.Host)
	var b strings.Builder
	for _, c := range changes {
		if c.from != "" {
			fmt.Fprintf(&b, "-%s: %s\n", c.key, c.from)
		}
		if c.to != "" {
			fmt.Fprintf(&b, "+%s: %s\n", c.key, c.to)
		}
	}
	return b.String()
}

// edited returns the new file, after checking that it gives the wanted settings and
// changes no other.
func (a editSettings) edited(v View) (host.WriteFile, settings.Values, error) {
	l := v.layout(a.Host)
	f := v.hostView(a.Host).Facts.Files[l.Conf]
	w := host.WriteFile{Path: l.Conf, Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}
	fail := func(format string, args ...any) (host.WriteFile, settings.Values, error) {
		return w, nil, &Refusal{Host: a.Host, Found: fmt.Sprintf(format, args...), Needed: "settings that can be edited in " + l.Conf,
			Hint: "change it by hand on " + a.Host + ", then run the same command again"}
	}
	before, changes, err := v.pendingChanges(a.Host)
	if err != nil {
		return w, nil, err
	}
	overrides := settings.Values{}
	for _, c := range changes {
		overrides[c.key.Name] = c.to
	}
	if !f.Exists {
		return fail("%s does not exist", l.Conf)
	}
	if w.Content, err = v.installation(a.Host).Edit(f.Content, overrides); err != nil {
		return fail("%v", err)
	}
	after, err := settingsReader(v, a.Host).Assuming(l.Conf, w.Content).Resolve()
	if err != nil {
		return fail("the edited configuration would be invalid: %v", err)
	}
	want := withOverrides(before.Values, overrides)
	for _, name := range slices.Concat(want.Names(), after.Values.Names()) {
		if k := settings.Lookup(name); !k.Equal(want[name], after.Values[name]) {
			return fail("an edit of %s would leave %s %s; it comes from %s", l.Conf, k, cmp.Or(after.Values[name], "unset"), cmp.Or(after.Sources[name], after.File, "the unit"))
		}
	}
	return w, after.Values, nil
}

// settingsApplied holds when a host's configuration has the inventory's settings.
func settingsApplied(name string) Condition {
	return func(v View) error {
		_, changes, err := v.pendingChanges(name)
		if err == nil && len(changes) > 0 {
			err = fmt.Errorf("%s on %s differs from the inventory", changes[0].key, name)
		}
		return err
	}
}

// applySettings are the steps that give the member on a host the inventory's settings.
func applySettings(v View, name string) []Step {
	applied := settingsApplied(name)
	if applied(v) == nil {
		return reloadEdited(v, name)
	}
	edit := Step{ID: StepEditSettings, Title: "apply the inventory's settings", Host: name, Act: editSettings{name}, Until: applied}
	return slices.Concat(keepConf(v, name, applied), []Step{edit}, reloadEdited(v, name))
}

// settingsEditable: the inventory's settings can be written on a host, and its etcd
// accepts the result.
func settingsEditable(name string) Safeguard {
	return Safeguard{Name: "settings-editable", Show: "systemctl cat etcd; cat /etc/etcd/etcd.conf",
		Holds: func(v View) error {
			if settingsApplied(name)(v) == nil {
				return nil
			}
			_, values, err := editSettings{name}.edited(v)
			if err != nil {
				return err
			}
			if err := v.usable(name, values); err != nil {
				return err
			}
			if size := v.LookAt(name).DBSize; crowded(size, quotaIn(values)) {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s would be %s, and the database size on %s is %s; the cluster would soon raise NOSPACE", quotaSetting, Bytes(quotaIn(values)), name, Bytes(size)),
					Needed: "a database of at most 80 % of the quota", Hint: "raise etcd_quota_backend_bytes in " + v.Inventory.Path}
			}
			if h := v.hostView(name); len(h.Facts.Trials) > 0 {
				return v.rejectedSettings(name, h.Facts.Etcd.Version, h.Facts.Trials[0])
			}
			return nil
		}}
}

// rejectedSettings refuses if a trial of the edited configuration failed.
func (v View) rejectedSettings(name, version string, t host.Tried) error {
	if _, reason, panicked := strings.Cut(t.Said, "panic: "); panicked { // and not the stack that follows
		t.Said, _, _ = strings.Cut(reason, "\n")
	}
	err := refusedBy(name, version, t.Status, t.Said)
	for _, r := range refusalsIn(err) {
		r.Needed, r.Hint = "settings that etcd accepts", "correct "+v.Inventory.Path
	}
	return err
}

// settingsTrial starts a host's etcd with the edited configuration and no data directory.
func (v View) settingsTrial(name string) (host.Trial, bool) {
	if settingsApplied(name)(v) == nil {
		return host.Trial{}, false
	}
	w, _, err := editSettings{name}.edited(v)
	if err != nil {
		return host.Trial{}, false
	}
	r := settingsReader(v, name).Assuming(w.Path, w.Content)
	return trialOf(r, r.Facts.Etcd.Version)
}

// settingsNotes says what a plan changes, so that a run prints and records it.
func (v View) settingsNotes(hosts []string, restarts bool) []string {
	var texts, notes []string
	on := map[string][]string{}
	for _, name := range hosts {
		_, changes, _ := v.pendingChanges(name)
		for _, c := range changes {
			if on[c.String()] = append(on[c.String()], name); len(on[c.String()]) == 1 {
				texts = append(texts, c.String())
			}
		}
	}
	for _, text := range texts {
		notes = append(notes, text+" on "+strings.Join(on[text], ", "))
	}
	if len(notes) > 0 && !restarts {
		notes = append(notes, "etcd reads its settings only when it starts; to roll them out: restart")
	}
	return notes
}
