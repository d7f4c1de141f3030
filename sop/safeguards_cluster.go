package sop

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// everyVoterAnswers requires that each voter responds when it is queried directly. A
// cluster-wide call hides a dead voter. Members on the hosts in except may be dead.
func everyVoterAnswers(except ...string) Safeguard {
	return waivable(Safeguard{Name: "voters-answer", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			var all refusals
			for _, m := range v.Voters() {
				if h := v.HostOf(m); !slices.Contains(except, h) && !v.Alive(m) {
					hint := "bring the member back, or remove it first: removeMember " + h
					if v.mayServe(h) {
						hint = outOfSight
					}
					all = append(all, &Refusal{Host: h, Found: fmt.Sprintf("voter %s on %s does not answer: %s", ID(m.ID), h, short(v.LookOf(m.ID).Problem)),
						Needed: "an answer from every voter", Hint: hint})
				}
			}
			return all.or(nil)
		}})
}

// mayServe reports whether a member that does not respond to the admin host may still serve
// others: its process is running, or its peers reach its port.
func (v View) mayServe(name string) bool {
	return slices.Contains(v.silent(), name) || v.reachedByPeers(name)
}

// outOfSight is the hint for a member that may still be serving. It does not suggest removal.
const outOfSight = "etcd is running on that host and may be busy, for example defragmenting: wait, then run the same command again. " +
	"If its client port cannot be reached from here, add -tunnel. If it serves no clients, " +
	"stop it on that host and run the same command again: systemctl stop etcd"

// quorate requires that a quorum has just confirmed the member list.
func quorate() Safeguard {
	return Safeguard{Name: "quorum", Show: "etcdctl endpoint health --cluster", Passing: Electing,
		Holds: func(v View) error {
			if v.Linear && v.Votes().HasQuorum() {
				return nil
			}
			n := v.Votes()
			hint := "bring the missing voters back first (status shows how)"
			for _, m := range v.Voters() {
				if !m.Started() { // for example after a member add without --learner to a one-member cluster
					hint = fmt.Sprintf("the voter on %s was added but never started: start etcd there with initial-cluster-state set to existing", v.HostOf(m))
				}
			}
			return &Refusal{certain: !n.HasQuorum(), // otherwise a leader is about to be elected
				Found:  fmt.Sprintf("%d of %d voters answer, and no quorum confirms the member list", n.Alive(), n.Voters),
				Needed: fmt.Sprintf("%d available voters", Quorum(n.Voters)), Hint: hint + "; the membership cannot be changed without a quorum"}
		}}
}

// oneCluster requires that all members have the same cluster ID, and that they agree on the
// leader and the term in two observations. Members on the hosts in except may be partitioned
// from the others.
func oneCluster(except ...string) Safeguard {
	return Safeguard{Name: "one-cluster", Show: "etcdctl endpoint status --cluster -w json", Passing: Electing,
		Holds: func(v View) error {
			for _, l := range v.Looks {
				if l.Answers() && l.ClusterID != v.ClusterID() {
					hint := ""
					if m, listed := v.At(l.Host); listed {
						hint = fmt.Sprintf("if that host now belongs to another cluster, run etcdctl member remove %s, "+
							"remove the host from the inventory, then run reloadConfig", ID(m.ID))
					}
					return &Refusal{certain: true, Host: l.Host, Found: fmt.Sprintf("%s belongs to cluster %s, but the other members "+
						"belong to %s (cluster ID mismatch)", l.Endpoint, ID(l.ClusterID), ID(v.ClusterID())),
						Needed: "one cluster ID on all endpoints", Hint: hint}
				}
			}
			for _, m := range v.Voters() {
				if h := v.HostOf(m); !slices.Contains(except, h) && v.isolated(m) {
					return &Refusal{Host: h, Found: fmt.Sprintf("the voter on %s answers but has no leader, while the others have one: "+
						"it is partitioned from them", h), Needed: "the same leader on all voters",
						Hint: "check its peer port and its log: journalctl -u " + v.unit(h) + "; or remove it first: removeMember " + h}
				}
			}
			if l, ok := v.Leader(); ok && !v.Alive(l) {
				return &Refusal{Host: v.HostOf(l), Found: "the other members report this member as their leader, but it does not answer the admin host", Needed: "a leader that answers",
					Hint: "if its client port cannot be reached from here, add -tunnel; if it serves no clients, stop it on that host: systemctl stop " + v.unit(anyHost)}
			}
			if err := v.agreed(except...); err != nil {
				return err
			}
			if b := cmp.Or(v.Before, v.first); b != nil {
				was, ok := b.Leader()
				is, _ := v.Leader()
				switch then, now := b.LookOf(was.ID).Term, v.LookOf(is.ID).Term; {
				case !ok:
				case was.ID != is.ID:
					return fmt.Errorf("the leader moved from %s to %s between two checks", b.HostOf(was), v.HostOf(is))
				case b.Alive(was) && then != now:
					return fmt.Errorf("the leader on %s was re-elected between two checks: the raft term changed from %d to %d", v.HostOf(is), then, now)
				}
			}
			return nil
		}}
}

// sameCluster requires that the cluster ID is the one recorded for this inventory.
func sameCluster() Safeguard {
	return waivable(Safeguard{Name: "remembered-cluster", Show: "etcdctl endpoint status -w json",
		Holds: func(v View) error {
			if r := v.Admin.Restoring; r != nil && !r.Done && v.ClusterID() == expectedCluster(v, r.Token) {
				return nil // created by a restore from this admin host that was interrupted before it recorded the ID
			}
			if was := v.Admin.ClusterID; was != 0 && v.Exists() && was != v.ClusterID() {
				return &Refusal{Found: fmt.Sprintf("the cluster ID is %s, but the ID recorded for this inventory is %s", ID(v.ClusterID()), ID(was)),
					Needed: "the same cluster as before", Hint: "check that this is the right inventory. " +
						"Inventories in the same directory share the recorded cluster ID, so give each its own directory"}
			}
			if why := wentBack(v); why != "" {
				return &Refusal{Found: "the cluster has the recorded ID, but has lost writes: " + why, Needed: "the same cluster as before", Hint: "to compare the copies of the data: status -sudo"}
			}
			return nil
		}})
}

// sameList requires that every voter reports the same member list.
func sameList(except ...string) Safeguard {
	return Safeguard{Name: "same-list", Show: "ETCDCTL_ENDPOINTS=HOST:2379 etcdctl member list -w table", Passing: Looking,
		Holds: func(v View) error {
			for _, m := range v.LivingVoters() {
				h, l := v.HostOf(m), v.LookOf(m.ID)
				if slices.Contains(except, h) {
					continue // it may be partitioned, which may be the reason for its removal
				}
				if l.Denied != "" {
					return &Refusal{Host: h, Found: "the member denies access to the member list: " + l.Denied, Needed: "an etcd user that is allowed to read the member list",
						Hint: v.credentialsHint()}
				}
				if !slices.EqualFunc(l.Members, v.Members, equalMember) {
					return &Refusal{Host: h, Found: fmt.Sprintf("the member list on %s differs from that of the other members", h), Needed: "equal lists on all members",
						Hint: "the cause may be a zombie member or a promotion that was not persisted (etcd issues 20967, 19557); " +
							"compare the lists and find the cause before you change the membership"}
				}
			}
			return nil
		}}
}

func equalMember(a, b Member) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Learner == b.Learner && slices.Equal(a.PeerURLs, b.PeerURLs) && slices.Equal(a.ClientURLs, b.ClientURLs)
}

// oneMinor requires that all members run the same minor version.
func oneMinor() Safeguard {
	return waivable(Safeguard{Name: "versions", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			var all refusals
			var first Look
			for _, l := range v.Looks {
				if !l.Answers() {
					continue
				}
				if l.Downgrading {
					all = append(all, &Refusal{Host: l.Host, Found: "a downgrade is in progress", Needed: "no downgrade in progress", Hint: "to finish it: upgrade VERSION -downgrade; " +
						"to return to the newer version: upgrade VERSION"})
				}
				if first.Version != "" && minor(l.Version) != minor(first.Version) {
					all = append(all, &Refusal{Host: l.Host, Found: fmt.Sprintf("%s runs %s, %s runs %s", l.Host, l.Version, first.Host, first.Version),
						Needed: "one minor version on all members", Hint: "finish the upgrade first: upgrade VERSION"})
				}
				if first.Version == "" {
					first = l
				}
			}
			return all.or(nil)
		}})
}

// mayAdminister requires valid credentials if authentication is enabled.
func mayAdminister() Safeguard {
	return Safeguard{Name: "auth", Show: "etcdctl auth status",
		Holds: func(v View) error {
			for _, l := range v.Looks {
				if l.Denied != "" {
					return &Refusal{Host: l.Host, Found: "the member rejects the request: " + l.Denied, Needed: "the credentials of etcd's root user, " +
						"because authentication is enabled",
						Hint: v.credentialsHint()}
				}
			}
			return nil
		}}
}

// nobody returns the refusal for the case that no member reports its member list, either
// because none responds or because all require credentials.
func (v View) nobody(hint string) error {
	auth := mayAdminister()
	if err := auth.Holds(v); err != nil {
		return refusalOf(auth, err)
	}
	return refuse("quorum", "", hint, "no etcd member answers%s", because(v.silence()))
}

// silence returns the error of the first member that does not respond. The cause may be on the
// admin host, such as an unreadable key.
func (v View) silence() string {
	for _, l := range v.Looks {
		if l.Problem != "" {
			return short(l.Problem)
		}
	}
	return ""
}

// clocksAgree requires that every host's clock is within a second of the admin host's.
func clocksAgree() Safeguard {
	const most = time.Second
	return waivable(Safeguard{Name: "clocks", Show: "timedatectl",
		Holds: func(v View) error {
			var all refusals
			for _, h := range v.Hosts {
				if h.Reachable() && h.Skew.Abs() > most {
					all = append(all, &Refusal{Host: h.Name, Found: fmt.Sprintf("its clock differs from the admin host's by %v", h.Skew.Round(time.Millisecond)), Needed: "a difference of at most " + most.String(), Hint: "set up time synchronization (NTP) on both hosts"})
				}
			}
			return all.or(nil)
		}})
}
