package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/text/diff"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A ConfRenderer returns the bytes that an action writes to a member's configuration file.
type ConfRenderer func(a Act, v view.View) (host.WriteFile, error)

// SetConfRenderer gives a plan the function that a run writes with. Its diffs are made from the result.
func SetConfRenderer(p *Plan, render ConfRenderer) { p.renderConf = render }

// A fileEdit is the change that a step makes to a file that exists.
type fileEdit struct {
	path    string   // empty if the step's title names the file
	changes []string // see diff.Brief; empty if they are not known
	details string   // the lines for Plan.Text, without secrets; may be empty
}

// A fileEditor is an action that makes its content when it runs, and can tell a dry run what will change.
type fileEditor interface {
	edit(r *editReader) fileEdit
}

// An editReader finds the edits of a plan's steps. It must see the steps in order.
type editReader struct {
	render    ConfRenderer
	view      view.View            // with the members' settings after the steps so far
	inventory *inventory.Inventory // after the steps so far; nil before its first edit
	changed   hostStates
	// changedMembers are the hosts whose members the steps so far add or remove.
	changedMembers []string
}

func newEditReader(p Plan, v view.View) *editReader {
	return &editReader{render: p.renderConf, view: v, changed: hostStates{}}
}

// editOf returns the edit that a step makes, if it makes one.
func (r *editReader) editOf(s Step) fileEdit {
	defer r.changed.apply(s.Act, r.view)
	if e, _ := EffectOf[ChangesMember](s.Act, r.view); e.Change == JoinsAsLearner || e.Change == Leaves {
		r.changedMembers = append(r.changedMembers, e.Host)
	}
	if a, describesItself := s.Act.(fileEditor); describesItself {
		return a.edit(r)
	}
	if write, _ := EffectOf[WritesFile](s.Act, r.view); write.Content != nil {
		return r.writtenFile(s, write)
	}
	return fileEdit{}
}

func (r *editReader) file(name, path string) host.File {
	return r.view.HostOrZero(name).Facts.Files[path]
}

// exists reports whether a file was read, and no earlier step removes or replaces it.
func (r *editReader) exists(name, path string) bool {
	_, isChanged := r.changed[hostProperty{name, fileExists, path}]
	f := r.file(name, path)
	return f.Exists && f.Problem == "" && !isChanged
}

func editBetween(path string, before, after []byte) fileEdit {
	return fileEdit{path: path, changes: diff.Brief(diff.Masked(path, before, after))}
}

func (r *editReader) endpointEdit(a Refresh) fileEdit {
	path := RefreshPath(a)
	before := r.file(a.Host, path).Content
	after, err := RefreshedContent(r.view, before, a)
	if err != nil || !r.exists(a.Host, path) {
		return fileEdit{path: path}
	}
	edit := editBetween(path, before, after)
	edit.details = a.Diff(r.view)
	return edit
}

// writtenFile shows the whole content of a user's file if the old one is not known. What a built-in step
// creates is a copy or a record, and its title says so.
func (r *editReader) writtenFile(s Step, write WritesFile) (edit fileEdit) {
	switch {
	case write.IsSecret:
	case r.exists(write.Host, write.Path):
		before := r.file(write.Host, write.Path).Content
		edit = editBetween(write.Path, before, write.Content)
		if !s.ID.Known() {
			edit.details = diff.Masked(write.Path, before, write.Content)
		}
	case !s.ID.Known():
		edit.details = diff.Masked(write.Path, nil, write.Content)
		edit.changes = diff.Brief(edit.details)
	}
	if write.Path == r.view.LayoutOn(write.Host).Conf {
		r.view = view.WithEditedConf(r.view, write.Host, write.Content)
	}
	return edit
}

func (r *editReader) editedConf(a EditSettings) fileEdit {
	before, after, content := r.settingsAround(a)
	if content == nil {
		return fileEdit{}
	}
	r.view = view.WithEditedConf(r.view, a.Host, content)
	return settingsEdit("", before, after)
}

func (r *editReader) replacedConf(a Install) fileEdit {
	before, after, content := r.settingsAround(a)
	if content == nil {
		return fileEdit{}
	}
	mayBeSecret := func(name, _ string) bool { return settings.Lookup(name).Class == settings.Unknown }
	maps.DeleteFunc(before, mayBeSecret)
	maps.DeleteFunc(after, mayBeSecret)
	othersChangeFirst := slices.ContainsFunc(r.changedMembers, func(h string) bool { return h != a.Host })
	if after["initial-cluster"] != "" && othersChangeFirst {
		after["initial-cluster"] = "(the members at that time)"
	}
	return settingsEdit(InstallPath(a), before, after)
}

// settingsAround returns the settings in a configuration file, and those in the content that an action
// writes to it. The content is nil if either is not known.
func (r *editReader) settingsAround(a Act) (before, after settings.Values, content []byte) {
	if r.render == nil {
		return nil, nil, nil
	}
	w, err := r.render(a, r.view)
	if err != nil { // a safeguard reports it
		return nil, nil, nil
	}
	form := r.view.LayoutOn(HostOfAct(a)).Form
	before, isParsed := member.SettingsIn(form, r.file(HostOfAct(a), w.Path).Content)
	if !isParsed {
		return nil, nil, nil
	}
	after, _ = member.SettingsIn(form, w.Content) // the renderer has checked it
	return before, after, w.Content
}

// settingsEdit compares settings and not lines, because the other lines of the file may hold secrets.
func settingsEdit(path string, before, after settings.Values) fileEdit {
	line := func(values settings.Values, name string) []byte {
		if values[name] == "" {
			return nil
		}
		return []byte(name + ": " + values[name] + "\n")
	}
	var details strings.Builder
	for _, name := range settings.Values(view.MergeFacts(before, after)).Names() {
		_, hunk, _ := strings.Cut(diff.Masked(path, line(before, name), line(after, name)), " @@\n")
		details.WriteString(hunk)
	}
	return fileEdit{path: path, changes: diff.Brief(details.String()), details: details.String()}
}

// inventoryEdit is empty unless the inventory is edited in place. Plan.Patch reports errors.
func (r *editReader) inventoryEdit(a EditInventory) (edit fileEdit) {
	if mode := r.view.Inventory.Edit; mode == "patch" || mode == "none" {
		return fileEdit{}
	}
	if _, isListed := r.view.Wanted.Host(a.Host); !a.Remove && !isListed && !r.view.IsSubject(a.Host) {
		return fileEdit{} // it is for a later step of a runbook, and this view lacks the host's number
	}
	var err error
	if r.inventory == nil {
		if r.inventory, err = SourceInventory(r.view.Inventory); err != nil {
			return fileEdit{}
		}
	}
	after, err := EditedInventory(r.inventory, a, r.view)
	if err != nil {
		return fileEdit{}
	}
	for _, c := range after.Changes(r.inventory) {
		edit.path = strings.TrimPrefix(edit.path+", "+c.Path, ", ")
		edit.changes = append(edit.changes, editBetween(c.Path, c.Before, c.After).changes...)
	}
	r.inventory = after
	return edit
}

func (a EditInventory) edit(r *editReader) fileEdit { return r.inventoryEdit(a) }

func (a Refresh) edit(r *editReader) fileEdit { return r.endpointEdit(a) }

func (a EditSettings) edit(r *editReader) fileEdit { return r.editedConf(a) }

func (a Install) edit(r *editReader) fileEdit {
	if a.File != view.Conf || !r.exists(a.Host, InstallPath(a)) {
		return fileEdit{}
	}
	return r.replacedConf(a)
}
