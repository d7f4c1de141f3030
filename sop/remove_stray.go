package sop

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Removal returns the procedure that removes what the user named: a host, or a member by its
// ID, name or peer URL. A host of the inventory takes precedence over a member of the same
// name. A word that is not a host of the inventory is never contacted.
//
// A member that is listed under the peer URL of a host of the inventory is removed with
// RemoveMember. Any other member is only taken off the member list: its peer URL may be
// mistyped and lead to an unrelated machine.
func (s *Site) Removal(ctx context.Context, word, stamp string) (Procedure, error) {
	v, err := s.Observe(ctx, Scope{})
	if _, isHost := v.Wanted.Host(word); err == nil && !isHost && !v.Exists() { // the hosts' files say where the members listen
		v, err = s.Observe(ctx, Scope{AllHosts: true, NoClients: true})
	}
	if err != nil {
		return nil, err
	}
	if _, isHost := v.Wanted.Host(word); !isHost && len(v.membersCalled(word)) == 0 {
		if r, ok := s.pastRemoval(word); ok {
			if _, replaced := v.At(r.host); r.interrupted && !replaced {
				return RemoveMember{Host: r.host, Stamp: stamp}, nil
			}
			return removeStray{word: word, id: r.id, rerun: true}, nil
		}
	}
	return v.removal(word, stamp), nil
}

// memberIDPattern matches words that are taken for a member ID even if no member has it.
var memberIDPattern = regexp.MustCompile(`^(0x)?[0-9a-fA-F]{12,20}$`)

// removal is Site.Removal without the knowledge of earlier runs.
func (v View) removal(word, stamp string) Procedure {
	if _, isHost := v.Wanted.Host(word); isHost {
		return RemoveMember{Host: word, Stamp: stamp}
	}
	called := v.membersCalled(word)
	_, isMemberHost := v.At(word)
	switch {
	case len(called) > 1:
		return removeStray{word: word}
	case len(called) == 1 && v.inInventory(called[0]), len(called) == 1 && isMemberHost && v.HostOf(called[0]) == word:
		return RemoveMember{Host: v.HostOf(called[0]), Stamp: stamp}
	case len(called) == 1:
		return removeStray{word: word, id: called[0].ID}
	case !isMemberHost && (memberIDPattern.MatchString(word) || strings.Contains(word, "://")):
		return removeStray{word: word}
	}
	for _, h := range v.Wanted.Hosts { // a member has no name in the list until it has started
		if m, _ := v.At(h.Name); !m.Started() && v.MemberName(h.Name) == word && !isMemberHost {
			return RemoveMember{Host: h.Name, Stamp: stamp}
		}
	}
	return RemoveMember{Host: word, Stamp: stamp}
}

// membersCalled returns the member with that ID, or else those with that name or peer URL.
func (v View) membersCalled(word string) []Member {
	if byID := v.some(func(m Member) bool { return spellsID(word, m.ID) }); len(byID) > 0 {
		return byID
	}
	return v.some(func(m Member) bool { return m.Started() && m.Name == word || slices.Contains(m.PeerURLs, word) })
}

// spellsID reports whether word is id, in hexadecimal as in etcdctl's tables or in decimal
// as in its JSON.
func spellsID(word string, id uint64) bool {
	hex, err := strconv.ParseUint(strings.TrimPrefix(word, "0x"), 16, 64)
	return err == nil && hex == id || word == strconv.FormatUint(id, 10)
}

// addressable reports whether m is listed under the peer URL that the inventory's scheme
// and port give for its host, so that the host stands for the member.
func (v View) addressable(m Member) bool {
	at, ok := v.At(v.HostOf(m))
	return ok && at.ID == m.ID
}

// inInventory reports whether m is listed under the peer URL of a host of the inventory.
func (v View) inInventory(m Member) bool {
	_, ok := v.Wanted.Host(v.HostOf(m))
	return ok && v.addressable(m)
}

// removeCommand returns the command that removes m and no other member.
func (v View) removeCommand(m Member) string { return "removeMember " + v.removalOperand(m) }

// removalOperand names a member for removeMember: by its host if the inventory has it, or else by its ID.
func (v View) removalOperand(m Member) string {
	if v.inInventory(m) {
		return v.HostOf(m)
	}
	return ID(m.ID)
}

// misaddressed returns the members whose peer URL names a host with another scheme or
// port than the inventory gives it.
func (v View) misaddressed(name string) []Member {
	return v.some(func(m Member) bool { return v.HostOf(m) == name && !v.addressable(m) })
}

// leaving returns the member that "removeMember HOST" is about: the one at the host's peer
// URL, or else the only one that was announced for the host with a wrong scheme or port and
// has never started.
func (v View) leaving(name string) (Member, bool) {
	if m, ok := v.At(name); ok {
		return m, true
	}
	if near := v.misaddressed(name); len(near) == 1 && !near[0].Started() {
		return near[0], true
	}
	return Member{}, false
}

// unclear refuses to remove by host if the user may mean a member that the host does not
// stand for.
func (v View) unclear(name string) error {
	m, listed := v.leaving(name)
	others := slices.DeleteFunc(v.misaddressed(name), func(o Member) bool { return o.ID == m.ID })
	if listed && len(others) > 0 || len(others) > 1 {
		return refuse("known-host", name, "remove the member with the wrong URL by its ID: "+v.removeCommands(others),
			"more than one member has a peer URL on %s: %s", name, describeMembers(v.some(func(o Member) bool { return v.HostOf(o) == name })))
	}
	if _, lives := v.livesOn(name); !listed && !lives && len(others) == 1 { // else safeguard no-member says more
		return refuse("known-host", name, "correct etcd_scheme or etcd_peer_port in the inventory, or remove the member by its ID: "+v.removeCommands(others),
			"no member has the peer URL %s, but there is %s", v.PeerURL(name), describeMembers(others))
	}
	if _, resumed := v.Admin.Removed[name]; listed || resumed && v.leftovers(name) {
		return nil
	}
	strays := v.some(func(o Member) bool { return !o.Started() && !v.inInventory(o) })
	if len(strays) == 0 {
		return nil
	}
	return refuse("known-host", name, "if that peer URL is mistyped, remove the member by its ID: "+v.removeCommands(strays),
		"no member has the peer URL %s; these members match no host in the inventory: %s", v.PeerURL(name), describeMembers(strays))
}

func (v View) removeCommands(members []Member) string {
	var all []string
	for _, m := range members {
		all = append(all, v.removeCommand(m))
	}
	return strings.Join(all, ", or: ")
}

func describeMembers(members []Member) string {
	var all []string
	for _, m := range members {
		role := "voter"
		if m.Learner {
			role = "learner"
		}
		if !m.Started() {
			role = "unstarted " + role
		}
		all = append(all, fmt.Sprintf("%s %s at %s", role, ID(m.ID), strings.Join(m.PeerURLs, ",")))
	}
	return strings.Join(all, "; ")
}

// removeStray removes a member that belongs to no host of the inventory. It neither reads
// nor changes the machine that the member's peer URL leads to.
type removeStray struct {
	word  string // as the user typed it
	id    uint64 // zero if word names no member, or several
	rerun bool   // an earlier run removed it
}

// String implements Procedure.
func (p removeStray) String() string { return "removeMember " + p.word }

func (p removeStray) traits() procedureTraits {
	return procedureTraits{changesVoters: func(v View) bool { return inEndpointLists(v.ByID(p.id)) }}
}

// Refuses returns an error if the word does not name exactly one member.
func (p removeStray) Refuses(v View) error {
	if _, listed := v.ByID(p.id); listed || p.rerun || !v.Exists() {
		return nil
	}
	if called := v.membersCalled(p.word); len(called) > 1 {
		var ids []string
		for _, m := range called {
			ids = append(ids, "removeMember "+ID(m.ID))
		}
		return refuse("known-host", "", "name one of them by its ID: "+strings.Join(ids, ", or: "), "%s is ambiguous: %s", p.word, describeMembers(called))
	}
	return refuse("known-host", "", "to list the members: status", "no member has the ID or peer URL %s", p.word)
}

// Plan implements Procedure.
func (p removeStray) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), "to diagnose the cluster: status"))
	}
	m, listed := v.ByID(p.id)
	if !listed {
		return Plan{Reached: []Safeguard{quorate(), sameCluster()}}, nil
	}
	h := v.HostOf(m)
	homes := slices.DeleteFunc(v.reachableNames(), func(name string) bool { o, ok := v.livesOn(name); return !ok || o.ID != m.ID })
	plan := Plan{Warnings: []string{describeMembers([]Member{m}) + " belongs to no host of the inventory: etcd is not stopped and no data is set aside"}}
	for _, name := range homes {
		plan.warnOfFollowUp(fmt.Sprintf("its data is on %s; to stop etcd there afterwards: removeMember %s", name, name))
	}
	// The journal says which hosts were removed, so it must not name one that has another member.
	shared := len(v.some(func(o Member) bool { return v.HostOf(o) == h })) > 1
	act := Expel{ID: m.ID}
	if m.Started() && !shared {
		act.Host = h
	}
	remove := Step{ID: StepRemoveMember, Title: "remove member " + ID(m.ID), Act: act, Until: isGone(m.ID), Etcd: true}
	steps := []Step{snapshotBefore(isGone(m.ID), v)}
	if m.pends() { // no client knows it, and its vote was never cast
		remove.Needs = []Safeguard{quorate(), ignoringStranger(h), sameList(h), canRemove(m.ID), stillPends(m.ID)}
		plan.Needs = append([]Safeguard{notKubeadm(), votersAdmit(), sameCluster()}, remove.Needs...)
		if !m.Learner {
			remove.Needs = append(slices.Clip(remove.Needs), settledToRemove(m.ID))
		}
		plan.Stages = []Stage{{"remove the member", append(steps, remove)}}
		return plan.ifOpen(v), nil
	}
	except := append(homes, h)
	plan.Parting, plan.GiveUp = except, "reloadConfig"
	beside := nothingBeside(m)
	plan.Needs = instead(RemoveMember{Host: h}.needs(v, m, true), inventoryAgrees(except...), beside)
	leave := insteadIn(expel(v, m, nil, v.spares(m)...), beside)
	leave[len(leave)-1].Act = act
	if v.inTheWay(m, nil) {
		plan.Needs, leave = instead(plan.Needs, onlyFull()), insteadIn(leave, onlyFull())
	}
	if shared {
		plan.warnOfFollowUp("another member has the same address, so the endpoint lists are not changed; afterwards run: reloadConfig")
	} else {
		refs := v.refreshmentOf(change{without: []string{h}})
		plan.Needs = slices.Concat(plan.Needs, membersReachable(v, except...), refs.needs)
		plan.Warnings = append(plan.Warnings, refs.warnings()...)
		plan.Stages = []Stage{{"remove from the endpoint lists", refs.steps()}}
	}
	plan.Stages = append(plan.Stages, Stage{"remove the member", append(steps, leave...)})
	return plan.ifOpen(v), nil
}

// stillPends checks that the member has not become a running voter since the plan was made.
func stillPends(id uint64) Safeguard {
	return Safeguard{Name: "nothing-pending", Show: "etcdctl member list",
		Holds: func(v View) error {
			if m, ok := v.ByID(id); ok && !m.pends() {
				return &Refusal{Found: "member " + ID(id) + " has become a running voter", Needed: "a learner or an unstarted member", Hint: "run the same command again"}
			}
			return nil
		}}
}
