package rig

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Hosts returns the hosts that the rig's inventory currently lists.
func (r *Rig) Hosts() ([]string, error) {
	hosts, err := hostsIn(r.Inventory(), r.Group)
	return MapHosts(hosts, r.Address), err
}

// InventoryGroup reads the rig's group from its inventory.
func (r *Rig) InventoryGroup() (*inventory.Group, error) { return groupIn(r.Inventory(), r.Group) }

func hostsIn(path, group string) ([]string, error) {
	g, err := groupIn(path, group)
	if err != nil {
		return nil, err
	}
	return g.HostNames(), nil
}

func groupIn(path, group string) (*inventory.Group, error) {
	inv, err := inventory.Read(path)
	if err != nil {
		return nil, err
	}
	return inv.Group(group)
}

// InventoryHost returns the inventory entry of a host. For a host that is not listed, it returns an
// entry with the group's ports.
func (r *Rig) InventoryHost(name string) (*inventory.Group, inventory.Host, error) {
	g, err := r.InventoryGroup()
	if err != nil {
		return nil, inventory.Host{}, err
	}
	h, ok := g.Host(name)
	if !ok {
		h = inventory.Host{Name: name, ClientPort: g.ClientPort, PeerPort: g.PeerPort}
	}
	if r.Layout != nil {
		h.DataDir = r.Layout.DataDir
	}
	return g, h, nil
}

// UnlistByHand takes former members out of the inventory's group, in a layout where
// etcdrill asks the user to do that.
func (r *Rig) UnlistByHand(former []string) error {
	if r == nil || r.Layout == nil || r.Layout.Workers == "" || len(former) == 0 { // a story has no rig
		return nil
	}
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return err
	}
	kept, moved := "", ""
	for line := range strings.Lines(string(content)) {
		if name, _, _ := strings.Cut(line, " "); slices.Contains(former, r.Address(name)) {
			moved += line
		} else {
			kept += line
		}
	}
	heading := "[" + r.Layout.Workers + "]\n"
	return os.WriteFile(r.Inventory(), []byte(strings.Replace(kept, heading, heading+moved, 1)), 0o600)
}

// MapHosts converts each host of a list.
func MapHosts(words []string, convert func(string) string) (converted []string) {
	for _, w := range words {
		converted = append(converted, convert(w))
	}
	return converted
}

// MapHostsInArgs converts the hosts in a command line: arguments, values of options, and the
// elements of lists.
func MapHostsInArgs(args []string, convert func(host string) string) []string {
	return MapHosts(args, func(arg string) string {
		return strings.Join(MapHosts(strings.Split(arg, ","), func(element string) string {
			i := strings.LastIndexAny(element, "=:") + 1
			return element[:i] + convert(element[i:])
		}), ",")
	})
}

// CheckInventoryLists checks that an inventory lists exactly the intended members.
func CheckInventoryLists(inventory, group string, intended []string) error {
	listed, err := hostsIn(inventory, group)
	if err != nil {
		return err
	}
	if want := slices.Sorted(slices.Values(intended)); !slices.Equal(slices.Sorted(slices.Values(listed)), want) {
		return fmt.Errorf("the inventory lists %v, but the members should be %v", listed, want)
	}
	return nil
}

// ParseGroup returns a group of an inventory that is one file.
func ParseGroup(content []byte, group string) (*inventory.Group, error) {
	inv, err := inventory.Parse("of the twin", content)
	if err != nil {
		return nil, err
	}
	return inv.Group(group)
}
