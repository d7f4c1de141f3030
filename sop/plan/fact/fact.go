package fact

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A Fact is a part of an observation. It adds itself to a Scope.
type Fact func(*view.Scope)

// Scope returns the union of some facts.
func Scope(facts ...Fact) view.Scope { return Add(view.Scope{}, facts...) }

// Add returns the union of a Scope and some facts.
func Add(s view.Scope, facts ...Fact) view.Scope {
	All(facts...)(&s)
	return s
}

// All is several facts as one.
func All(facts ...Fact) Fact {
	return func(s *view.Scope) {
		for _, f := range facts {
			f(s)
		}
	}
}

// If is some facts that are read only under a condition.
func If(needed bool, facts ...Fact) Fact {
	if !needed {
		return All()
	}
	return All(facts...)
}

// --- which hosts ---

// Host is the host that a step or a check is about.
func Host(name string) Fact { return func(s *view.Scope) { s.Host = name } }

// OtherHosts are more hosts, with the connections of their clients.
func OtherHosts(names ...string) Fact {
	return func(s *view.Scope) { s.OtherHosts = slices.Concat(s.OtherHosts, names) }
}

// Subjects are hosts that may be in neither the inventory nor the member list.
func Subjects(names []string) Fact { return func(s *view.Scope) { s.Subjects = names } }

// EveryHost is the hosts of the members and of the clients.
func EveryHost(s *view.Scope) { s.AllHosts = true }

// MemberHosts is the hosts of the members.
func MemberHosts(s *view.Scope) { s.AllHosts, s.NoClients = true, true }

// --- less than the default ---

// Only limits the Host to one part. With nil it is the whole host.
func Only(part *view.HostPart) Fact { return func(s *view.Scope) { s.HostPart = part } }

// WholeHost undoes Only.
func WholeHost(s *view.Scope) { s.HostPart = nil }

// OnlyUnit limits the Host to the state of etcd's unit.
func OnlyUnit(s *view.Scope) { s.HostPart = &view.HostPart{Unit: true} }

// OfOthersOnly is Only for the hosts other than the Host.
func OfOthersOnly(part *view.HostPart) Fact {
	return func(s *view.Scope) { s.PartOfOthers = part }
}

// NoHost leaves out the Host.
func NoHost(s *view.Scope) { s.Host, s.HostPart = "", nil }

// OnlyMissing leaves out a host that has just answered the same question.
func OnlyMissing(s *view.Scope) { s.OnlyMissing = true }

// MembersAsBefore takes the members' answers from the last observation.
func MembersAsBefore(s *view.Scope) { s.KeepsMembers = true }

// HashesAsBefore undoes Hashes.
func HashesAsBefore(s *view.Scope) { s.Hash = false }

// MembersAgain undoes MembersAsBefore.
func MembersAgain(s *view.Scope) { s.KeepsMembers = false }

// MostlyMembers marks a wait for etcd, which watches the Host only to see whether etcd exits.
func MostlyMembers(s *view.Scope) { s.PollsMembers = true }
