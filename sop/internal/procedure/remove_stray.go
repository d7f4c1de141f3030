package procedure

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Removal returns the procedure that removes what the user named: a host, or a member by its
// ID, name or peer URL. A host of the inventory takes precedence over a member of the same
// name. A word that is not a host of the inventory is never contacted.
//
// A member that is listed under the peer URL of a host of the inventory is removed with
// RemoveMember. Any other member is only taken off the member list: its peer URL may be
// mistyped and lead to an unrelated machine.
func Removal(ctx context.Context, s *observe.Site, word, stamp string) (plan.Procedure, error) {
	v, err := s.Observe(ctx, view.Scope{})
	if _, isHost := v.Wanted.Host(word); err == nil && !isHost && !v.Exists() { // the hosts' files say where the members listen
		v, err = s.Observe(ctx, view.Scope{AllHosts: true, NoClients: true})
	}
	if err != nil {
		return nil, err
	}
	if _, isHost := v.Wanted.Host(word); !isHost && len(MembersMatching(v, word)) == 0 {
		if r, ok := s.LastRemoval(word); ok {
			if _, replaced := v.At(r.Host); r.Interrupted && !replaced {
				return RemoveMember{Host: r.Host, Stamp: stamp}, nil
			}
			return removeStray{argument: word, id: r.ID, rerun: true}, nil
		}
	}
	return RemovalOf(v, word, stamp), nil
}

// memberIDPattern matches words that are taken for a member ID even if no member has it.
var memberIDPattern = regexp.MustCompile(`^(0x)?[0-9a-fA-F]{12,20}$`)

// RemovalOf is Removal without the knowledge of earlier runs.
func RemovalOf(v view.View, word, stamp string) plan.Procedure {
	if _, isHost := v.Wanted.Host(word); isHost {
		return RemoveMember{Host: word, Stamp: stamp}
	}
	called := MembersMatching(v, word)
	_, isMemberHost := v.At(word)
	switch {
	case len(called) > 1:
		return removeStray{argument: word}
	case len(called) == 1 && guard.IsInInventory(v, called[0]), len(called) == 1 && isMemberHost && v.HostOf(called[0]) == word:
		return RemoveMember{Host: v.HostOf(called[0]), Stamp: stamp}
	case len(called) == 1:
		return removeStray{argument: word, id: called[0].ID}
	case !isMemberHost && (memberIDPattern.MatchString(word) || strings.Contains(word, "://")):
		return removeStray{argument: word}
	}
	for _, h := range v.Wanted.Hosts { // a member has no name in the list until it has started
		if m, _ := v.At(h.Name); !m.Started() && v.MemberName(h.Name) == word && !isMemberHost {
			return RemoveMember{Host: h.Name, Stamp: stamp}
		}
	}
	return RemoveMember{Host: word, Stamp: stamp}
}

// MembersMatching returns the member with that ID, or else those with that name or peer URL.
func MembersMatching(v view.View, word string) []view.Member {
	if byID := view.MembersWhere(v, func(m view.Member) bool { return view.MatchesID(word, m.ID) }); len(byID) > 0 {
		return byID
	}
	return view.MembersWhere(v, func(m view.Member) bool { return m.Started() && m.Name == word || slices.Contains(m.PeerURLs, word) })
}

// misaddressedMembers returns the members whose peer URL names a host with another scheme or
// port than the inventory gives it.
func misaddressedMembers(v view.View, name string) []view.Member {
	return view.MembersWhere(v, func(m view.Member) bool { return v.HostOf(m) == name && !guard.HasStandardPeerURL(v, m) })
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
	if listed && len(others) > 0 || len(others) > 1 {
		return plan.Refuse("known-host", name, "remove the member with the wrong URL by its ID: "+removeCommands(v, others),
			"more than one member has a peer URL on %s: %s", name, guard.DescribeMembers(view.MembersWhere(v, func(o view.Member) bool { return v.HostOf(o) == name })))
	}
	if _, lives := view.MemberResidingOn(v, name); !listed && !lives && len(others) == 1 { // else safeguard no-member says more
		return plan.Refuse("known-host", name, "correct etcd_scheme or etcd_peer_port in the inventory, or remove the member by its ID: "+removeCommands(v, others),
			"no member has the peer URL %s, but there is %s", v.PeerURL(name), guard.DescribeMembers(others))
	}
	if _, resumed := v.Admin.Removed[name]; listed || resumed && step.HasLeftovers(v, name) {
		return nil
	}
	strays := view.MembersWhere(v, func(o view.Member) bool { return !o.Started() && !guard.IsInInventory(v, o) })
	if len(strays) == 0 {
		return nil
	}
	return plan.Refuse("known-host", name, "if that peer URL is mistyped, remove the member by its ID: "+removeCommands(v, strays),
		"no member has the peer URL %s; these members match no host in the inventory: %s", v.PeerURL(name), guard.DescribeMembers(strays))
}

func removeCommands(v view.View, members []view.Member) string {
	var all []string
	for _, m := range members {
		all = append(all, guard.RemoveCommand(v, m))
	}
	return strings.Join(all, ", or: ")
}

// removeStray removes a member that belongs to no host of the inventory. It neither reads
// nor changes the machine that the member's peer URL leads to.
type removeStray struct {
	argument string // as the user typed it
	id       uint64 // zero if word names no member, or several
	rerun    bool   // an earlier run removed it
}

// String implements Procedure.
func (p removeStray) String() string { return "removeMember " + p.argument }

func (p removeStray) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{ChangesVoters: func(v view.View) bool { return inEndpointLists(v.ByID(p.id)) }}
}

// Refuses returns an error if the word does not name exactly one member.
func (p removeStray) Refuses(v view.View) error {
	if _, listed := v.ByID(p.id); listed || p.rerun || !v.Exists() {
		return nil
	}
	if called := MembersMatching(v, p.argument); len(called) > 1 {
		var ids []string
		for _, m := range called {
			ids = append(ids, "removeMember "+view.ID(m.ID))
		}
		return plan.Refuse("known-host", "", "name one of them by its ID: "+strings.Join(ids, ", or: "), "%s is ambiguous: %s", p.argument, guard.DescribeMembers(called))
	}
	return plan.Refuse("known-host", "", "to list the members: status", "no member has the ID or peer URL %s", p.argument)
}

// Plan implements Procedure.
func (p removeStray) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, cmp.Or(restartHint(v), "to diagnose the cluster: status"))
	}
	m, listed := v.ByID(p.id)
	if !listed {
		return plan.Plan{Reached: []plan.Safeguard{guard.QuorumHolds(), guard.ClusterIDAsRecorded()}}, nil
	}
	h := v.HostOf(m)
	homes := slices.DeleteFunc(guard.ReachableHostNames(v), func(name string) bool { o, ok := view.MemberResidingOn(v, name); return !ok || o.ID != m.ID })
	pl := plan.Plan{Warnings: []string{guard.DescribeMembers([]view.Member{m}) + " belongs to no host of the inventory: etcd is not stopped and no data is set aside"}}
	for _, name := range homes {
		plan.WarnOfFollowUp(&pl, fmt.Sprintf("its data is on %s; to stop etcd there afterwards: removeMember %s", name, name))
	}
	// The journal says which hosts were removed, so it must not name one that has another member.
	shared := len(view.MembersWhere(v, func(o view.Member) bool { return v.HostOf(o) == h })) > 1
	act := plan.Expel{ID: m.ID}
	if m.Started() && !shared {
		act.Host = h
	}
	remove := plan.Step{ID: plan.StepRemoveMember, Title: "remove member " + view.ID(m.ID), Act: act, Until: guard.MemberGone(m.ID), Etcd: true}
	steps := []plan.Step{step.SnapshotBefore(guard.MemberGone(m.ID), v)}
	if view.IsJoining(m) { // no client knows it, and its vote was never cast
		remove.Needs = []plan.Safeguard{guard.QuorumHolds(), guard.OneClusterIgnoring(h), guard.SameMemberList(h), guard.CanRemove(m.ID), stillJoining(m.ID)}
		pl.Needs = append([]plan.Safeguard{guard.NotManagedByKubeadm(), guard.VotersAcceptCredentials(), guard.ClusterIDAsRecorded()}, remove.Needs...)
		if !m.Learner {
			remove.Needs = append(slices.Clip(remove.Needs), guard.SettledToRemove(m.ID))
		}
		pl.Stages = []plan.Stage{{Title: "remove the member", Steps: append(steps, remove)}}
		return step.UnlessDone(pl, v), nil
	}
	except := append(homes, h)
	pl.Parting, pl.GiveUp = except, "reloadConfig"
	beside := guard.NothingElsePending(m)
	pl.Needs = replaceSafeguards(RemoveMember{Host: h}.safeguards(v, m, true), guard.InventoryAgrees(except...), beside)
	leave := replaceStepSafeguards(removeVoter(v, m, nil, spareVoteSafeguards(v, m)...), beside)
	leave[len(leave)-1].Act = act
	if blocksDefragment(v, m, nil) {
		pl.Needs, leave = replaceSafeguards(pl.Needs, noAlarmButNoSpace()), replaceStepSafeguards(leave, noAlarmButNoSpace())
	}
	if shared {
		plan.WarnOfFollowUp(&pl, "another member has the same address, so the endpoint lists are not changed; afterwards run: reloadConfig")
	} else {
		refs := step.UpdateEndpoints(v, plan.EndpointChange{Without: []string{h}})
		pl.Needs = slices.Concat(pl.Needs, step.EndpointHostsReachable(v, except...), refs.Needs)
		pl.Warnings = append(pl.Warnings, refs.Warnings()...)
		pl.Stages = []plan.Stage{{Title: "remove from the endpoint lists", Steps: refs.Steps()}}
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "remove the member", Steps: append(steps, leave...)})
	return step.UnlessDone(pl, v), nil
}

// stillJoining checks that the member has not become a running voter since the plan was made.
func stillJoining(id uint64) plan.Safeguard {
	return plan.Safeguard{Name: "nothing-pending", Show: "etcdctl member list",
		Holds: func(v view.View) error {
			if m, ok := v.ByID(id); ok && !view.IsJoining(m) {
				return &plan.Refusal{Found: "member " + view.ID(id) + " has become a running voter", Needed: "a learner or an unstarted member", Hint: "run the same command again"}
			}
			return nil
		}}
}
