package guard

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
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
		case listed && now.IsJoining():
			return nil
		case !listed || !v.CountsForQuorum(now):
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
		m, _ := v.At(name) // a member that is not listed has not started
		hasOwnCluster := l.Host == name && l.ClusterID != v.ClusterID()
		return hasOwnCluster && m.IsJoining()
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

// CheckLeadersDistinct refuses if several hosts each lead a cluster under the same IDs. A request for one
// of these members could reach another.
func CheckLeadersDistinct(v view.View) error {
	hosts := view.LeadersSharingID(v)
	if hosts == nil {
		return nil
	}
	return &plan.Refusal{
		Found:     strings.Join(hosts, ", ") + " are separate clusters with the same cluster ID and member ID",
		Needed:    "one cluster",
		Hint:      advice.Say("to choose which one to keep: %s", advice.StatusAsRoot()),
		Permanent: true,
	}
}
