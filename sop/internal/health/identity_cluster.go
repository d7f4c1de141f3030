package health

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A difference that most members share is not repaired member by member.

// InventoryURLMismatch returns an example if every member that runs differs from the inventory.
func InventoryURLMismatch(v view.View) (example string) {
	if host, _ := guard.OnlyOnLocalhost(v); host != "" && !v.Exists() {
		return "client URL of " + host + ": its etcd listens only on localhost"
	}
	running := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Unit.Active == "active" || s.Alive })
	for _, s := range running {
		if v.Exists() {
			example = mismatchInMemberList(v, s, len(running))
		} else {
			example = mismatchOnHost(v, s)
		}
		if example == "" {
			return ""
		}
	}
	return example
}

// mismatchInMemberList describes the peer URL of a member that works with another one than the inventory has.
func mismatchInMemberList(v view.View, s view.MemberState, running int) string {
	// Without its configuration, only peers that agree on a leader show that the listed URL works.
	servesWithPeers := running > 1 && v.AllMembersServe()
	seemsToWork := configNeedsRoot(v, s.Host) && servesWithPeers
	works := s.WorksAsListed(v) || seemsToWork
	if peer := Compare(v, s, PeerURL); works && peer.IsWrongIn(InMemberList) {
		return peer.String()
	}
	return ""
}

// mismatchOnHost describes a URL that keeps the admin host from a member.
func mismatchOnHost(v view.View, s view.MemberState) string {
	if len(v.AddressChangesOn(s.Host)) > 0 { // the configuration is outdated, not the inventory
		return ""
	}
	if peer := Compare(v, s, PeerURL); peer.IsWrongIn(InConfig) {
		return peer.String()
	}
	if client := Compare(v, s, ClientURL); client.IsWrongIn(InConfig, inAnswer) {
		return client.String()
	}
	return ""
}

// MovedMembers returns the peer URLs of the members whose hosts have new addresses, or whose configuration
// and inventory agree on a URL that their data does not have.
func MovedMembers(v view.View) (moved []Comparison) {
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return !s.HasLostData() }) {
		c := Compare(v, s, PeerURL)
		isReconfigured := c.IsWrongIn(InData) && c.ValueIn(InConfig) == c.ValueIn(inInventory)
		hasLeftURL := isReconfigured && !listensDuringRollout(v, s.Host, c.ValueIn(InData))
		if hasLeftURL || hasNewAddress(v, s) {
			moved = append(moved, c)
		}
	}
	return moved
}

func hasNewAddress(v view.View, s view.MemberState) bool {
	return v.HasLeftPeerAddress(s.Host) || view.SeemsRenumbered(v, s)
}

// listensDuringRollout reports whether a member whose peer port changes still has a former peer URL.
func listensDuringRollout(v view.View, name, former string) bool {
	port := view.EndpointPort(former)
	listened := view.PortsIn(view.InstallationOn(v, name).Next.Values["listen-peer-urls"])
	return view.AtPort(v.PeerURL(name), port) == former && slices.Contains(listened, port)
}

// TooManyMoved reports whether the members that are still at their stored peer URLs are no quorum.
// Only a quorum can update a peer URL.
func TooManyMoved(v view.View) bool {
	if _, mayRun := RunningHiddenPeers(v); v.Linear || mayRun > 0 {
		return false
	}
	moved, size := len(MovedMembers(v)), v.ClusterSize()
	return moved > 0 && size-moved < view.Quorum(size)
}

// StrayMembers returns the members of a cluster that answers in place of the recorded one, if a
// quorum of the hosts has the recorded cluster's data and does not run etcd.
func StrayMembers(v view.View) []view.MemberState {
	recorded := v.MemberStatesWhere(func(s view.MemberState) bool {
		hasRecordedData := s.Data == view.DataForeign && s.Owner.Cluster == v.Admin.ClusterID
		wasStopped := !s.Unit.Runs() && s.Crash.Kind == view.CrashNone
		return hasRecordedData && wasStopped
	})
	strays := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Report.Answers() })
	allKnown := len(view.MembersWhere(v, v.Alive)) == len(strays)
	if len(recorded) < view.Quorum(len(v.Wanted.Hosts)) || !allKnown {
		return nil
	}
	return strays
}
