package reconcile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// LeavingHosts returns the hosts of the members that the inventory's group lacks. One that another group lists
// has its name from there, and so keeps its connection variables.
func LeavingHosts(v view.View) (hosts []string) {
	for _, m := range v.MembersByHost() {
		name := v.HostOf(m)
		isOwn := func(s view.MemberState) bool { return s.Listed && s.Member.ID == m.ID }
		if slices.Contains(wantedHosts(v), name) || slices.ContainsFunc(wantedStates(v), isOwn) {
			continue
		}
		if loaded := v.Inventory.LoadedInventory; loaded != nil && loaded.Inventory != nil {
			name, _ = loaded.Inventory.NameOf(name)
		}
		hosts = textfmt.AppendNew(hosts, name)
	}
	return hosts
}

// wantedHosts returns the hosts of the inventory's group, sorted.
func wantedHosts(v view.View) []string { return slices.Sorted(slices.Values(v.Wanted.HostNames())) }

func wantedStates(v view.View) (states []view.MemberState) {
	for _, name := range wantedHosts(v) {
		states = append(states, view.MemberStateOn(v, name))
	}
	return states
}

func joiningHosts(v view.View) (hosts []string) {
	for _, s := range wantedStates(v) {
		if !s.Listed || s.Member.Learner {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// stayingHosts returns the inventory's hosts that have a voter.
func stayingHosts(v view.View) []string {
	joining := joiningHosts(v)
	return slices.DeleteFunc(wantedHosts(v), func(name string) bool { return slices.Contains(joining, name) })
}

// memberChange has one command for all who join and leave, which updates the clients once.
func memberChange(v view.View, c Comparison) Change {
	var differences []Difference
	for _, name := range c.Leaving {
		text := name + " leaves"
		if slices.Contains(deadHosts(v, c), name) {
			text = name + " is down, and leaves"
		}
		differences = append(differences, Difference{Text: text, Goal: "remove " + name})
	}
	for _, name := range c.Joining {
		differences = append(differences, Difference{Text: name + " joins", Goal: "add " + name})
	}
	before, after := view.Votes{Voters: len(v.Voters())}, view.Votes{Voters: len(v.Wanted.Hosts)}
	if len(c.Leaving) > len(c.Joining) && after.Spare() < before.Spare() {
		text := fmt.Sprintf("failures that are tolerated: %d -> %d", before.Spare(), after.Spare())
		differences = append(differences, Difference{Text: text})
	}
	return newChange(Members, migration(v), differences...)
}

func migration(v view.View) advice.Command {
	return advice.Run(advice.TargetMigrate, strings.Join(wantedHosts(v), ","))
}

// addressChange is for the machines that have kept their member's data, and have another address.
func addressChange(v view.View) Change {
	var differences []Difference
	for _, c := range view.FoundAddressChanges(v) {
		differences = append(differences, Difference{Text: c.Old + " -> " + c.New, Goal: "renumber " + c.Host})
	}
	return newChange(Addresses, advice.RepairMember(strings.Join(renumberedHosts(v), ",")), differences...)
}

func renumberedHosts(v view.View) (hosts []string) {
	for _, c := range view.FoundAddressChanges(v) {
		hosts = textfmt.AppendNew(hosts, c.Host)
	}
	return hosts
}
