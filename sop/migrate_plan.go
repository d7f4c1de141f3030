package sop

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A relocation is the work that remains until the voters are on the target hosts. It is
// computed from a View and never stored, so a run that was interrupted, or is given different
// hosts, continues from the current state.
//
// The order is: add the new members, update the endpoint lists, transfer the leadership,
// remove the old members. In this order the cluster never tolerates fewer failures than at the
// start, each file is edited once while both sets of voters are running, and the leadership
// moves once.
//
// Two kinds of member are removed first. One is a voter that is dead or whose data is proven
// to be corrupt, because it is of no use to the cluster. The other is a learner that is no
// longer wanted, because it blocks the next learner.
type relocation struct {
	to    []string // target hosts of the voters
	come  []string // target hosts without a voter, a pending one first
	leave []string // live voters to remove: followers first, the leader last
	lost  []string // voters to remove before any member is added
	drop  []string // learners that are no longer wanted
	rest  []string // former members' hosts that still have files or an inventory entry
	again []string // hosts in come that still have a former member's data
	stamp string   // timestamp in the names of data that is set aside
	// clients is the timeout for clients that are connected only to a member that will be
	// removed. Brief means that clients are not checked.
	clients Patience
	// outlived lists the alarms of members that are already removed or are in lost. They are
	// disarmed before any member is added.
	outlived []Alarm
}

// mostVoters is the maximum number of voters, even during a relocation. Every write waits for
// a majority of them.
const mostVoters = 7

// relocate compares the member list with the target hosts. Voters on the hosts in wrong count
// as lost although they respond.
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

// wasOurs reports whether a host without a member had one, or was about to get one, according
// to this admin host's journals or to the data on the host.
func (v View) wasOurs(name string) bool {
	_, removed := v.Admin.Removed[name]
	_, added := v.Admin.Added[name]
	if removed || added {
		return true
	}
	h, _ := v.Host(name)
	return v.hasOurs(name) || len(h.Facts.Dirs[v.Spec(name).DataDir].Aside) > 0
}

// hasOurs reports whether a host has data of this cluster.
func (v View) hasOurs(name string) bool {
	h, _ := v.Host(name)
	who, err := Identify(logOf(h.Facts, v.Spec(name)))
	return err == nil && who.Cluster == v.ownID()
}

// came reports whether the member on a host is new: it was added from this admin host, or from
// another admin host within the last day.
func (v View) came(name string) bool {
	_, ours := v.Admin.Added[name]
	return ours || v.addedWithin(name, 24*time.Hour)
}

// cameFromElsewhere is like came, but only for members that were not added from this admin
// host.
func (v View) cameFromElsewhere(name string) bool {
	_, ours := v.Admin.Added[name]
	return !ours && v.came(name)
}

// addedWithin reports whether the member on a host was added within the last d, from any admin
// host. The journals of other admin hosts are not available, so it uses the member ID. etcd
// derives the ID of an initial member from the cluster token, and the ID of an added member
// from the time in seconds (server/etcdserver/api/membership, computeMemberID).
func (v View) addedWithin(name string, d time.Duration) bool {
	if added, ours := v.Admin.Added[name]; ours && v.Taken.Sub(added) < d {
		return true
	}
	m, listed := v.At(name)
	if !listed {
		return false
	}
	urls := strings.Join(slices.Sorted(slices.Values(m.PeerURLs)), "")
	latest := v.Taken.Add(time.Minute) // the clock of the member that added it may be ahead
	for at := latest.Unix(); at > v.Taken.Add(-d).Unix(); at-- {
		if expectedMember(urls, strconv.FormatInt(at, 10)) == m.ID {
			return true
		}
	}
	return false
}

// about returns all hosts that the relocation involves.
func (r relocation) about() []string {
	all := slices.Concat(r.to, r.leave, r.lost, r.drop, r.rest)
	slices.Sort(all)
	return slices.Compact(all)
}

// A turn is a batch of new members, and the old members that they replace.
type turn struct{ come, leave []string }

// turns splits a relocation into batches, so that there are never too many voters. Between two
// turns, the number of voters stays at or above the target number and the original number, the
// latter capped at mostVoters-2.
func (r relocation) turns(voters int) []turn {
	come, leave, n := r.come, r.leave, voters-len(r.lost)
	least := max(len(r.to), min(n, mostVoters-2))
	var all []turn
	for len(come) > 0 || len(leave) > 0 {
		room := mostVoters - n
		if room < 1 && n-1 < least || len(leave) == 0 {
			room = max(room, 1) // temporarily exceed mostVoters
		}
		c := max(0, min(len(come), room))
		n += c
		l := len(leave)
		if c < len(come) { // more members are added in a later turn
			l = max(0, min(l, n-least))
		}
		n -= l
		all = append(all, turn{come: come[:c], leave: leave[:l]})
		come, leave = come[c:], leave[l:]
	}
	return all
}

// plan returns the steps of the relocation.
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
	save := func(made Condition) []Step { // one snapshot, before the first remaining membership change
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
			plan.warnOfFollowUp(fmt.Sprintf("%s cannot be reached, so its etcd is not stopped and its data is left in "+
				"place; run purgeHost %s when the host is back", h, h))
		}
		if _, in := v.Wanted.Host(h); in {
			stage("remove from the inventory", h, strike(h))
		}
	}
	quiet := func(of Member) { // right after the removal: a CORRUPT alarm blocks all writes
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
	// Members that were added from another admin host are added to the inventory before any
	// host is removed from it. This copy of the inventory may list only the old hosts, and the
	// last host of a group cannot be removed.
	for _, h := range r.to {
		if _, in := v.Wanted.Host(h); !in && !slices.Contains(r.come, h) {
			stage("add to the inventory", h, enlist(h))
		}
	}
	for _, h := range r.again { // the host gets a new member, with new data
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
		// Allow a learner on a target host: it cannot be promoted until this member is
		// removed.
		steps := insteadIn(expel(v, m, r.to, more...), noAlarmBut(r.outlived), everyVoterAnswers(r.lost...), nothingPending(slices.Concat(r.come, []string{h})...))
		if v.Alive(m) && len(r.outlived) == 0 { // its data is corrupt; under an alarm no client is served anyway
			refresh("remove from the endpoint lists", h, change{without: slices.Concat(r.lost, r.drop)})
		}
		stage("remove the member", h, slices.Concat(save(isGone(m.ID)), steps)...)
		quiet(m)
		out(h)
	}
	gone, here := slices.Concat(r.lost, r.drop), []string(nil)
	final, asked := "", false // the old member that is removed last
	if n := len(r.leave); n > 0 {
		final = r.leave[n-1]
	}
	for _, h := range r.leave { // refuse now: its clients could not be listed later either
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
			plan.Warnings = append(plan.Warnings, uncreatedFiles(v, h)...)
			stage("start the new member", h, startJoining(v, h)...)
			stage("promote to voter", h, promote(v, h)...)
		}
		here = append(here, t.come...)
		gone = append(gone, t.leave...)
		refresh("switch the endpoint lists", "", change{without: slices.Clone(gone), with: slices.Clone(here), parting: t.leave})
		// A Patroni that knows only the old members must reload the member list while two of
		// them are still running.
		last, _ := v.Host(final) // if it is unreachable, wait for Patroni's periodic reload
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
	for _, h := range r.to { // finish what an interrupted run left undone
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

// strangers reports whether, once the hosts in here are added, the target hosts have voters
// and Patroni may know none of them.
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

// needs returns the safeguards that are checked before the first change.
func (r relocation) needs(v View, common []Safeguard) []Safeguard {
	needs := append(common, inventoryWritable(), everyVoterAnswers(r.lost...))
	for _, h := range r.come {
		needs = append(needs, slices.DeleteFunc(newcomerNeeds(v, h), func(s Safeguard) bool {
			return s.Name == "blank-host" && slices.Contains(r.again, h) // the plan sets the old data aside first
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

// enough checks that the target cluster tolerates one failure, or as many as the cluster does
// now.
func (r relocation) enough() Safeguard {
	return waivable(Safeguard{Name: "spare", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			if after := (Votes{Voters: len(r.to)}); after.Spare() < 1 && after.Spare() < v.Votes().Spare() {
				return &Refusal{Found: fmt.Sprintf("a cluster of %s tolerates no failure", counted(len(r.to), "voter")), Needed: "a cluster that still tolerates one failure", Hint: "give one more host, or add -waive=spare"}
			}
			return nil
		}})
}

// keepsAsMuch checks that after the removal the cluster tolerates one failure, or as many as
// before the removal, or as many as the target cluster.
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

// stillLost checks that a member that is removed first, because it did not respond, has not
// come back. If it has, the removal must satisfy keepsAsMuch.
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

// lostToAll checks that a member that is removed as dead, because it did not respond to
// etcdrill, is also unreachable for the other members. It may be alive behind a firewall. The
// check uses the member's own host or, if that is unreachable too, the other members' hosts.
func lostToAll(name string) Safeguard {
	return waivable(Safeguard{Name: "silent-members", Show: "systemctl status etcd; nc -z HOST PEER_PORT",
		Holds: func(v View) error {
			m, listed := v.At(name)
			h, _ := v.Host(name)
			lives := v.reachedByPeers(name)
			if h.Reachable() { // the etcd there may belong to another cluster
				lives = slices.Contains(v.silent(), name) && v.hasOurs(name)
			}
			if !listed || v.Alive(m) || !lives {
				return nil
			}
			return v.tooSilent([]string{name}, "a member that is unreachable for the other members too").or(nil)
		}})
}

// reachedByPeers reports whether the host of any live voter can connect to the peer port of
// the named host.
func (v View) reachedByPeers(name string) bool {
	return slices.ContainsFunc(v.LivingVoters(), func(m Member) bool {
		h, _ := v.Host(v.HostOf(m))
		problem, asked := h.Facts.Dials[dialable(v.PeerURL(name))]
		return asked && problem == ""
	})
}

// back returns the command that rolls a relocation back. It returns "" if no rollback is
// possible, because old members that it would need are gone.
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
	// copyRate is the expected rate at which a new member receives the database, in bytes per
	// second: half the capacity of a 1 Gbit/s link.
	copyRate = 60 << 20
	// perNewcomer and perRemoval are the expected times of the other steps, over SSH.
	perNewcomer = 8 * time.Second
	perRemoval  = 6 * time.Second
)

// copying returns the size of the largest database, and the time that a new member is expected
// to need to receive it.
func (v View) copying() (size int64, took time.Duration) {
	for _, l := range v.Looks {
		size = max(size, l.DBSize)
	}
	return size, time.Duration(float64(size) / copyRate * float64(time.Second))
}

// expected describes the estimated duration, based on the size of the database.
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

// --- clients that would lose access ---

// noneLeftBehind checks that no client is connected only to a member that will be removed. A
// client that was started with that endpoint alone, and never discovers others, would have no
// endpoint left.
//
// Clients are identified by address. A client is assumed to connect to every member that it
// knows, as etcd's own client does. Before the last old member is removed, an address also
// counts if it has more connections to that member than to any new one, because only some of
// the clients behind it may have switched.
//
// PostgreSQL hosts whose files etcdrill updates are skipped. A separate safeguard checks that
// Patroni knows the new members, and vip-manager is restarted if none of its endpoints would
// remain.
func (r relocation) noneLeftBehind(m Member, name string, last bool) Safeguard {
	return waivable(Safeguard{Name: "stale-clients", Show: "ss -tn state established sport = :2379", Passing: r.clients, Also: slices.Concat(r.leave, r.to),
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
		}})
}

// callersOf counts the connections to the client port of a host's member by source address, as
// last observed. It excludes connections from the host itself and from etcdrill.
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

// lookedAfter reports whether address belongs to a PostgreSQL host that runs Patroni on this
// cluster, and whose endpoint lists etcdrill updates.
func (v View) lookedAfter(address string) bool {
	return slices.ContainsFunc(v.patronis(), func(h string) bool { return h == address || v.hasAddr(h, address) })
}

// targets validates a list of target hosts.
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
