package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A restore or a rebuild gives up the hosts that it cannot reach. If they come back, their members
// start with the old cluster's data, and a majority of them serves as a second cluster.

// A LostHost is the record of a host that was given up while its member could not be stopped.
type LostHost struct {
	Name      string `json:"name"`
	ClientURL string `json:"client_url"`
	Cluster   uint64 `json:"cluster_id,omitempty"` // the inventory's cluster at that time; zero if unknown

	RecordPath string `json:"-"` // where the record is
}

// LostHostNamed returns the record of a host.
func LostHostNamed(v View, name string) (LostHost, bool) {
	for _, h := range v.Admin.LostHosts {
		if h.Name == name {
			return h, true
		}
	}
	return LostHost{}, false
}

// An OldMember is a member of a cluster that the inventory's has replaced, on a host outside the group.
type OldMember struct {
	Host string
	// Unit and DataDir are empty if the host could not be inspected.
	Unit, DataDir string
	Cluster       uint64 // zero if only root can read it
	Runs          bool
	// IsProven is set if the admin host's records show that its cluster was replaced by this one.
	IsProven bool
}

// An OldMemberSearch is what status has found on the hosts outside the group.
type OldMemberSearch struct {
	Found []OldMember
	// Unreachable are the lost hosts that answer neither SSH nor as a member.
	Unreachable []LostHost
	// Unidentified are the lost hosts whose etcd runs or starts at boot, and whose cluster ID cannot be read.
	Unidentified []LostHost
}

// MayHaveOldMember reports whether a host is neither in the group nor in the member list.
func (v View) MayHaveOldMember(name string) bool {
	_, isListed := MemberOnHost(v, name)
	return !isListed && !isInInventory(v, name)
}

// OldMemberOn returns the old member on a host that is a subject of the View, or that status has searched.
func OldMemberOn(v View, name string) (OldMember, bool) {
	for _, m := range v.OldMembers.Found {
		if m.Host == name {
			return m, true
		}
	}
	if !v.HostOrZero(name).Reachable() {
		return OldMember{}, false
	}
	return IdentifyOldMember(v, name, v.DiscoveryOn(name), ReportOn(v, name))
}

// IdentifyOldMember decides by a host's installation, which may be nil, and by the answer at its client URL.
// Another cluster's member is no old one unless the host was given up, or its configuration names one of our members.
func IdentifyOldMember(v View, name string, found *Discovery, answer Look) (OldMember, bool) {
	m := OldMember{Host: name, Cluster: answer.ClusterID, Runs: answer.Answers()}
	serves, namesOurPeer, id := answer.Answers() && answer.Leader != 0, false, answer.MemberID
	if found != nil {
		unit := found.Facts.Units[found.Unit]
		m.Unit, m.DataDir, m.Cluster, m.Runs = found.Unit, found.DataDir, ownerOfData(found).Cluster, unit.Runs()
		if m.Cluster == 0 && m.Runs {
			m.Cluster = answer.ClusterID
		}
		serves, namesOurPeer = isReady(unit), found.NamesAnyPeer(v.WantedPeerURLs())
		id = cmp.Or(ownerOfData(found).Member, id)
	}
	record, wasLost := LostHostNamed(v, name)
	if !v.MayHaveOldMember(name) || (!wasLost && !namesOurPeer) {
		return OldMember{}, false
	}
	if listed, isListed := v.ByID(id); isListed && m.Cluster == v.ClusterID() && !isInInventory(v, v.HostOf(listed)) {
		return OldMember{}, false // a member of this cluster, under a name that nobody could resolve
	}
	wasReplaced := v.Admin.Restoring != nil && slices.Contains(v.Admin.Restoring.Former, m.Cluster)
	switch m.Cluster {
	case 0:
		return m, serves
	case v.OwnClusterID(): // force-new-cluster keeps the ID; a member that was removed does not serve
		return m, serves && v.Linear
	}
	// An ID alone proves nothing: a new cluster with the same token and addresses gets the same one.
	hasOldID := m.Cluster == record.Cluster || wasReplaced
	m.IsProven = hasOldID && namesOurPeer
	if !m.IsProven && slices.Contains(PresentClusters(v), m.Cluster) {
		return OldMember{}, false // the inventory may be outdated, and this the cluster that is in use
	}
	mayBeOfOtherCluster := found != nil && len(found.OtherMembers) > 0
	return m, hasOldID || namesOurPeer || (record.Cluster == 0 && !mayBeOfOtherCluster)
}

// IsUnidentified reports whether a host's etcd runs or starts at boot, and its data shows no cluster ID.
func IsUnidentified(found *Discovery) bool {
	unit := found.Facts.Units[found.Unit]
	isInUse := unit.Runs() || unit.Enabled == "enabled"
	return isInUse && ownerOfData(found).Cluster == 0
}

// ownerOfData returns zero if there is no data, or if it cannot be read.
func ownerOfData(found *Discovery) Identity {
	owner, err := Identify(WALHead(found.Facts, inventory.Host{DataDir: found.DataDir, WALDir: found.WALDir}))
	if err != nil {
		return Identity{}
	}
	return owner
}

// JoinOldMembers lists the hosts of some old members.
func JoinOldMembers(members []OldMember) string {
	var hosts []string
	for _, m := range members {
		hosts = append(hosts, m.Host)
	}
	return strings.Join(hosts, ", ")
}
