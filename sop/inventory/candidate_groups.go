package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// howToChooseGroup lists the groups that could have the members, for an inventory that does not say which has.
func (v *Inventory) howToChooseGroup() string {
	const mostListed = 8
	const addOne = "add a group etcd with the members' hosts. This prints one, from the member on HOST: etcdrill inventory:init HOST"
	candidates := v.candidateGroups()
	if len(candidates) == 0 {
		return "\nTo go on, " + addOne
	}
	var b strings.Builder
	b.WriteString("\nThese groups could have the members. Select one by setting CLUSTER for the command:")
	for _, name := range candidates[:min(len(candidates), mostListed)] {
		var hosts []string
		for _, e := range v.hostsOf(name) {
			hosts = append(hosts, e.host)
		}
		fmt.Fprintf(&b, "\n  CLUSTER=%s   # %s", name, strings.Join(hosts, ", "))
	}
	if more := len(candidates) - mostListed; more > 0 {
		fmt.Fprintf(&b, "\n  and %d more", more)
	}
	fmt.Fprintf(&b, "\nTo keep that choice, set %s to the group's name in the variables of the group all.", varname.MembersGroup)
	return b.String() + "\nIf no group has just the members, " + addOne
}

// candidateGroups returns the groups that have as many hosts as a cluster can have, the most likely first.
func (v *Inventory) candidateGroups() (names []string) {
	const mostMembers = 9
	for _, name := range v.order {
		if size := len(v.hostsOf(name)); name != "ungrouped" && size > 0 && size <= mostMembers {
			names = append(names, name)
		}
	}
	doubt := func(name string) int {
		size := len(v.hostsOf(name))
		switch {
		case strings.Contains(name, "etcd"), strings.Contains(name, "dcs"):
			return 0
		case name == "all":
			return 3
		case size == 3, size == 5:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(names, func(a, b string) int { return doubt(a) - doubt(b) })
	return names
}
