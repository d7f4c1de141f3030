package recovery

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file decides which silent hosts are blocked at the members (see view.Block), and whether that is as good as a fence.

// blocksOf returns the blocks that earlier runs have set for a scope.
func blocksOf(v view.View, prefix string) []view.Block {
	return slices.DeleteFunc(view.Blocks(v), func(b view.Block) bool { return b.Prefix != prefix })
}

// AliasesOfSilentRivals returns the names and addresses of each silent rival that the inventory has. An address in
// Patroni's keys that belongs to no known host may be a further one of any of them.
func (r Return) AliasesOfSilentRivals(v view.View) map[string][]string {
	aliases := map[string][]string{}
	for _, i := range r.SilentRivals() {
		if _, isListed := v.Host(i.Host); !isListed || hasFenceWaiver(v, i) {
			continue
		}
		spec := v.Spec(i.Host)
		names := textfmt.AppendNew([]string{cmp.Or(spec.Addr, i.Host)}, spec.IP)
		if _, isMember := v.Wanted.Host(i.Host); isMember {
			names = textfmt.AppendNew(names, view.HostOfURL(v.PeerURL(i.Host)))
		}
		if !view.IsHostName(i.Host) {
			names = textfmt.AppendNew(names, i.Host)
		}
		aliases[i.Host] = slices.DeleteFunc(textfmt.AppendNew(names, r.unclaimedAddresses(v)...), func(name string) bool { return name == "" })
	}
	return aliases
}

// unclaimedAddresses returns those in the keys of the unread instances that no host is known to have.
func (s Scope) unclaimedAddresses(v view.View) (addresses []string) {
	if v.Roster == nil {
		return nil
	}
	hosts := hostsByAlias(v)
	for _, k := range v.Roster.Scopes {
		if k.Prefix != s.Prefix {
			continue
		}
		named := k.Keys.MemberAddresses()
		for _, name := range slices.Sorted(maps.Keys(named)) {
			i, isKnown := s.named(name)
			if (!isKnown || i.IsSilent()) && hosts[named[name]] == "" {
				addresses = append(addresses, named[name])
			}
		}
	}
	return addresses
}

// chooseBlocks blocks each silent rival on every member's host that answers. An earlier block stays while its host is
// a silent rival.
func (r *Return) chooseBlocks(v view.View, target string) {
	for _, i := range r.SilentRivals() {
		if hasFenceWaiver(v, i) || slices.ContainsFunc(r.Blocks, isOf(i.Host)) {
			continue
		}
		earlier := slices.DeleteFunc(slices.Clone(r.blocks), func(b view.Block) bool { return b.Rival != i.Host })
		r.Blocks = append(r.Blocks, earlier...)
		if !mayBlock(v, i.Host, len(earlier) > 0) || r.cutsOffAnotherCluster(v, i.Host, target) {
			continue
		}
		for _, member := range v.Wanted.Hosts {
			hasIt := slices.ContainsFunc(earlier, func(b view.Block) bool { return b.Member == member.Name })
			if !hasIt && CanBlockOn(v, member.Name, r.Prefix) {
				r.Blocks = append(r.Blocks, newBlock(v, member.Name, i.Host, r.Prefix, target))
			}
		}
	}
}

// cutsOffAnotherCluster reports whether a silent host also has an instance of a cluster that this run does not protect.
// A block would keep that instance from its own election, although it may have the newest rows.
func (r Return) cutsOffAnotherCluster(v view.View, rival, target string) bool {
	left := leftToPatroni(v)
	isRepair := target != string(advice.TargetPausePatroni) // a repair protects each cluster that is not left to Patroni
	if isRepair && len(left) == 0 {
		return false
	}
	cluster := func(s Scope) string {
		name, _, _ := strings.Cut(s.Name(), "/") // the groups of Citus are paused together
		return name
	}
	return slices.ContainsFunc(Scopes(v, view.Saved{}), func(other Scope) bool {
		isProtected := isRepair && !slices.Contains(left, other.Prefix)
		isOnHost := slices.ContainsFunc(other.Instances, func(i Instance) bool { return i.Host == rival })
		return isOnHost && !isProtected && cluster(other) != cluster(r.Scope)
	})
}

func isOf(rival string) func(view.Block) bool {
	return func(b view.Block) bool { return b.Rival == rival }
}

// mayBlock is false for a host that is silent only for the admin host. So a repair blocks no voter that it counts on.
func mayBlock(v view.View, rival string, isBlockedElsewhere bool) bool {
	if v.SilenceSurvey == nil || view.ReportOn(v, rival).Answers() {
		return false
	}
	silent := v.SilenceSurvey.Hosts[rival]
	return silent.IsSilentForMembers || (isBlockedElsewhere && len(silent.Addresses) > 0)
}

// CanBlockOn reports whether a run can set a block for a scope on the host of a member.
func CanBlockOn(v view.View, member, prefix string) bool {
	hasProgram := v.SilenceSurvey != nil && v.SilenceSurvey.IPProgram[member] != ""
	return hasProgram && v.HostOrZero(member).Reachable() && !plan.HasFailed(v, plan.StepBlockHost, member, prefix)
}

func newBlock(v view.View, member, rival, prefix, target string) view.Block {
	b := view.Block{
		By:        target,
		Prefix:    prefix,
		Rival:     rival,
		Addresses: v.SilenceSurvey.Hosts[rival].Addresses,
		EtcdUnit:  v.UnitName(member),
		OwnPorts:  []int{v.Spec(member).ClientPort, v.Spec(member).PeerPort},
		Member:    member,
	}
	if spec, isMember := v.Wanted.Host(rival); isMember {
		b.RivalPort = spec.PeerPort
	}
	return b
}

// blocksToLift returns the earlier blocks that are no longer needed.
func (r Return) blocksToLift() []view.Block {
	return slices.DeleteFunc(slices.Clone(r.blocks), func(b view.Block) bool { return slices.ContainsFunc(r.Blocks, isOf(b.Rival)) })
}

// ExposedRivals returns the SilentRivals that may reach etcd when their hosts boot.
func (r Return) ExposedRivals(v view.View) []Instance {
	return filter(r.SilentRivals(), func(i Instance) bool { return r.WhyMayReachEtcd(v, i) != "" })
}

// WhyMayReachEtcd says why the blocks are no fence for a silent rival, or returns "".
func (r Return) WhyMayReachEtcd(v view.View, rival Instance) string {
	if !slices.ContainsFunc(r.Blocks, isOf(rival.Host)) {
		return "it cannot be blocked at the members"
	}
	if v.SilenceSurvey == nil || v.SilenceSurvey.Hosts[rival.Host].HasUnknownAddress {
		return "not all its addresses are known"
	}
	if slices.ContainsFunc(r.Instances, func(i Instance) bool { return mayUseProxy(v, i) }) {
		return "its Patroni may reach etcd through a proxy"
	}
	var silent []string
	for _, member := range view.LastKnownHosts(v) {
		switch {
		case r.isBlockedOn(v, member, rival.Host):
		case v.HostOrZero(member).Reachable():
			return "it cannot be blocked on " + member
		case r.isBlockedEverywhere(v, member):
			silent = append(silent, member)
		default:
			return "the member on " + member + " does not answer either, and could let it in"
		}
	}
	if len(silent) >= view.Quorum(v.ClusterSize()) {
		return "the members on " + strings.Join(silent, " and ") + " can form a quorum of their own"
	}
	return ""
}

// mayUseProxy goes by an instance that can be read, because the silent ones probably have the same endpoints.
func mayUseProxy(v view.View, i Instance) bool {
	isBehindProxy := v.HostOrZero(i.Host).IsBehindProxy(i.Config.Path)
	return i.Config.Etcd.UseProxies || i.mayUseOtherEtcd || isBehindProxy
}

// coversKnownAddresses is false for an earlier block that lacks an address, as when a name could not be resolved then.
func coversKnownAddresses(v view.View, b view.Block) bool {
	isOpen := func(a netip.Addr) bool { return !slices.Contains(b.Addresses, a) }
	return v.SilenceSurvey == nil || !slices.ContainsFunc(v.SilenceSurvey.Hosts[b.Rival].Addresses, isOpen)
}

// isBlockedOn reports whether a block is in force on a member's host, or will be.
func (r Return) isBlockedOn(v view.View, member, rival string) bool {
	return slices.ContainsFunc(r.Blocks, func(b view.Block) bool {
		if b.Member != member || b.Rival != rival || !coversKnownAddresses(v, b) {
			return false
		}
		return v.HostOrZero(member).Facts.Units[b.Unit()].Active == "active" || CanBlockOn(v, member, r.Prefix)
	})
}

func (r Return) isBlockedEverywhere(v view.View, rival string) bool {
	return !slices.ContainsFunc(v.Wanted.HostNames(), func(member string) bool {
		return v.HostOrZero(member).Reachable() && !r.isBlockedOn(v, member, rival)
	})
}

// BlockedHosts returns the silent hosts of some blocks, each once.
func BlockedHosts(blocks []view.Block) (hosts []string) {
	for _, b := range blocks {
		hosts = textfmt.AppendNew(hosts, b.Rival)
	}
	return hosts
}
