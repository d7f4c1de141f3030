package sop

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
)

// A relocation is what is left to be done until the voters are on the hosts
// where they are to be, as a View shows it. Nothing of it is remembered: a run
// that was cut off, or given other hosts, goes on from what there is.
//
// The order is newcomers first, then references, then leadership, then the old
// members. So the cluster never has less to spare than at the start, each file is
// edited once, between two sets of living voters, and the leadership moves once.
// Two kinds of member do not wait for that: one that is dead, or proved to be
// wrong, is no help to anybody, and goes first; and a learner that nobody wants
// any more stands in the way of the next.
type relocation struct {
	to    []string // hosts that are to have the voters
	come  []string // those of them that have none yet, one that is pending first
	leave []string // living voters that are to go: followers first, the leader last
	lost  []string // voters that go before anybody comes
	drop  []string // learners that nobody wants any more
	rest  []string // former members' hosts with something left on them or in the inventory
	again []string // those to come on which the data of a former member is left
	stamp string   // names what is set aside
	// clients is how long those are waited for that know nobody but a member that is to
	// go; Brief where nobody looks for them.
	clients Patience
	// outlived are the alarms of members that are gone, or are lost: to be taken
	// back before anybody comes.
	outlived []Alarm
}

// mostVoters is how many voters there are at most, for the time of a relocation
// too: each write waits for a majority of them.
const mostVoters = 7

// relocate compares the members with the hosts where they are to be. Voters on
// the hosts in wrong are lost although they answer.
func (v View) relocate(to []string, stamp string, wrong ...string) relocation {
	r := relocation{to: to, stamp: stamp}
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		wanted := slices.Contains(to, h)
		switch {
		case m.Learner && !wanted:
			r.drop = append(r.drop, h)
		case m.Learner:
			r.come = append(r.come, h)
		case wanted:
		case !v.Alive(m) || slices.Contains(wrong, h):
			r.lost = append(r.lost, h)
		default:
			r.leave = append(r.leave, h)
		}
	}
	for _, h := range to {
		if _, listed := v.At(h); !listed {
			r.come = append(r.come, h)
			if v.hasOurs(h) {
				r.again = append(r.again, h)
			}
		}
	}
	for _, h := range v.Wanted.Hosts {
		if _, listed := v.At(h.Name); !listed && !slices.Contains(to, h.Name) && v.wasOurs(h.Name) {
			r.rest = append(r.rest, h.Name)
		}
	}
	return r
}

// wasOurs reports whether a host that is no member was one, or was about to be
// one: this admin host has said so, or the host's own data does.
func (v View) wasOurs(name string) bool {
	_, removed := v.Admin.Removed[name]
	_, added := v.Admin.Added[name]
	if removed || added {
		return true
	}
	h, _ := v.Host(name)
	return v.hasOurs(name) || len(h.Facts.Dirs[v.Spec(name).DataDir].Aside) > 0
}

// hasOurs reports whether data of this cluster is on a host.
func (v View) hasOurs(name string) bool {
	h, _ := v.Host(name)
	who, err := Identify(logOf(h.Facts, v.Spec(name)))
	return err == nil && who.Cluster == v.ownID()
}

// came reports whether a host's member is none of those that were there before: it was
// added from here, or within a day from another admin host.
func (v View) came(name string) bool {
	_, ours := v.Admin.Added[name]
	return ours || v.addedWithin(name, 24*time.Hour)
}

// cameFromElsewhere is came for a member that was not added from here.
func (v View) cameFromElsewhere(name string) bool {
	_, ours := v.Admin.Added[name]
	return !ours && v.came(name)
}

// addedWithin reports whether a host's member was added no longer ago than that, from
// whatever admin host. Other ones' journals are not here, but its ID tells: where that of
// a founder has the token in it, that of one who is added has the second
// (server/etcdserver/api/membership, computeMemberID).
func (v View) addedWithin(name string, d time.Duration) bool {
	if added, ours := v.Admin.Added[name]; ours && v.Taken.Sub(added) < d {
		return true
	}
	m, listed := v.At(name)
	if !listed {
		return false
	}
	urls := strings.Join(slices.Sorted(slices.Values(m.PeerURLs)), "")
	latest := v.Taken.Add(time.Minute) // the member that added it may have been ahead of us
	for at := latest.Unix(); at > v.Taken.Add(-d).Unix(); at-- {
		if expectedMember(urls, strconv.FormatInt(at, 10)) == m.ID {
			return true
		}
	}
	return false
}

// about are the hosts that it is about.
func (r relocation) about() []string {
	all := slices.Concat(r.to, r.leave, r.lost, r.drop, r.rest)
	slices.Sort(all)
	return slices.Compact(all)
}

// A turn is some newcomers and the old members that go for them.
type turn struct{ come, leave []string }

// turns splits a relocation so that there are not too many voters at any time,
// and between two turns no fewer than there are to be or were.
func (r relocation) turns(voters int) []turn {
	come, leave, n := r.come, r.leave, voters-len(r.lost)
	least := max(len(r.to), min(n, mostVoters-2))
	var all []turn
	for len(come) > 0 || len(leave) > 0 {
		room := mostVoters - n
		if room < 1 && n-1 < least || len(leave) == 0 {
			room = max(room, 1) // more than is good, for a while
		}
		c := max(0, min(len(come), room))
		n += c
		l := len(leave)
		if c < len(come) { // others are to come
			l = max(0, min(l, n-least))
		}
		n -= l
		all = append(all, turn{come: come[:c], leave: leave[:l]})
		come, leave = come[c:], leave[l:]
	}
	return all
}

// plan gives the steps.
func (r relocation) plan(v View) Plan {
	var plan Plan
	stage := func(title, h string, steps ...Step) {
		if len(steps) > 0 {
			if h != "" {
				title += ": " + h
			}
			plan.Stages = append(plan.Stages, Stage{title, steps})
		}
	}
	refresh := func(title, h string, c change) {
		refs := v.refreshmentOf(c)
		plan.Needs, plan.Warnings = append(plan.Needs, refs.needs...), append(plan.Warnings, refs.warnings()...)
		stage(title, h, refs.steps()...)
	}
	saved := false
	save := func(made Condition) []Step { // once, before the first change of members that is left to make
		if saved {
			return nil
		}
		saved = true
		return []Step{snapshotBefore(made, v, r.lost...)}
	}
	out := func(h string) {
		if hv, ok := v.Host(h); ok && hv.Reachable() {
			stage("stop etcd and set its data aside", h, retire(v, h, r.stamp)...)
		} else {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s cannot be reached, so its etcd is not stopped and its data is left in "+
				"place; run purgeHost %s when the host is back", h, h))
		}
		if _, in := v.Wanted.Host(h); in {
			stage("remove from the inventory", h, strike(h))
		}
	}
	quiet := func(of Member) { // at once: under CORRUPT nothing is written
		for _, a := range r.outlived {
			if a.Member == of.ID {
				stage("disarm the alarm", "member "+ID(a.Member), disarm(v, a))
			}
		}
	}
	for _, a := range r.outlived {
		if _, listed := v.ByID(a.Member); !listed {
			quiet(Member{ID: a.Member})
		}
	}
	// Those who were added from another admin host come into the inventory before anybody
	// goes: it may have the old hosts alone here, and the last of a group is not taken out.
	for _, h := range r.to {
		if _, in := v.Wanted.Host(h); !in && !slices.Contains(r.come, h) {
			stage("add to the inventory", h, enlist(h))
		}
	}
	for _, h := range r.again { // as a member of its own, with data of its own
		stage("stop etcd and set its data aside", h, retire(v, h, r.stamp)...)
	}
	for _, h := range r.rest {
		if v.leftovers(h) {
			stage("stop etcd and set its data aside", h, retire(v, h, r.stamp)...)
		}
		stage("remove from the inventory", h, strike(h))
	}
	for _, h := range r.drop {
		m, _ := v.At(h)
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("the learner on %s is removed because its host is not one of the given hosts", h))
		stage("remove the learner", h, giveUp(v, m))
		out(h)
	}
	var install []Step
	for _, h := range r.come {
		install = append(install, installEtcd(v, h)...)
	}
	stage("install etcd", "", abreast(install)...)
	for _, h := range r.lost {
		m, _ := v.At(h)
		var more []Safeguard
		if !v.Alive(m) {
			more = append(more, r.stillLost(m.ID), lostToAll(h))
		}
		// A learner that is to stay cannot be promoted before this one is gone.
		steps := insteadIn(expel(v, m, r.to, more...), noAlarmBut(r.outlived), everyVoterAnswers(r.lost...), nothingPending(slices.Concat(r.come, []string{h})...))
		if v.Alive(m) && len(r.outlived) == 0 { // proved to be wrong; under its alarm nobody is served
			refresh("remove from the endpoint lists", h, change{without: slices.Concat(r.lost, r.drop)})
		}
		stage("remove the member", h, slices.Concat(save(isGone(m.ID)), steps)...)
		quiet(m)
		out(h)
	}
	gone, here := slices.Concat(r.lost, r.drop), []string(nil)
	final, asked := "", false // the old member that goes last
	if n := len(r.leave); n > 0 {
		final = r.leave[n-1]
	}
	for _, h := range r.leave { // nobody would see it later either, and wait for it
		if hv, ok := v.Host(h); ok && !hv.Reachable() && r.clients != Brief {
			m, _ := v.At(h)
			unseen := r.noneLeftBehind(m, h, h == final)
			unseen.Passing = Brief
			plan.Needs = append(plan.Needs, unseen)
		}
	}
	for _, t := range r.turns(len(v.Voters())) {
		for _, h := range t.come {
			stage("add as learner", h, append(save(votes(h)), announce(h))...)
			stage("add to the inventory", h, enlist(h))
			stage("start the new member", h, startJoining(v, h)...)
			stage("promote to voter", h, promote(v, h)...)
		}
		here = append(here, t.come...)
		gone = append(gone, t.leave...)
		refresh("switch the endpoint lists", "", change{without: slices.Clone(gone), with: slices.Clone(here), parting: t.leave})
		// Whoever knows the old members alone has to ask for the others while two of them live.
		last, _ := v.Host(final) // where it is out of reach, Patroni's own time to ask is waited for
		asks := !asked && len(t.leave) > 0 && t.leave[0] != final && last.Reachable() && len(v.patronis()) > 0 && r.strangers(v, here)
		leader, led := v.Leader()
		if from := v.HostOf(leader); led && (slices.Contains(t.leave, from) || asks && from == final) {
			stage("transfer the leadership", "", Step{ID: StepTransferLeader, Title: "transfer the leadership", Act: MoveLeader{From: from, To: r.to}, Until: leadsOn(r.to...),
				Patience: Electing, Etcd: true, Needs: changeNeeds("", hasHeir(from, r.to...))})
		}
		if asks {
			stage("make Patroni reload the member list", final, askAgain(v, final, r.leave)...)
			asked = true
		}
		for _, h := range t.leave {
			m, _ := v.At(h)
			steps := expel(v, m, r.to, r.keepsAsMuch(m.ID))
			if r.clients != Brief {
				for i := range steps {
					steps[i] = guarded(steps[i], r.noneLeftBehind(m, h, h == final))
				}
			}
			stage("remove the member", h, slices.Concat(save(isGone(m.ID)), steps)...)
			out(h)
		}
	}
	if len(r.come) == 0 && len(r.leave) == 0 {
		refresh("update the endpoint lists", "", change{without: slices.Concat(r.lost, r.drop)})
	}
	for _, h := range r.to { // what a run that was cut off has left to do
		if slices.Contains(r.come, h) {
			continue
		}
		if hv, ok := v.Host(h); ok && hv.Reachable() {
			stage("finish", h, append(joined(v, h), enlist(h))...)
		}
	}
	plan.Expected = r.expected(v)
	return plan
}

// strangers reports whether some of those that stay have a voter once newcomers are
// here, and no Patroni need know any of them.
func (r relocation) strangers(v View, here []string) bool {
	staying := len(here) > 0
	for _, h := range r.to {
		m, listed := v.At(h)
		if !listed || m.Learner {
			continue
		}
		staying = true
		if !v.addedLately(h) {
			return false
		}
	}
	return staying
}

// needs are the safeguards before the first change.
func (r relocation) needs(v View, common []Safeguard) []Safeguard {
	needs := append(common, inventoryWritable(), everyVoterAnswers(r.lost...))
	for _, h := range r.come {
		needs = append(needs, slices.DeleteFunc(newcomerNeeds(v, h), func(s Safeguard) bool {
			return s.Name == "blank-host" && slices.Contains(r.again, h) // it will be
		})...)
	}
	if len(r.lost) == 0 {
		for _, h := range r.come {
			needs = append(needs, canPromote(h))
		}
	}
	for _, h := range r.lost {
		m, _ := v.At(h)
		needs = append(needs, canRemove(m.ID), lostToAll(h))
	}
	for _, h := range slices.Concat(r.leave, r.lost, r.drop, r.rest, r.again) {
		if _, listed := v.At(h); !listed {
			needs = append(needs, noMember(h))
		}
	}
	if len(r.come) > 0 && len(r.leave) > 0 && v.large() {
		needs = append(needs, dataCompared())
	}
	needs = append(needs, r.enough())
	return append(needs, membersReachable(v, slices.Concat(r.come, r.lost, r.drop)...)...)
}

// enough: the new set bears a failure, or as many as there are to spare now.
func (r relocation) enough() Safeguard {
	return Safeguard{Name: "spare", Show: "etcdctl endpoint status --cluster",
		Risk: "the cluster will tolerate no failure: one more failed member stops all writes",
		Holds: func(v View) error {
			if after := (Votes{Voters: len(r.to)}); after.Spare() < 1 && after.Spare() < v.Votes().Spare() {
				return &Refusal{Found: fmt.Sprintf("a cluster of %d voters tolerates no failure", len(r.to)), Needed: "a cluster that still tolerates one failure", Hint: "give one more host, or add -waive=spare"}
			}
			return nil
		}}
}

// keepsAsMuch: after the removal something may still fail, or as much as before it or in the
// end.
func (r relocation) keepsAsMuch(id uint64) Safeguard {
	s := keepsSpare(id)
	lowers := s.Holds
	s.Holds = func(v View) error {
		n := v.Votes()
		if (Votes{Voters: n.Voters - 1, Dead: n.Dead}).Spare() >= min(n.Spare(), Votes{Voters: len(r.to)}.Spare()) {
			return nil
		}
		return lowers(v)
	}
	return s
}

// stillLost: a member that goes before anybody comes, because it did not answer,
// has not come back meanwhile; or it can be spared all the same.
func (r relocation) stillLost(id uint64) Safeguard {
	s := r.keepsAsMuch(id)
	lowers := s.Holds
	s.Holds = func(v View) error {
		err := lowers(v)
		var ref *Refusal
		if errors.As(err, &ref) {
			ref.Found = "the member answers again; " + ref.Found
			ref.Hint = "run the same command again: an available member is removed only after the new one is promoted"
		}
		return err
	}
	return s
}

// lostToAll: a member that goes as a dead one, because it did not answer us, does not
// answer the others either. Behind a firewall it would be a living one. Its own host tells,
// or where that is out of reach too, the others' hosts.
func lostToAll(name string) Safeguard {
	return Safeguard{Name: "silent-members", Show: "systemctl status etcd; nc -z HOST PEER_PORT", Risk: "a member that still serves other clients is " +
		"removed, and the cluster tolerates one failure fewer",
		Holds: func(v View) error {
			m, listed := v.At(name)
			h, _ := v.Host(name)
			lives := v.reachedByPeers(name)
			if h.Reachable() { // what runs there may be another cluster's
				lives = slices.Contains(v.silent(), name) && v.hasOurs(name)
			}
			if !listed || v.Alive(m) || !lives {
				return nil
			}
			return v.tooSilent([]string{name}, "a member that is unreachable for the other members too").or(nil)
		}}
}

// reachedByPeers reports whether the host of a living voter reaches the peer port of another
// host.
func (v View) reachedByPeers(name string) bool {
	return slices.ContainsFunc(v.LivingVoters(), func(m Member) bool {
		h, _ := v.Host(v.HostOf(m))
		problem, asked := h.Facts.Dials[dialable(v.PeerURL(name))]
		return asked && problem == ""
	})
}

// back is the command that takes a relocation back, as long as nobody is gone
// who would be missed; empty when it only goes forward.
func (r relocation) back(v View) string {
	var old []string
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		if !slices.Contains(r.to, h) || !v.came(h) {
			old = append(old, h)
		}
	}
	old = slices.DeleteFunc(old, func(h string) bool { return slices.Contains(r.lost, h) })
	if len(r.leave) == 0 || len(old) < len(r.to) || len(old)%2 == 0 {
		return ""
	}
	slices.Sort(old)
	return "migrate " + strings.Join(old, ",")
}

const (
	// copyRate is what a newcomer is expected to receive the database with, in
	// bytes a second: half of what a link of 1 Gbit/s carries.
	copyRate = 60 << 20
	// perNewcomer and perRemoval are what steps take besides, over SSH.
	perNewcomer = 8 * time.Second
	perRemoval  = 6 * time.Second
)

// copying is the size of the largest database, and how long a newcomer is expected
// to receive it.
func (v View) copying() (size int64, took time.Duration) {
	for _, l := range v.Looks {
		size = max(size, l.DBSize)
	}
	return size, time.Duration(float64(size) / copyRate * float64(time.Second))
}

// expected tells how long it may take, from the size of the data.
func (r relocation) expected(v View) string {
	size, copying := v.copying()
	gone := len(r.leave) + len(r.lost) + len(r.drop)
	each := max(copying, HealthInterval+settledMargin) + perNewcomer
	total := copying + time.Duration(len(r.come))*each + time.Duration(gone)*perRemoval
	return fmt.Sprintf("about %v: a snapshot of %s at %s per second, %s at %v each, %s at %v each",
		total.Round(time.Second), Bytes(size), Bytes(copyRate), counted(len(r.come), "new member"), each.Round(time.Second), counted(gone, "removal"), perRemoval)
}

func counted(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// --- who would be left behind ---

// noneLeftBehind: nobody is connected to a member that is to go, and to no other. Who was
// started with its endpoint alone, and never asks for others, would have none left.
//
// A client is told by its address, and is taken to be connected to all members that it
// knows, as etcd's own is. Before the last old member goes one that has more connections
// to that than to any of the new ones is counted too: others behind its address may have
// followed. That Patroni knows the new ones has a safeguard of its own, and vip-manager is
// restarted where its list is spent, so PostgreSQL hosts whose files are refreshed are
// passed over.
func (r relocation) noneLeftBehind(m Member, name string, last bool) Safeguard {
	return Safeguard{Name: "stale-clients", Show: "ss -tn state established sport = :2379", Passing: r.clients, Also: slices.Concat(r.leave, r.to),
		Risk: "these clients have no working endpoint until they are restarted with the new endpoints",
		Holds: func(v View) error {
			if isGone(m.ID)(v) == nil {
				return nil
			}
			if _, err := v.facts(name); err != nil && !v.Alive(m) {
				return &Refusal{certain: true, Host: name, Found: "the member is down, so its clients cannot be listed: " + err.Error(), Needed: "a list of the member's client connections",
					Hint: "run the same command again: a member that is down is removed first"}
			} else if err != nil {
				return &Refusal{Host: name, Found: "the member's clients cannot be listed: " + err.Error(), Needed: "a list of the member's client connections",
					Hint: "make the host reachable, or accept that its clients may lose access: -waive=stale-clients"}
			}
			if h, _ := v.Host(name); len(h.asked.Callers) == 0 {
				return fmt.Errorf("the client connections of %s have not been listed yet", name)
			}
			most := map[string]int{}
			for _, o := range v.Voters() {
				if o.ID == m.ID {
					continue
				}
				for from, n := range v.callersOf(v.HostOf(o)) {
					most[from] = max(most[from], n)
				}
			}
			var found []string
			for from, n := range v.callersOf(name) {
				if n > most[from] && (last || most[from] == 0) && !v.lookedAfter(from) {
					found = append(found, fmt.Sprintf("%s (%s)", from, counted(n-most[from], "connection")))
				}
			}
			if len(found) == 0 {
				return nil
			}
			slices.Sort(found)
			return &Refusal{Host: name, Found: "these clients are connected only to this member: " + strings.Join(found, ", "), Needed: "clients that have the endpoints of the remaining members",
				Hint: "restart the clients with the new endpoints, or accept that they lose access: -waive=stale-clients"}
		}}
}

// callersOf counts who was connected to the clients' port of a host's member when that was
// asked last, by address: not the member itself, and not us.
func (v View) callersOf(name string) map[string]int {
	h, _ := v.Host(name)
	f, count := h.Facts, map[string]int{}
	for _, c := range f.Callers[v.Spec(name).ClientPort] {
		from := hostPart(c)
		if from == name || from == v.Spec(name).Addr || isLoopback(from) || slices.Contains(f.Addrs, from) || slices.Contains(v.Admin.Connections, c) {
			continue
		}
		count[from]++
	}
	return count
}

// lookedAfter reports whether an address is a PostgreSQL host's whose clients of
// this cluster are refreshed by us.
func (v View) lookedAfter(address string) bool {
	for _, p := range v.Wanted.Postgres {
		facts, err := v.facts(p.Host)
		if err != nil || p.Host != address && !slices.Contains(facts.Addrs, address) {
			continue
		}
		f := facts.Files[PatroniConf.Path()]
		return f.Exists && v.meets(p.Host, PatroniConf, f.Content) && v.unitRuns(p.Host, config.PatroniUnit)
	}
	return false
}

// targets says what is wrong with a list of hosts that are to have the voters.
func targets(hosts []string) error {
	var seen []string
	if len(hosts) == 1 && hosts[0] == "" {
		hosts = nil
	}
	for _, h := range hosts {
		switch err := validHost(h); {
		case h == "":
			return errors.New("the list of hosts contains an empty name")
		case err != nil:
			return err
		case slices.Contains(seen, h):
			return fmt.Errorf("%s is given twice", h)
		}
		seen = append(seen, h)
	}
	if len(seen) == 0 {
		return errors.New("no host is given")
	}
	return nil
}
