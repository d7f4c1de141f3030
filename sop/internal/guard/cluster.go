package guard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// EveryVoterAnswers requires that each voter responds when it is queried directly. A
// cluster-wide call hides a dead voter. Members on the hosts in except may be dead.
func EveryVoterAnswers(except ...string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.VotersAnswer, func(v view.View) error {
		var all plan.RefusalList
		for _, m := range v.Voters() {
			if h := v.HostOf(m); !slices.Contains(except, h) && !v.Alive(m) {
				hint := advice.Say("bring the member back, or remove it first: %s", advice.RemoveMember(h))
				if mayBeServing(v, h) {
					hint = mayBeServingHint(h)
				}
				all = append(all, &plan.Refusal{
					Host: h,
					Found: fmt.Sprintf("voter %s on %s does not answer: %s",
						view.ID(m.ID), h, textfmt.FirstLine(v.LookOf(m.ID).Problem)),
					Needed: "an answer from every voter",
					Hint:   hint,
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// mayBeServing reports whether a member that does not respond to the admin host may still serve
// others: its process is running, or its peers reach its port.
func mayBeServing(v view.View, name string) bool {
	return slices.Contains(UnresponsiveHosts(v), name) || IsReachableFromPeers(v, name)
}

// mayBeServingHint is the hint for a member that may still be serving. It does not suggest removal.
func mayBeServingHint(name string) advice.Text {
	return advice.Say("etcd is running on that host and may be busy, for example defragmenting: wait, "+
		"then run the same command again. "+
		"If its client port cannot be reached from here, add -tunnel. If it serves no clients, "+
		"stop it and run the same command again: %s", advice.StopMember(name))
}

// QuorumHolds requires that a quorum has just confirmed the member list.
func QuorumHolds() plan.Safeguard {
	return plan.Safeguard{Name: safeguard.Quorum, WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			if v.Linear && v.Votes().HasQuorum() {
				return nil
			}
			if view.IsQuorumCheckDenied(v) {
				return CredentialsValid().Holds(v)
			}
			n := v.Votes()
			hint := advice.Say("bring the missing voters back first; to see how: %s", advice.Status())
			for _, m := range v.Voters() {
				if !m.Started() { // for example after a member add without --learner to a one-member cluster
					hint = advice.Say(fmt.Sprintf("the voter on %s was added but never started: "+
						"start etcd there with initial-cluster-state set to existing",
						v.HostOf(m)))
				}
			}
			return &plan.Refusal{
				Found: fmt.Sprintf("%d of %d voters answer, and no quorum confirms the member list",
					n.Alive(), n.Voters),
				Needed:    fmt.Sprintf("%d available voters", view.Quorum(n.Voters)),
				Hint:      hint.Add("; the membership cannot be changed without a quorum"),
				Permanent: !n.HasQuorum(), // otherwise a leader is about to be elected
			}
		}}
}

// OneCluster requires that all members have the same cluster ID, and that they agree on the
// leader and the term in two observations. Members on the hosts in except may be partitioned
// from the others.
func OneCluster(except ...string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.OneCluster,
		WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			if err := CheckLeadersDistinct(v); err != nil {
				return err
			}
			for _, l := range v.Looks {
				if l.Answers() && l.ClusterID != v.ClusterID() {
					hint := advice.Text{}
					if m, listed := v.At(l.Host); listed {
						hint = advice.Say("if that host now belongs to another cluster, run %s, "+
							"remove the host from the inventory, then run %s",
							advice.Etcdctl("member", "remove", view.ID(m.ID)), advice.ReloadConfig())
					}
					return &plan.Refusal{
						Host: l.Host,
						Found: fmt.Sprintf("%s belongs to cluster %s, but the other members "+
							"belong to %s (cluster ID mismatch)",
							l.Endpoint, view.ID(l.ClusterID), view.ID(v.ClusterID())),
						Needed:    "one cluster ID on all endpoints",
						Hint:      hint,
						Permanent: true,
					}
				}
			}
			if err := checkNoSeparateCluster(v, except); err != nil {
				return err
			}
			for _, m := range v.Voters() {
				if h := v.HostOf(m); !slices.Contains(except, h) && v.IsPartitioned(m) {
					return &plan.Refusal{
						Host: h,
						Found: fmt.Sprintf("the voter on %s answers but has no leader, while the others have one: "+
							"it is partitioned from them", h),
						Needed: "the same leader on all voters",
						Hint: advice.Say("check its peer port and its log: %s; or remove it first: %s",
							advice.RunOnHost(h, shell.Join("journalctl", "-u", v.UnitName(h))), advice.RemoveMember(h)),
					}
				}
			}
			if l, ok := v.Leader(); ok && !v.Alive(l) {
				return &plan.Refusal{
					Host: v.HostOf(l),
					Found: "the other members report this member as their leader, " +
						"but it does not answer the admin host",
					Needed: "a leader that answers",
					Hint: advice.Say("if its client port cannot be reached from here, add -tunnel; "+
						"if it serves no clients, stop it: %s", advice.StopMember(v.HostOf(l))),
				}
			}
			if err := view.CheckLeaderAgreed(v, except...); err != nil {
				return err
			}
			return checkNoElection(v)
		},
	}
}

// checkNoSeparateCluster refuses if a host of the inventory or of a member leads another cluster with the same ID.
func checkNoSeparateCluster(v view.View, except []string) error {
	for _, l := range v.Looks {
		if l.LeadsSeparateCluster() && !slices.Contains(except, l.Host) {
			return &plan.Refusal{
				Host:   l.Host,
				Found:  l.Endpoint + " leads a separate cluster with the same cluster ID, as after force-new-cluster",
				Needed: "one cluster",
				Hint: advice.Say("if that is a copy for another purpose, take its host out of the inventory; "+
					"to compare the data: %s", advice.StatusAsRoot()),
				Permanent: true,
			}
		}
	}
	return nil
}

// checkNoElection returns an error if the leader or its term differs from that of an earlier observation.
func checkNoElection(v view.View) error {
	before := cmp.Or(v.Before, v.FirstView)
	if before == nil {
		return nil
	}
	was, hadLeader := before.Leader()
	if !hadLeader {
		return nil
	}
	is, _ := v.Leader()
	if was.ID != is.ID {
		return fmt.Errorf("the leader moved from %s to %s between two checks", before.HostOf(was), v.HostOf(is))
	}
	then, now := before.LookOf(was.ID).Term, v.LookOf(is.ID).Term
	if before.Alive(was) && then != now {
		return fmt.Errorf("the leader on %s was re-elected between two checks: the raft term changed from %d to %d",
			v.HostOf(is), then, now)
	}
	return nil
}

// ClusterIDAsRecorded requires that the cluster ID is the one recorded for this inventory.
func ClusterIDAsRecorded() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.RememberedCluster, func(v view.View) error {
		if r := v.Admin.Restoring; r != nil && !r.Done && v.ClusterID() == view.ExpectedClusterID(v, r.Token) {
			return nil // created by a restore from this admin host that was interrupted before it recorded the ID
		}
		if was := v.Admin.ClusterID; was != 0 && v.Exists() && was != v.ClusterID() {
			return &plan.Refusal{
				Found: fmt.Sprintf("the cluster ID is %s, but the ID recorded for this inventory is %s",
					view.ID(v.ClusterID()), view.ID(was)),
				Needed: "the same cluster as before",
				Hint: advice.Say("check that this is the right inventory. " +
					"Inventories in the same directory share the recorded cluster ID, " +
					"so give each its own directory"),
			}
		}
		if why := v.LostHistoryEvidence(); why != "" {
			return &plan.Refusal{
				Found:  "the cluster has the recorded ID, but has lost writes: " + why,
				Needed: "the same cluster as before",
				Hint:   advice.Say("to compare the copies of the data: %s", advice.StatusAsRoot()),
			}
		}
		return nil
	}))
}

// SameMemberList requires that every voter reports the same member list.
func SameMemberList(except ...string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.SameList,
		WaitsUpTo: plan.Looking,
		Holds: func(v view.View) error {
			for _, m := range v.LivingVoters() {
				h, l := v.HostOf(m), v.LookOf(m.ID)
				if slices.Contains(except, h) {
					continue // it may be partitioned, which may be the reason for its removal
				}
				if l.Denied != "" {
					return &plan.Refusal{
						Host:   h,
						Found:  "the member denies access to the member list: " + l.Denied,
						Needed: "an etcd user that is allowed to read the member list",
						Hint:   advice.Say(CredentialsHint(v)),
					}
				}
				if !slices.EqualFunc(l.Members, v.Members, equalMember) {
					return &plan.Refusal{
						Host:   h,
						Found:  fmt.Sprintf("the member list on %s differs from that of the other members", h),
						Needed: "equal lists on all members",
						Hint: advice.Say("the cause may be a zombie member or a promotion that was not persisted (etcd " +
							"issues 20967, 19557); " +
							"compare the lists and find the cause before you change the membership"),
					}
				}
			}
			return nil
		},
	}
}

func equalMember(a, b view.Member) bool {
	hasSameURLs := slices.Equal(a.PeerURLs, b.PeerURLs) && slices.Equal(a.ClientURLs, b.ClientURLs)
	return a.ID == b.ID && a.Name == b.Name && a.Learner == b.Learner && hasSameURLs
}

// SameMinorVersion requires that all members run the same minor version.
func SameMinorVersion() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Versions, func(v view.View) error {
		var all plan.RefusalList
		var first view.Look
		for _, l := range v.Looks {
			if !l.Answers() {
				continue
			}
			if l.Downgrading {
				all = append(all, &plan.Refusal{
					Host:   l.Host,
					Found:  "a downgrade is in progress",
					Needed: "no downgrade in progress",
					Hint: advice.Say("to finish it: %s; to return to the newer version: %s",
						advice.Downgrade("VERSION"), advice.Upgrade("VERSION")),
				})
			}
			if first.Version != "" && view.MinorVersion(l.Version) != view.MinorVersion(first.Version) {
				all = append(all, &plan.Refusal{
					Host:   l.Host,
					Found:  fmt.Sprintf("%s runs %s, %s runs %s", l.Host, l.Version, first.Host, first.Version),
					Needed: "one minor version on all members",
					Hint:   advice.Say("finish the upgrade first: %s", advice.Upgrade("VERSION")),
				})
			}
			if first.Version == "" {
				first = l
			}
		}
		return all.OrElse(nil)
	}))
}

// CredentialsValid requires valid credentials if authentication is enabled.
func CredentialsValid() plan.Safeguard {
	return plan.Check(safeguard.Auth, func(v view.View) error {
		for _, l := range v.Looks {
			if l.Denied != "" && v.LacksRootRole() {
				return &plan.Refusal{
					Host:   l.Host,
					Found:  "the member accepts the password of the user " + v.Admin.User + ", which lacks the role root",
					Needed: "a user with the role root, which etcd requires even for a snapshot",
					Hint:   advice.Say("log in as root; or run as root: %s", GrantRootRole(v)),
				}
			}
			if l.Denied != "" {
				return &plan.Refusal{
					Host:  l.Host,
					Found: "the member rejects the request: " + l.Denied,
					Needed: "the credentials of etcd's root user, " +
						"because authentication is enabled",
					Hint: advice.Say(CredentialsHint(v)),
				}
			}
		}
		return nil
	})
}

// GrantRootRole returns the command that gives etcdrill's user the role root. etcdctl asks for root's password.
func GrantRootRole(v view.View) advice.Command {
	grant := advice.Etcdctl("user", "grant-role", v.Admin.User, view.RootName)
	grant.Shell = "env -u ETCDCTL_PASSWORD ETCDCTL_USER=root " + grant.Shell
	return grant
}

// RefuseNoCluster returns the refusal for the case that no member reports its member list, either
// because none responds or because all require credentials.
func RefuseNoCluster(v view.View, hint advice.Text) error {
	auth := CredentialsValid()
	if err := auth.Holds(v); err != nil {
		return plan.AsRefusal(v, auth, err)
	}
	if m, hasMoved := view.MoveOf(v); hasMoved {
		return &plan.Refusal{
			Safeguard: safeguard.Quorum,
			Found:     DescribeMove(m),
			Hint:      advice.Say(MoveHint(v, m)),
		}
	}
	if outsiders := view.Outsiders(v); len(outsiders) > 0 {
		other := view.HostOfURL(outsiders[0].Endpoint)
		return &plan.Refusal{
			Safeguard: safeguard.Quorum,
			Found:     fmt.Sprintf("no etcd member answers on the hosts of the inventory, only an etcd on %s", other),
			Hint: advice.Say("that etcd may be a copy, even if it has the same cluster ID. If the cluster has moved there, "+
				"list its members in "+v.Inventory.Path+"; ").Add("otherwise see %s", advice.Status()),
		}
	}
	if host, how := OnlyOnLocalhost(v); host != "" {
		return &plan.Refusal{
			Safeguard: safeguard.Quorum, Host: host,
			Found: fmt.Sprintf("no etcd member answers: etcd on %s listens only on localhost", host),
			Hint:  advice.Say(how),
		}
	}
	return &plan.Refusal{
		Safeguard: safeguard.Quorum,
		Found:     fmt.Sprintf("no etcd member answers%s", ColonSuffix(FirstMemberError(v))),
		Hint:      hint,
	}
}

// FirstMemberError returns the error of the first member that does not respond. The cause may be on the
// admin host, such as an unreadable key.
func FirstMemberError(v view.View) string {
	for _, l := range v.Looks {
		if l.Problem != "" {
			return textfmt.FirstLine(l.Problem)
		}
	}
	return ""
}

// ClocksAgree requires that every host's clock is within a second of the admin host's, which dates the
// certificates that it issues.
func ClocksAgree() plan.Safeguard { return clocksAgreeWithin(time.Second) }

func clocksAgreeWithin(most time.Duration) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Clocks, func(v view.View) error {
		var all plan.RefusalList
		for _, h := range v.Hosts {
			if h.Reachable() && h.Skew.Abs() > most {
				all = append(all, &plan.Refusal{
					Host: h.Name,
					Found: fmt.Sprintf("its clock differs from the admin host's by %v",
						h.Skew.Round(time.Millisecond)),
					Needed: "a difference of at most " + most.String(),
					Hint:   advice.Say("set up time synchronization (NTP) on both hosts"),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// ServingSafeguards returns the safeguards of a procedure that depends only on the member list and on a
// cluster that accepts writes. The subject may be missing, pending, dead, or already in the inventory.
func ServingSafeguards(subject ...string) []plan.Safeguard {
	return ClusterServes(NothingPending(subject...), InventoryAgrees(subject...), NoAlarm())
}

// ClusterServes returns the safeguards that one cluster, the recorded one, serves requests, followed
// by more. Unlike ServingSafeguards, they allow pending members and alarms.
func ClusterServes(more ...plan.Safeguard) []plan.Safeguard {
	return append([]plan.Safeguard{
		InventoryValid(), NotManagedByKubeadm(), CredentialsValid(), QuorumHolds(), OneCluster(), ClusterIDAsRecorded(), SameMemberList(),
	}, more...)
}

// RollingSafeguards returns the safeguards of a procedure that restarts the members one by one. Each
// has to be accepted by its peers again, by their clocks, and any of them may become the leader.
// The inventory may list the hosts in spare without a member.
func RollingSafeguards(spare ...string) []plan.Safeguard {
	return append(ServingSafeguards(spare...), SameMinorVersion(), SameHash(), VotersKeepUp(), CertsValidFor(24*time.Hour),
		clocksAgreeWithin(time.Hour), sameCAIfPresent())
}

// ClusterSafeguards returns the safeguards of a procedure that adds members. It also issues certificates,
// and copies the database.
func ClusterSafeguards(subject ...string) []plan.Safeguard {
	return append(ServingSafeguards(subject...), QuotaHasHeadroom(), SameMinorVersion(), SameHash(),
		VotersKeepUp(), ClocksAgree(), CertsValidFor(MinCertValidity), SameCA())
}

// MembershipSafeguards returns the safeguards that are checked again immediately before each membership
// change.
func MembershipSafeguards(subject string, more ...plan.Safeguard) []plan.Safeguard {
	return slices.Concat([]plan.Safeguard{QuorumHolds(), OneCluster(subject), SameMemberList(subject), NothingPending(subject), NoAlarm()}, more)
}

// UnresponsiveHosts returns the hosts on which a member is running and has become ready, but does not
// respond to the admin host.
func UnresponsiveHosts(v view.View) []string {
	return slices.DeleteFunc(ReachableHostNames(v), func(name string) bool {
		hv, _ := v.Host(name)
		l := v.LookAt(name)
		return hv.Facts.Units[v.UnitName(name)].Active != "active" || l.Answers() || l.Denied != ""
	})
}

// CredentialsHint says how to provide root's password.
func CredentialsHint(v view.View) string {
	hint := "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory"
	if v.PasswordProblem != "" {
		hint += " (" + v.PasswordProblem + ")"
	}
	return hint
}
