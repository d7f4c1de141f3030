package rules

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// The user has to take a removed member out of the inventory if its entry has another purpose too
// (docs/operating/inventory.md, "Editing"). This file reads that from the YAML that the lab wrote for a twin,
// without package inventory, whose edits it judges. A layout's INI file has no such entry at the
// end of a run: see Rig.UnlistByHand.

// A yamlGroup is a group of an Ansible inventory.
type yamlGroup struct {
	Hosts    map[string]map[string]yaml.Node // variables by host
	Children map[string]yamlGroup
}

// hostEntries is what an inventory says about one host.
type hostEntries struct {
	variables map[string][]string // names of variables, by the groups that list the host
	children  map[string][]string // by group
}

func (e hostEntries) collect(host string, groups map[string]yamlGroup) {
	for name, g := range groups {
		if vars, listed := g.Hosts[host]; listed {
			names := e.variables[name]
			for v := range vars {
				names = append(names, v)
			}
			e.variables[name] = names
		}
		for child := range g.Children {
			e.children[name] = append(e.children[name], child)
		}
		e.collect(host, g.Children)
	}
}

// withDescendants returns a group and all groups below it.
func (e hostEntries) withDescendants(group string) []string {
	all := []string{group}
	for i := 0; i < len(all); i++ {
		for _, child := range e.children[all[i]] {
			if !slices.Contains(all, child) {
				all = append(all, child)
			}
		}
	}
	return all
}

// HasSharedEntry reports whether a group lists a host through an entry that has another purpose too.
func HasSharedEntry(inventory []byte, group, host string) bool {
	var groups map[string]yamlGroup
	if yaml.Unmarshal(inventory, &groups) != nil {
		return false
	}
	e := hostEntries{variables: map[string][]string{}, children: map[string][]string{}}
	e.collect(host, groups)
	etcdGroups := e.withDescendants(group)
	var numbered, inOtherGroup bool
	var definedElsewhere []string
	for name, vars := range e.variables {
		numbered = numbered || slices.Contains(vars, "etcd_seq")
		if !slices.Contains(etcdGroups, name) {
			inOtherGroup, definedElsewhere = true, append(definedElsewhere, vars...)
		}
	}
	isNeeded := func(v string) bool { return !strings.HasPrefix(v, "etcd_") && !slices.Contains(definedElsewhere, v) }
	return slices.ContainsFunc(etcdGroups, func(name string) bool {
		vars, listed := e.variables[name]
		givesRole := name != group && !strings.Contains(name, "etcd") && (!numbered || strings.HasPrefix(name, "kube"))
		sharesVariables := !numbered && inOtherGroup && slices.ContainsFunc(vars, isNeeded)
		return listed && (givesRole || sharesVariables)
	})
}
