package membership

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Observer observes the cluster once.
type Observer func(context.Context, view.Scope) (view.View, error)

// Removal returns the procedure that removes what the user named: a host, or a member by its
// ID, name or peer URL. A host of the inventory takes precedence over a member of the same
// name. A word that is not a host of the inventory is never contacted.
//
// A member that is listed under the peer URL of a host of the inventory is removed with
// RemoveMember. Any other member is only taken off the member list: its peer URL may be
// mistyped and lead to an unrelated machine.
func Removal(ctx context.Context, observe Observer, history journal.History, word, stamp string) (plan.Procedure, error) {
	v, err := observe(ctx, view.Scope{})
	if err == nil && !procedure.InInventory(v, word) && !v.Exists() { // the hosts' files say where the members listen
		v, err = observe(ctx, view.Scope{AllHosts: true, NoClients: true})
	}
	if err != nil {
		return nil, err
	}
	if procedure.InInventory(v, word) || len(MembersMatching(v, word)) > 0 {
		return RemovalOf(v, word, stamp), nil
	}
	last, found := history.OfCluster(v.Admin.ClusterID).LastRemoval(word)
	switch {
	case !found:
		return RemovalOf(v, word, stamp), nil
	case last.Interrupted && !plan.IsMemberHost(v, last.Host):
		return RemoveMember{Host: last.Host, Stamp: stamp}, nil
	}
	return removeStray{argument: word, id: last.ID, rerun: true}, nil
}

// memberIDPattern matches words that are taken for a member ID even if no member has it.
var memberIDPattern = regexp.MustCompile(`^(0x)?[0-9a-fA-F]{12,20}$`)

// RemovalOf is Removal without the knowledge of earlier runs.
func RemovalOf(v view.View, word, stamp string) plan.Procedure {
	if procedure.InInventory(v, word) {
		return RemoveMember{Host: word, Stamp: stamp}
	}
	matches := MembersMatching(v, word)
	isMemberHost := plan.IsMemberHost(v, word)
	switch {
	case len(matches) > 1:
		return removeStray{argument: word}
	case len(matches) == 1:
		m := matches[0]
		isNamedByHost := isMemberHost && v.HostOf(m) == word
		if guard.IsInInventory(v, m) || isNamedByHost {
			return RemoveMember{Host: v.HostOf(m), Stamp: stamp}
		}
		return removeStray{argument: word, id: m.ID}
	case isMemberHost:
		return RemoveMember{Host: word, Stamp: stamp}
	case memberIDPattern.MatchString(word) || strings.Contains(word, "://"):
		return removeStray{argument: word}
	}
	for _, h := range v.Wanted.Hosts { // a member has no name in the list until it has started
		if m, _ := v.At(h.Name); !m.Started() && v.MemberName(h.Name) == word {
			return RemoveMember{Host: h.Name, Stamp: stamp}
		}
	}
	return RemoveMember{Host: word, Stamp: stamp}
}

// MembersMatching returns the member with that ID, or else those with that name or peer URL.
func MembersMatching(v view.View, word string) []view.Member {
	byID := view.MembersWhere(v, func(m view.Member) bool { return view.MatchesID(word, m.ID) })
	if len(byID) > 0 {
		return byID
	}
	return view.MembersWhere(v, func(m view.Member) bool {
		hasName := m.Started() && m.Name == word
		return hasName || slices.Contains(m.PeerURLs, word)
	})
}

// membersOn returns the members whose peer URL names a host, with any scheme and port.
func membersOn(v view.View, h string) []view.Member {
	return view.MembersWhere(v, func(m view.Member) bool { return v.HostOf(m) == h })
}

// misaddressedMembers returns the members whose peer URL names a host with another scheme or
// port than the inventory gives it.
func misaddressedMembers(v view.View, name string) []view.Member {
	return view.MembersWhere(v, func(m view.Member) bool {
		return v.HostOf(m) == name && !guard.HasStandardPeerURL(v, m)
	})
}

// MemberToRemove returns the member that "removeMember HOST" is about: the one at the host's peer
// URL, or else the only one that was announced for the host with a wrong scheme or port and
// has never started.
func MemberToRemove(v view.View, name string) (view.Member, bool) {
	if m, ok := v.At(name); ok {
		return m, true
	}
	if near := misaddressedMembers(v, name); len(near) == 1 && !near[0].Started() {
		return near[0], true
	}
	return view.Member{}, false
}

// refuseAmbiguousHost refuses to remove by host if the user may mean a member that the host does not
// stand for.
func refuseAmbiguousHost(v view.View, name string) error {
	m, listed := MemberToRemove(v, name)
	others := slices.DeleteFunc(misaddressedMembers(v, name), func(o view.Member) bool { return o.ID == m.ID })
	if (listed && len(others) > 0) || len(others) > 1 {
		hint := advice.Say("remove the member with the wrong URL by its ID: ").Join(removeCommands(v, others))
		return &plan.Refusal{
			Safeguard: safeguard.KnownHost, Host: name,
			Found: fmt.Sprintf("more than one member has a peer URL on %s: %s", name, guard.DescribeMembers(membersOn(v, name))),
			Hint:  hint,
		}
	}
	if listed {
		return nil
	}
	_, hasResident := view.MemberResidingOn(v, name) // then safeguard no-member says more
	if !hasResident && len(others) == 1 {
		hint := advice.Say("correct etcd_scheme or etcd_peer_port in the inventory, or remove the member by its ID: ").
			Join(removeCommands(v, others))
		return &plan.Refusal{
			Safeguard: safeguard.KnownHost, Host: name,
			Found: fmt.Sprintf("no member has the peer URL %s, but there is %s", v.PeerURL(name), guard.DescribeMembers(others)),
			Hint:  hint,
		}
	}
	if _, wasRemoved := v.Admin.Removed[name]; wasRemoved && step.HasLeftovers(v, name) {
		return nil
	}
	return refuseMistypedPeerURL(v, name)
}

// refuseMistypedPeerURL refuses if an unstarted member may have been meant for a host that has none.
func refuseMistypedPeerURL(v view.View, name string) error {
	strays := view.MembersWhere(v, func(m view.Member) bool { return !m.Started() && !guard.IsInInventory(v, m) })
	if len(strays) == 0 {
		return nil
	}
	hint := advice.Say("if that peer URL is mistyped, remove the member by its ID: ").Join(removeCommands(v, strays))
	return &plan.Refusal{
		Safeguard: safeguard.KnownHost, Host: name,
		Found: fmt.Sprintf("no member has the peer URL %s; these members match no host in the inventory: %s",
			v.PeerURL(name), guard.DescribeMembers(strays)),
		Hint: hint,
	}
}

func removeCommands(v view.View, members []view.Member) advice.Text {
	var all []advice.Text
	for _, m := range members {
		all = append(all, advice.Say("%s", guard.RemoveCommand(v, m)))
	}
	return advice.JoinTexts(all, ", or: ")
}
