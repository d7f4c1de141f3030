package file

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// cluster reads "built-in", or what differs from the built-in cluster.
func (f *reader) cluster(n *yaml.Node) {
	f.sc.IsPortable = true
	start := &f.sc.Start
	if n.Kind == yaml.ScalarNode {
		if n.Value != scenario.BuiltInName {
			f.fail(n, "expected built-in, or a mapping such as {members: 5, spares: 1}")
		}
		return
	}
	const most = 9
	f.mapping(n, yamlKeys{
		"members": func(n *yaml.Node) { start.Hosts = f.numberFrom(n, 1, most) },
		"spares":  func(n *yaml.Node) { start.Spares = f.number(n, most) },
		"vars":    func(n *yaml.Node) { start.Vars = f.variables(n) },
	})
}

// variables returns a mapping of inventory variables as one "key: value" per line.
func (f *reader) variables(n *yaml.Node) string {
	if n.Kind != yaml.MappingNode {
		f.fail(n, "expected variables of the inventory, such as {etcd_election_timeout: 2000}")
		return ""
	}
	var lines []string
	for pair := range slices.Chunk(plainNode(n).Content, 2) {
		pair[1].Style |= yaml.FlowStyle
		content, err := Document(pair).encode()
		line := strings.TrimSpace(string(content))
		if err != nil || strings.Contains(line, "\n") {
			f.fail(n, "the value of %s must fit on one line", pair[0].Value)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// moveToInventory moves a scenario for the built-in cluster to a twin of an inventory, if there is one.
func (f *reader) moveToInventory(ctx context.Context, root *yaml.Node, all *scenario.Inventories) {
	if n := f.at["hosts"]; n != nil {
		f.fail(n, "cluster has the spare hosts; remove hosts, and set spares under cluster")
	}
	path, group, _ := f.inventoryPath(all)
	if path == "" || f.at["layout"] != nil {
		return
	}
	for _, key := range []string{"members", "voters"} {
		if n := f.at[key]; n != nil && n.Kind == yaml.SequenceNode {
			f.fail(n, "the hosts of %s have other addresses; give the number of %s", path, key)
		}
	}
	moved, err := scenario.MoveToTwinOf(ctx, f.sc, all, path, group)
	if err != nil {
		f.fail(cmp.Or(f.at["inventory"], root), "%v", err)
		return
	}
	f.sc = moved
}

// labHosts returns the hosts that the lab has for etcd.
func (f *reader) labHosts() []string {
	_, spares := scenario.BuiltInInventory(f.sc.Start)
	return slices.Concat(scenario.MembersOf(f.sc.Start), spares, f.sc.Start.SpareHosts)
}

func (f *reader) inLab(n *yaml.Node, host string) {
	isInfra := f.sc.Start.Infra && host == rig.InfraHost
	if isInfra || slices.Contains(f.labHosts(), host) || slices.Contains(f.postgresHosts, host) {
		return
	}
	advice := "Add spare hosts under hosts"
	if f.sc.IsPortable {
		advice = "With the key cluster, use these addresses on any inventory; for more hosts, raise spares"
	}
	f.fail(n, "the lab has no host %s; it has %s. %s", host, strings.Join(f.labHosts(), ", "), advice)
}
