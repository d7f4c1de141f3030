package guard

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Variants of the cluster's safeguards, so that a broken member cannot block its own removal.

// NothingElsePending is NothingPending for the removal of m. Other members may be pending
// if m is pending too, or else two of them would block each other. Learners may be pending
// if m is dead or gone, because none of them can be promoted before.
func NothingElsePending(m view.Member) plan.Safeguard {
	s := NothingPending()
	s.Holds = func(v view.View) error {
		now, listed := v.ByID(m.ID)
		switch {
		case listed && view.IsJoining(now):
			return nil
		case !listed || !view.CountsForQuorum(v, now):
			v.Members = v.Voters()
		}
		return NothingPending().Holds(v)
	}
	return s
}

// VotersAcceptCredentials is CredentialsValid for work that only needs the voters, except those on the
// given hosts. A learner with other authentication settings rejects every user.
func VotersAcceptCredentials(except ...string) plan.Safeguard {
	return IgnoringReports(CredentialsValid(), func(v view.View, l view.Look) bool {
		return v.Exists() && !slices.ContainsFunc(v.Voters(), func(m view.Member) bool {
			return !slices.Contains(except, v.HostOf(m)) && v.LookOf(m.ID).Endpoint == l.Endpoint
		})
	})
}

// OneClusterIgnoring is OneCluster for the removal of a pending member from a host. Started
// with a wrong configuration, its etcd may have founded a cluster of its own. A voter on
// that host is still checked.
func OneClusterIgnoring(name string) plan.Safeguard {
	return IgnoringReports(OneCluster(name), func(v view.View, l view.Look) bool {
		m, listed := v.At(name)
		return l.Host == name && l.Answers() && l.ClusterID != v.ClusterID() && (!listed || view.IsJoining(m))
	})
}

// IgnoringReports hides some members' answers from a safeguard.
func IgnoringReports(s plan.Safeguard, hidden func(view.View, view.Look) bool) plan.Safeguard {
	holds := s.Holds
	s.Holds = func(v view.View) error {
		v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return hidden(v, l) })
		return holds(v)
	}
	return s
}

// HasStandardPeerURL reports whether m is listed under the peer URL that the inventory's scheme
// and port give for its host, so that the host stands for the member.
func HasStandardPeerURL(v view.View, m view.Member) bool {
	at, ok := v.At(v.HostOf(m))
	return ok && at.ID == m.ID
}

// IsInInventory reports whether m is listed under the peer URL of a host of the inventory.
func IsInInventory(v view.View, m view.Member) bool {
	_, ok := v.Wanted.Host(v.HostOf(m))
	return ok && HasStandardPeerURL(v, m)
}

// RemoveCommand returns the command that removes m and no other member.
func RemoveCommand(v view.View, m view.Member) string { return "removeMember " + RemovalOperand(v, m) }

// RemovalOperand names a member for removeMember: by its host if the inventory has it, or else by its ID.
func RemovalOperand(v view.View, m view.Member) string {
	if IsInInventory(v, m) {
		return v.HostOf(m)
	}
	return view.ID(m.ID)
}

// DescribeMembers lists members for a message, each with its role, ID and peer URLs.
func DescribeMembers(members []view.Member) string {
	var all []string
	for _, m := range members {
		role := "voter"
		if m.Learner {
			role = "learner"
		}
		if !m.Started() {
			role = "unstarted " + role
		}
		all = append(all, fmt.Sprintf("%s %s at %s", role, view.ID(m.ID), strings.Join(m.PeerURLs, ",")))
	}
	return strings.Join(all, "; ")
}

// WasAddedWithin reports whether the member on a host was added within the last d, from any admin
// host. The journals of other admin hosts are not available, so it uses the member ID. etcd
// derives the ID of an initial member from the cluster token, and the ID of an added member
// from the time in seconds (server/etcdserver/api/membership, computeMemberID).
func WasAddedWithin(v view.View, name string, d time.Duration) bool {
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
		if view.ExpectedMemberID(urls, strconv.FormatInt(at, 10)) == m.ID {
			return true
		}
	}
	return false
}
