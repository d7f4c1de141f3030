package plan

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/diff"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A differ is an action that edits a file. Diff returns lines that begin with - and +, and no secret.
type differ interface {
	Diff(v view.View) string
}

// A fileEdit is the change that a step makes to a file that exists.
type fileEdit struct {
	path    string   // empty if the step's title names the file
	changes []string // see diff.Brief; empty if they are not known
}

// An editReader finds the edits of a plan's steps. It must see the steps in order.
type editReader struct {
	view      view.View
	inventory *inventory.Inventory // after the steps so far; nil before its first edit
	changed   hostStates
}

// editOf returns the edit that a step makes, if it makes one.
func (r *editReader) editOf(s Step) fileEdit {
	defer r.changed.apply(s.Act)
	switch a := s.Act.(type) {
	case EditInventory:
		return r.inventoryEdit(a)
	case Refresh:
		return r.endpointEdit(a)
	case Install:
		if a.File == view.Conf && r.exists(a.Host, InstallPath(a)) {
			return r.configEdit(a)
		}
	case On:
		if write, ok := a.Act.(host.WriteFile); ok && !write.Secret && r.exists(a.Host, write.Path) {
			return editBetween(write.Path, r.file(a.Host, write.Path).Content, write.Content)
		}
	case differ:
		return fileEdit{changes: diff.Brief(a.Diff(r.view))}
	}
	return fileEdit{}
}

func (r *editReader) file(name, path string) host.File {
	return view.HostOrZero(r.view, name).Facts.Files[path]
}

// exists reports whether a file was read, and no earlier step removes or replaces it.
func (r *editReader) exists(name, path string) bool {
	_, isChanged := r.changed[hostProperty{name, fileExists, path}]
	f := r.file(name, path)
	return f.Exists && f.Problem == "" && !isChanged
}

func editBetween(path string, before, after []byte) fileEdit {
	return fileEdit{path, diff.Brief(config.Diff(path, before, after))}
}

func (r *editReader) endpointEdit(a Refresh) fileEdit {
	path := RefreshPath(a)
	before := r.file(a.Host, path).Content
	after, err := RefreshedContent(r.view, before, a)
	if err != nil || !r.exists(a.Host, path) {
		return fileEdit{path: path}
	}
	return editBetween(path, before, after)
}

// configEdit compares settings and not lines, because the other lines of the file may hold secrets.
func (r *editReader) configEdit(a Install) fileEdit {
	form := view.LayoutOn(r.view, a.Host).Form
	before, err := config.ParseConf(form, r.file(a.Host, InstallPath(a)).Content)
	if err != nil {
		return fileEdit{}
	}
	list := func(values settings.Values) []byte {
		var b strings.Builder
		for _, name := range values.Names() {
			b.WriteString(name + ": " + values[name] + "\n")
		}
		return []byte(b.String())
	}
	return editBetween(InstallPath(a), list(RenderedSettings(before)), list(RenderedSettings(ConfigToInstall(r.view, a))))
}

// inventoryEdit is empty unless the inventory is edited in place. Plan.Patch reports errors.
func (r *editReader) inventoryEdit(a EditInventory) (edit fileEdit) {
	if mode := r.view.Inventory.Edit; mode == "patch" || mode == "none" {
		return fileEdit{}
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
