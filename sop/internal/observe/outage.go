package observe

import "github.com/etcdrill/etcdrill/sop/internal/view"

// GoneHosts are the hosts of the inventory that answer neither SSH nor as a member.
func GoneHosts(v view.View) []view.MemberState {
	return view.MemberStatesWhere(v, func(s view.MemberState) bool { return !s.Reachable && !s.Report.Answers() })
}
