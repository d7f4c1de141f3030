package inventory

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A layer is the variables of one level of precedence.
type layer map[string]variable

// set stores a variable in a layer, overriding one with the same name.
func (v *Inventory) set(l layer, x variable) {
	if under, ok := l[x.name]; ok {
		x.value = v.override(under.value, x.value, 0)
	}
	l[x.name] = x
}

// override returns the result of setting strong over weak. That is strong, unless both are
// maps and hash_behaviour is merge.
func (v *Inventory) override(weak, strong *yaml.Node, depth int) *yaml.Node {
	if weak.Kind != yaml.MappingNode || strong.Kind != yaml.MappingNode || depth > depthLimit || !v.config.mergesMaps() {
		return strong
	}
	merged := &yaml.Node{Kind: yaml.MappingNode, Line: strong.Line}
	index := map[string]int{}
	for _, p := range append(v.pairsOf(weak), v.pairsOf(strong)...) {
		if i, ok := index[p.name]; ok {
			merged.Content[i] = v.override(merged.Content[i], p.value, depth+1)
			continue
		}
		index[p.name], merged.Content = len(merged.Content)+1, append(merged.Content, p.key, p.value)
	}
	return merged
}

// values are the variables that apply to a host or a group. The layers are
// shared, so that making them costs nothing per variable.
type values struct {
	v      *Inventory
	host   string  // "" for a group
	layers []layer // lowest precedence first
	files  []*varsFiles
}

func (x *values) add(l layer) {
	if len(l) > 0 {
		x.layers = append(x.layers, l)
	}
}

func (x *values) addFiles(files *varsFiles) {
	if files != nil {
		x.add(files.vars)
		x.files = append(x.files, files)
	}
}

// ownVars are the variables that are set on a group itself.
func (v *Inventory) ownVars(name string) values {
	x := values{v: v}
	x.add(v.groups[name].vars)
	for _, d := range v.varsDirs {
		x.addFiles(d.groups[name])
	}
	return x
}

// groupVars returns the variables of a group, without those of its hosts.
func (v *Inventory) groupVars(name string) values { return v.varsOfGroups(v.above(name)) }

// varsOfGroups applies Ansible's precedence, the weakest first: the
// configuration, all and then the other groups in inventory files, all and then
// the other groups in group_vars.
func (v *Inventory) varsOfGroups(names []string) values {
	groups := v.sorted(names)
	x := values{v: v}
	x.add(v.settings)
	x.add(v.groups["all"].vars)
	for _, g := range groups {
		x.add(g.vars)
	}
	for _, d := range v.varsDirs {
		x.addFiles(d.groups["all"])
	}
	for _, d := range v.varsDirs {
		for _, g := range groups {
			x.addFiles(d.groups[g.name])
		}
	}
	return x
}

// hostVars returns the variables of a host: those of its groups, then its own in inventory
// files, then those in host_vars.
func (v *Inventory) hostVars(host string) values {
	x := v.varsOfGroups(v.groupsOf(host))
	x.host = host
	if h, ok := v.hosts[host]; ok {
		x.add(h.vars)
		for _, d := range v.varsDirs {
			x.addFiles(d.hosts[host])
		}
		x.add(h.listed)
	}
	return x
}

// groupsOf names every group that a host is in, except all. A name may repeat.
func (v *Inventory) groupsOf(host string) []string {
	h, ok := v.hosts[host]
	if !ok {
		return nil
	}
	var names []string
	for _, e := range h.entries {
		if e.group != "ungrouped" {
			names = append(names, v.above(e.group)...)
		}
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return name == "all" }); len(names) == 0 {
		return []string{"ungrouped"}
	}
	return names
}

// sorted puts groups other than all in Ansible's order, the strongest last.
func (v *Inventory) sorted(names []string) []*group {
	var groups []*group
	for _, n := range names {
		if g, ok := v.groups[n]; ok && n != "all" {
			groups = append(groups, g)
		}
	}
	slices.SortFunc(groups, func(a, b *group) int {
		return cmp.Or(cmp.Compare(a.depth, b.depth), cmp.Compare(a.priority, b.priority), cmp.Compare(a.name, b.name))
	})
	return slices.Compact(groups)
}

// raw returns a variable as it is written.
func (x values) raw(name string) (found variable, ok bool) {
	for _, l := range x.layers {
		if y, set := l[name]; set {
			if ok {
				y.value = x.v.override(found.value, y.value, 0)
			}
			found, ok = y, true
		}
	}
	return found, ok
}

// strongest returns the name that takes precedence among Ansible's aliases for one setting, or
// name itself if no alias is set.
func (x values) strongest(name string) string {
	for _, alias := range slices.Backward(aliases[name]) {
		if y, ok := x.raw(alias); ok && readScalar(y.value).kind != null {
			return alias
		}
	}
	return name
}

func (x values) setOnHost(name string) bool {
	y, ok := x.raw(name)
	return ok && strings.HasPrefix(y.on, "host ")
}

// findings returns the findings about the files that the values come from.
func (x values) findings() []Finding {
	var found []Finding
	for _, files := range x.files {
		found = append(found, files.findings...)
	}
	return found
}

// written returns every variable as it is written, in the types of Host.Vars.
func (x values) written() map[string]any {
	all := map[string]any{}
	for _, l := range x.layers {
		for name, y := range l {
			if _, overrides := all[name]; overrides && y.value.Kind == yaml.MappingNode {
				y, _ = x.raw(name)
			}
			all[name] = x.v.plain(y.value)
		}
	}
	return all
}
