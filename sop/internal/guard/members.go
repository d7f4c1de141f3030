package guard

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NotLeader checks that the member to be removed is not the leader.
func NotLeader(id uint64) plan.Safeguard {
	return plan.Check(safeguard.LeaderHandedOver, func(v view.View) error {
		if l, ok := v.Leader(); ok && l.ID == id && len(v.Voters()) > 1 {
			return &plan.Refusal{
				Host:   v.HostOf(l),
				Found:  "this member is the leader",
				Needed: "another member as the leader",
				Hint:   advice.Say("run the same command again"),
			}
		}
		return nil
	})
}

// NoMemberOnHost checks that no member of this cluster is on a host. The member list may have the
// machine under a different name, address or port than the inventory.
func NoMemberOnHost(name string) plan.Safeguard {
	return plan.Check(safeguard.NoMember, func(v view.View) error {
		m, lives := view.MemberResidingOn(v, name)
		if !lives || servesElsewhere(v, m, name) {
			return nil
		}
		hint := advice.Say("to remove the member, give its host as the member list has it: %s",
			advice.RemoveMember(v.HostOf(m)))
		if !HasStandardPeerURL(v, m) {
			hint = advice.Say("to remove the member, give its ID: %s", RemoveCommand(v, m))
		}
		if _, inFile := v.Wanted.Host(name); inFile {
			hint = advice.Say("correct the inventory: the host's name, "+
				"etcd_peer_port and etcd_scheme must match the URL in the member list; "+
				"if the member's URL is the wrong one: %s", RemoveCommand(v, m))
		}
		return &plan.Refusal{
			Host: name,
			Found: fmt.Sprintf("member %s of cluster %s runs on this host, but its peer URL is %s, not %s",
				view.ID(m.ID), view.ID(v.ClusterID()), strings.Join(m.PeerURLs, ","), v.PeerURL(name)),
			Needed: "a host without a member",
			Hint:   hint,
		}
	})
}

// servesElsewhere reports whether a member serves from its own data on another machine, so that
// a host has only a copy of that data.
func servesElsewhere(v view.View, m view.Member, name string) bool {
	home := v.HostOf(m)
	here, there := v.HostOrZero(name).Facts, v.HostOrZero(home).Facts
	who, _ := view.Identify(view.WALHead(there, v.Spec(home)))
	runsThere := who.Member == m.ID && there.Units[v.UnitName(home)].Active == "active"
	isOtherMachine := here.BootID != there.BootID || here.System.Hostname != there.System.Hostname
	hereIsKnown := v.HostOrZero(name).Reachable()
	servesThere := runsThere && v.CountsForQuorum(m)
	return servesThere && hereIsKnown && isOtherMachine
}

// DataBelongsToCluster checks that the data and the running etcd on a host belong to this cluster. The host
// may have been reassigned to another cluster.
func DataBelongsToCluster(name string) plan.Safeguard {
	const hint = "if this host belongs to another cluster, correct the inventory; " +
		"if a new member started its own cluster by mistake, " +
		"add -waive=own-data"
	return plan.Waivable(plan.Check(safeguard.OwnData, OnHost(name, func(v view.View, facts host.Facts) error {
		own := v.OwnClusterID()
		if l := v.LookAt(name); l.Answers() && l.ClusterID != own {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("a member of cluster %s answers on this host, but this is cluster %s",
					view.ID(l.ClusterID), view.ID(own)),
				Needed: "a host of this cluster",
				Hint:   advice.Say(hint),
			}
		}
		if c, exists := v.DefaultClusterOn(name); exists && c.Written { // it may have our ID
			return &plan.Refusal{
				Host:   name,
				Found:  describeUse(c),
				Needed: "data of this cluster",
				Hint:   advice.Say(hint),
			}
		}
		head := view.WALHead(facts, v.Spec(name))
		if len(head) == 0 {
			// A member of this cluster has a WAL here before systemd reports it as active.
			hidden := view.CheckReadableIn(name, facts, view.DataDirs(v.Spec(name))...)
			isActive := facts.Units[v.UnitName(name)].Active == "active"
			if hidden != nil || v.LookAt(name).Answers() || !isActive {
				return hidden
			}
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("etcd is running on this host, but it does not answer and has no data in %s",
					strings.Join(view.DataDirs(v.Spec(name)), " or ")),
				Needed: "a member of this cluster on the host, or no etcd at all",
				Hint:   advice.Say(hint),
				Show:   show.OnHost("systemctl status %s; ss -ltnp", show.Unit()).On(v, name),
			}
		}
		who, err := view.Identify(head)
		if err != nil {
			return &plan.Refusal{
				Host:   name,
				Found:  "the WAL on this host does not show which cluster it belongs to: " + err.Error(),
				Needed: "data of this cluster",
				Hint:   advice.Say("if you are sure that the data is of this cluster, add -waive=own-data"),
			}
		}
		if who.Cluster != own {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("the data on this host belongs to cluster %s, but this is cluster %s",
					view.ID(who.Cluster), view.ID(own)),
				Needed: "data of this cluster",
				Hint:   advice.Say(hint),
			}
		}
		return nil
	})))
}

// EtcdStopped checks that etcd is stopped, so that no data is moved while a process uses it.
func EtcdStopped(name string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.Stopped,
		WaitsUpTo: plan.Looking,
		Holds: func(v view.View) error {
			if err := UnitStopped(name)(v); err != nil {
				return err
			}
			facts, err := view.HostFacts(v, name)
			if err != nil {
				return err
			}
			spec := v.Spec(name)
			for _, port := range []int{spec.ClientPort, spec.PeerPort} {
				if by, taken := facts.Ports[port]; taken {
					return fmt.Errorf("%s still listens on port %d of %s", by, port, name)
				}
			}
			return nil
		},
	}
}

// HasMemberData requires that the host has the data of a current member of this cluster.
func HasMemberData(name string) plan.Safeguard {
	return plan.Check(safeguard.MemberData, func(v view.View) error {
		s := view.MemberStateOn(v, name)
		if !s.Reachable || s.Alive {
			return nil // the first is for safeguard reachable
		}
		if err := view.CheckReadableOn(v, name, view.DataDirs(v.Spec(name))...); err != nil {
			return err
		}
		var found string
		switch {
		case s.Data == view.DataMissing:
			found = "there is no member data in " + v.Spec(name).DataDir
		case s.Crash.Kind == view.CrashLostLog && !v.Linear: // it would vote for any member
			found = "the member has lost its raft log"
		case s.Data == view.DataForeign:
			found = fmt.Sprintf("the data on this host belongs to cluster %s, but this is cluster %s",
				view.ID(s.Owner.Cluster), view.ID(v.OwnClusterID()))
		case s.Data == view.DataRemoved:
			found = fmt.Sprintf("the data on this host belongs to member %s, "+
				"which is not this host's current member",
				view.ID(s.Owner.Member))
		default:
			return nil
		}
		return &plan.Refusal{
			Host:   name,
			Found:  found,
			Needed: "the member's own data",
			Hint: advice.Say("if the data disk is not mounted, mount it; " +
				"otherwise status shows how to rebuild the member"),
		}
	})
}

// IsInInventory reports whether m is listed under the peer URL of a host of the inventory.
func IsInInventory(v view.View, m view.Member) bool {
	_, ok := v.Wanted.Host(v.HostOf(m))
	return ok && HasStandardPeerURL(v, m)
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
	if c, err := view.InstallationOn(v, name).Configured(); err == nil && view.ExpectedMemberID(urls, c.Token) == m.ID {
		return false // an initial member, for which the search below would try every second in vain
	}
	latest := v.Taken.Add(time.Minute) // the clock of the member that added it may be ahead
	for at := latest.Unix(); at > v.Taken.Add(-d).Unix(); at-- {
		if view.ExpectedMemberID(urls, strconv.FormatInt(at, 10)) == m.ID {
			return true
		}
	}
	return false
}

// HasStandardPeerURL reports whether m is listed under the peer URL that the inventory's scheme
// and port give for its host, so that the host stands for the member.
func HasStandardPeerURL(v view.View, m view.Member) bool {
	names := []string{v.HostOf(m)}
	if _, isInGroup := v.Wanted.Host(names[0]); !isInGroup && len(m.PeerURLs) > 0 {
		if address := view.HostOfURL(m.PeerURLs[0]); !view.IsHostName(address) { // the View lacks that of another group's alias
			names = append(names, address)
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		at, isListed := v.At(name)
		return isListed && at.ID == m.ID
	})
}
