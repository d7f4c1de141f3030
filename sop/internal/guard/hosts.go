package guard

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// HostsReachable requires that the hosts can be observed. A host that cannot be observed cannot be
// changed.
func HostsReachable(names ...string) plan.Safeguard {
	return plan.Check(safeguard.Reachable, func(v view.View) error {
		for _, name := range names {
			if h, ok := v.Host(name); !ok || !h.Reachable() {
				return &plan.Refusal{
					Host:   name,
					Found:  name + " cannot be reached: " + h.Problem,
					Needed: "SSH access to the host",
					Hint: advice.Say(view.AccessAdvice(h, "check that the host is up and accepts SSH logins") +
						", then run the same command again"),
				}
			}
		}
		return nil
	})
}

// WALParentDir is the directory that holds the WAL.
func WALParentDir(h inventory.Host) string { return cmp.Or(h.WALDir, h.DataDir) }

// PeersReachable requires that the new member's host reaches the peer ports of the living voters,
// so that it can fetch the database.
func PeersReachable(name string) plan.Safeguard {
	return plan.Check(safeguard.PeersReach, OnHost(name, func(v view.View, facts host.Facts) error {
		for _, m := range v.LivingVoters() {
			for _, u := range m.PeerURLs {
				if v.HostOf(m) == name {
					continue
				}
				if problem, asked := facts.Dials[view.WithoutScheme(u)]; asked && problem != "" {
					return refuseClosedPeerPort(name, view.WithoutScheme(u), problem)
				}
			}
		}
		return nil
	}))
}

// NoProxy requires that the unit's environment sets no HTTP proxy, which peer traffic would
// use.
func NoProxy(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.NoProxy, OnHost(name, func(v view.View, facts host.Facts) error {
		for _, e := range facts.Units[v.UnitName(name)].Env {
			key, _, _ := strings.Cut(e, "=")
			if k := strings.ToUpper(key); k == "HTTP_PROXY" || k == "HTTPS_PROXY" || k == "ALL_PROXY" {
				return &plan.Refusal{
					Host:   name,
					Found:  "the systemd unit sets " + key,
					Needed: "no proxy between members",
					Hint: advice.Say("remove the variable from the unit or its drop-in; to find it: %s",
						advice.RunOnHost(name, shell.Join("systemctl", "cat", v.UnitName(name)))),
				}
			}
		}
		return nil
	})))
}

// NotManagedByKubeadm checks that kubeadm does not manage etcd on any of the hosts involved. kubeadm
// creates, names and removes its members itself, and manages their certificates.
func NotManagedByKubeadm() plan.Safeguard {
	return plan.Check(safeguard.NoKubeadm, func(v view.View) error {
		refuse := func(name, found string) error {
			return &plan.Refusal{
				Host:   name,
				Found:  "etcd on this host is managed by kubeadm: " + found,
				Needed: "an etcd that runs as a systemd service",
				Hint: advice.Say("add a member with kubeadm join and its flag --control-plane. "+
					"Remove one with kubeadm reset, on its host. "+
					"Remove one that is down with etcdctl, by its ID in: %s. status and snapshot work with kubeadm",
					advice.Etcdctl("member", "list")),
			}
		}
		var hidden error
		for _, h := range v.Hosts {
			if !h.Reachable() || !isEtcdHost(v, h.Name) {
				continue
			}
			spec := v.Spec(h.Name)
			dir, unit := h.Facts.Dirs[spec.DataDir], h.Facts.Units[v.UnitName(h.Name)]
			switch kubelet := h.Facts.Units[view.KubeletUnit]; {
			case view.CheckReadableOn(v, h.Name, view.KubeadmManifest) != nil:
				hidden = view.CheckReadableOn(v, h.Name, view.KubeadmManifest)
			case h.Facts.Files[view.KubeadmManifest].Exists:
				return refuse(h.Name, view.KubeadmManifest+" exists")
			case spec.DataDir == view.KubeadmDataDir && dir.WAL &&
				kubelet.Load == "loaded" &&
				!unit.Runs() && !view.InstallationOn(v, h.Name).Own():
				return refuse(h.Name, fmt.Sprintf("%s exists, %s is not running, and %s contains member data",
					view.KubeletUnit, v.UnitName(h.Name), spec.DataDir))
			}
		}
		return hidden
	})
}

// isEtcdHost reports whether a host has, had or will have a member.
func isEtcdHost(v view.View, name string) bool {
	_, wanted := v.Wanted.Host(name)
	return wanted || v.IsSubject(name) || slices.ContainsFunc(v.Members, func(m view.Member) bool { return v.HostOf(m) == name })
}

// ReachableHosts returns the inventory's reachable hosts. A run proceeds without an
// unreachable host only if that was explicitly waived.
func ReachableHosts(v view.View) []inventory.Host {
	return slices.DeleteFunc(slices.Clone(v.Wanted.Hosts), func(h inventory.Host) bool {
		hv, ok := v.Host(h.Name)
		return !ok || !hv.Reachable()
	})
}

// ReachableHostNames returns the names of ReachableHosts, in the same order.
func ReachableHostNames(v view.View) []string {
	var names []string
	for _, h := range ReachableHosts(v) {
		names = append(names, h.Name)
	}
	return names
}

// HasOnlyInitialFiles reports whether a directory holds only what etcd creates before its WAL exists.
// etcd first creates member/ and snap/, and starts the WAL in wal.tmp next to its final
// location.
func HasOnlyInitialFiles(entries []string) bool {
	return slices.Equal(entries, []string{"member"}) || slices.Equal(entries, []string{"wal.tmp"})
}

// IsReachableFromPeers reports whether the host of any live voter can connect to the peer port of
// the named host.
func IsReachableFromPeers(v view.View, name string) bool {
	return slices.ContainsFunc(v.LivingVoters(), func(m view.Member) bool {
		h, _ := v.Host(v.HostOf(m))
		problem, asked := h.Facts.Dials[view.WithoutScheme(v.PeerURL(name))]
		return asked && problem == ""
	})
}

// refuseClosedPeerPort refuses a host that cannot connect to the peer port at an address.
func refuseClosedPeerPort(name, address, problem string) error {
	peer, port, _ := net.SplitHostPort(address)
	return &plan.Refusal{
		Host:   name,
		Found:  fmt.Sprintf("the host cannot reach %s: %s", address, problem),
		Show:   advice.RunOnHost(name, shell.Sprintf("nc -z %s %s", peer, port)),
		Needed: "peer ports that are open in both directions",
		Hint:   advice.Say("open the peer port in the firewall, then run the same command again"),
	}
}
