package guard

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// LagSamples is how many consecutive observations must find the lag within MaxLag.
const LagSamples = 3

// MemberListed holds when the member list has a member with the host's peer URL.
func MemberListed(name string) plan.Condition {
	return func(v view.View) error {
		if _, ok := v.At(name); !ok {
			return fmt.Errorf("%s is not on the member list", v.PeerURL(name))
		}
		if !v.Linear {
			return errors.New("no quorum confirms the member list")
		}
		return nil
	}
}

// MemberGone holds when no available voter lists the member.
func MemberGone(id uint64) plan.Condition {
	return func(v view.View) error {
		if !v.Linear {
			return errors.New("no quorum confirms the member list")
		}
		for _, m := range v.LivingVoters() {
			if _, still := view.MemberByID(v.LookOf(m.ID).Members, id); still {
				return fmt.Errorf("%s still lists member %s", v.HostOf(m), view.ID(id))
			}
		}
		if _, still := v.ByID(id); still {
			return fmt.Errorf("member %s is still on the member list", view.ID(id))
		}
		return nil
	}
}

// MemberAnswers holds when the member on a host answers as a member of this cluster.
func MemberAnswers(name string) plan.Condition {
	return func(v view.View) error {
		m, ok := v.At(name)
		if !ok {
			return fmt.Errorf("%s is not on the member list", v.PeerURL(name))
		}
		l := v.LookOf(m.ID)
		switch {
		case !l.Answers():
			return fmt.Errorf("member on %s does not answer: %s", name, textfmt.FirstLine(l.Problem))
		case l.MemberID != m.ID:
			return fmt.Errorf("member %s answers on %s, but the member list has %s at that address",
				view.ID(l.MemberID), name, view.ID(m.ID))
		case l.ClusterID != v.ClusterID():
			return fmt.Errorf("the member on %s belongs to cluster %s, not %s",
				name, view.ID(l.ClusterID), view.ID(v.ClusterID()))
		}
		return nil
	}
}

// MemberStarted holds when the member on a host has published its name.
func MemberStarted(name string) plan.Condition {
	return func(v view.View) error {
		m, ok := v.At(name)
		if ok && m.Started() {
			return nil
		}
		return fmt.Errorf("the member on %s has not started yet", name)
	}
}

// IsVoter holds when every available voter lists the member on a host as a voter, and the member
// itself does not report that it is a learner.
func IsVoter(name string) plan.Condition {
	return func(v view.View) error {
		m, ok := v.At(name)
		switch {
		case !ok:
			return fmt.Errorf("%s is not on the member list", v.PeerURL(name))
		case m.Learner:
			return fmt.Errorf("the member on %s is a learner", name)
		case !v.Linear:
			return errors.New("no quorum confirms the member list")
		}
		for _, other := range v.LivingVoters() {
			seen, ok := view.MemberByID(v.LookOf(other.ID).Members, m.ID)
			if !ok || seen.Learner {
				return fmt.Errorf("%s does not list the member on %s as a voter yet", v.HostOf(other), name)
			}
		}
		if l := v.LookOf(m.ID); l.Answers() && l.Learner {
			return fmt.Errorf("the member on %s still reports that it is a learner", name)
		}
		return nil
	}
}

// HasLeader holds when all available voters report the same available leader.
func HasLeader(v view.View) error { return view.CheckLeaderAgreed(v) }

// LeaderElsewhere holds when all available voters report a leader that is not on the given
// host. Until they all do, a write that is forwarded to the old leader hangs.
func LeaderElsewhere(name string) plan.Condition {
	return func(v view.View) error {
		if err := view.CheckLeaderAgreed(v); err != nil {
			return err
		}
		if leader, _ := v.Leader(); v.HostOf(leader) == name {
			return fmt.Errorf("the leader is on %s", name)
		}
		return nil
	}
}

// --- conditions on the admin host ---

// InventoryLists holds when the inventory lists a host, or when etcdrill does not edit the inventory.
func InventoryLists(name string) plan.Condition {
	return func(v view.View) error {
		if _, ok := v.Wanted.Host(name); ok || v.Inventory.Edit != "edit" {
			return nil
		}
		return fmt.Errorf("%s is not in group %s of %s", name, v.Wanted.Name, v.Inventory.Path)
	}
}

// InventoryOmits holds when the inventory does not list a host, or when etcdrill does not edit the
// inventory.
func InventoryOmits(name string) plan.Condition {
	return func(v view.View) error {
		if _, ok := v.Wanted.Host(name); !ok || v.Inventory.Edit != "edit" || plan.ManualRemovalHint(v, name) != "" {
			return nil
		}
		return fmt.Errorf("%s is in group %s of %s", name, v.Wanted.Name, v.Inventory.Path)
	}
}

// SnapshotFresh holds when a verified snapshot of this cluster, with the current members, is
// at most ten minutes old.
func SnapshotFresh(v view.View) error {
	s := v.Admin.Snapshot
	low, _ := view.ReleaseRange(v)
	switch {
	case s == nil:
		return errors.New("there is no verified snapshot")
	case s.ClusterID != v.ClusterID():
		return fmt.Errorf("the newest snapshot belongs to cluster %s", view.ID(s.ClusterID))
	case !slices.Equal(s.Members, v.IDs()):
		return errors.New("the newest snapshot was taken before the last membership change")
	case s.Version != "" && view.CompareMinor(s.Version, low.String()) < 0:
		return fmt.Errorf("the newest snapshot was taken before the upgrade from etcd %s", s.Version)
	case v.Taken.Sub(s.Taken) > 10*time.Minute:
		return fmt.Errorf("the newest snapshot is %v old", v.Taken.Sub(s.Taken).Round(time.Minute))
	}
	return nil
}

// CaughtUp holds when the member on a host is within MaxLag entries of the leader.
func CaughtUp(name string) plan.Condition {
	return func(v view.View) error {
		m, _ := v.At(name)
		leader, ok := v.Leader()
		if !ok {
			return fmt.Errorf("the voters do not agree on a leader")
		}
		l, head := v.LookOf(m.ID), v.LookOf(leader.ID).Index
		if l.Applied+plan.MaxLag < head {
			return fmt.Errorf("the member on %s is %d entries behind the leader", name, head-l.Applied)
		}
		return nil
	}
}
