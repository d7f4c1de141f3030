package health

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Five sources say who the member on a host is, and a change by hand rarely updates all of them.
const (
	inData       = "its data"
	inConfig     = "its configuration"
	inMemberList = "the member list"
	inInventory  = "the inventory"
	inRecord     = "the admin host's record"
)

// A claim is what one source says about one property of a member. An empty value is unknown.
type claim struct{ source, value string }

// IdentityDifferences compares who the member on a host is according to each source. It returns one
// line for each property on which they disagree.
func IdentityDifferences(v view.View, s view.MemberState) (lines []string) {
	compare := func(property string, claims ...claim) {
		if text := sideBySide(claims); text != "" {
			lines = append(lines, property+" of "+s.Host+": "+text)
		}
	}
	conf, _ := view.InstallationOn(v, s.Host).Configured() // one that cannot be read claims nothing
	wanted := v.PeerURL(s.Host)
	var listed view.Member
	if s.Listed {
		listed = s.Member
	}
	compare("cluster ID", idClaim(inData, s.Owner.Cluster), idClaim(inMemberList, v.ClusterID()), idClaim(inRecord, v.Admin.ClusterID))
	compare("member ID", idClaim(inData, s.Owner.Member), idClaim(inMemberList, listed.ID))
	compare("peer URL", urlClaim(inData, storedPeerURLs(v, s), wanted), urlClaim(inConfig, strings.Split(conf.PeerURL, ","), wanted),
		urlClaim(inMemberList, listed.PeerURLs, wanted), claim{inInventory, wanted})
	if s.Listed && !s.Member.Started() { // etcd reads initial-cluster only to join
		var initial, all []string
		for _, p := range conf.Initial {
			initial = append(initial, p.URL)
		}
		for _, m := range v.Members {
			all = append(all, m.PeerURLs...)
		}
		compare("initial-cluster", listClaim(inConfig, initial), listClaim(inMemberList, all))
	}
	return lines
}

func idClaim(source string, id uint64) claim {
	if id == 0 {
		return claim{}
	}
	return claim{source, view.ID(id)}
}

// urlClaim ignores the further URLs of a member that has the wanted one.
func urlClaim(source string, urls []string, wanted string) claim {
	if slices.Contains(urls, wanted) {
		return claim{source, wanted}
	}
	return listClaim(source, urls)
}

func listClaim(source string, items []string) claim {
	return claim{source, strings.Join(slices.Sorted(slices.Values(items)), ", ")}
}

// sideBySide lists each value with its sources. It is empty if the sources agree.
func sideBySide(claims []claim) string {
	var values []string
	sources := map[string][]string{}
	for _, c := range claims {
		if c.value == "" {
			continue
		}
		if sources[c.value] == nil {
			values = append(values, c.value)
		}
		sources[c.value] = append(sources[c.value], c.source)
	}
	if len(values) < 2 {
		return ""
	}
	for i, value := range values {
		values[i] = value + " in " + strings.Join(sources[value], " and ")
	}
	return strings.Join(values, "; ")
}

// storedPeerURLs returns the member's own peer URLs in the member list that its data has.
func storedPeerURLs(v view.View, s view.MemberState) []string {
	if s.Report.Answers() {
		own, _ := view.MemberByID(s.Report.Members, s.Report.MemberID)
		return own.PeerURLs
	}
	c, _ := view.CopyOn(v, s.Host)
	return c.OwnPeerURLs
}

// MovedMembers returns the members whose configuration and inventory agree on a peer URL that their
// data does not have, and the URLs that it has.
func MovedMembers(v view.View) (moved []view.MemberState, oldURLs []string) {
	for _, s := range view.MemberStates(v) {
		conf, _ := view.InstallationOn(v, s.Host).Configured()
		stored, wanted := storedPeerURLs(v, s), v.PeerURL(s.Host)
		if !s.HasLostData() && len(stored) > 0 && !slices.Contains(stored, wanted) && slices.Contains(strings.Split(conf.PeerURL, ","), wanted) {
			moved, oldURLs = append(moved, s), append(oldURLs, stored...)
		}
	}
	return moved, oldURLs
}

// tooManyMoved reports whether the members that are still at their stored peer URLs are no quorum.
// Only a quorum can update a peer URL.
func tooManyMoved(v view.View) bool {
	moved, _ := MovedMembers(v)
	_, mayRun := RunningHiddenPeers(v)
	size := view.ClusterSize(v)
	return mayRun == 0 && len(moved) > 0 && size-len(moved) < view.Quorum(size)
}

// StrayMembers returns the members of a cluster that answers in place of the recorded one, if a
// quorum of the hosts has the recorded cluster's data and does not run etcd.
func StrayMembers(v view.View) []view.MemberState {
	recorded := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return s.Data == view.DataForeign && s.Owner.Cluster == v.Admin.ClusterID && !s.Unit.Runs() && s.Crash.Kind == view.CrashNone
	})
	strays := view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Report.Answers() })
	allKnown := len(view.MembersWhere(v, v.Alive)) == len(strays)
	if len(recorded) < view.Quorum(len(v.Wanted.Hosts)) || !allKnown {
		return nil
	}
	return strays
}
