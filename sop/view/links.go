package view

import "slices"

// A PeerLink is the connection between the members on two hosts.
type PeerLink [2]string

// isInactive reports whether the member at one end of a link, 0 or 1, says that it is down.
func (l PeerLink) isInactive(v View, end int) bool {
	h := v.LookAt(l[end]).ReportedHealth
	return h != nil && !h.PeersUnknown && !slices.Contains(h.Peers, v.LookAt(l[1-end]).MemberID)
}

// DialResult returns the error of the TCP connection from one end of a link, if it could be tried.
func (l PeerLink) DialResult(v View, end int) (problem string, tried bool) {
	problem, tried = v.HostOrZero(l[end]).Facts.Dials[WithoutScheme(v.PeerURL(l[1-end]))]
	return problem, tried && !HostFailedWith(problem, failedNoDialTool)
}

// hasFailedDial reports whether a TCP connection of a link was seen to fail.
func (l PeerLink) hasFailedDial(v View) bool {
	return slices.ContainsFunc([]int{0, 1}, func(end int) bool { problem, tried := l.DialResult(v, end); return tried && problem != "" })
}

// VoterLinks returns the links between the working voters of an examined cluster.
func VoterLinks(v View) (all []PeerLink) {
	if !v.Examined {
		return nil
	}
	voters := v.MemberStatesWhere(func(s MemberState) bool {
		return s.Alive && !s.Member.Learner && v.CountsForQuorum(s.Member) && !s.HasWrongPeerURL(v) && v.LookAt(s.Host).MemberID == s.Member.ID
	})
	for i, a := range voters {
		for _, b := range voters[i+1:] {
			all = append(all, PeerLink{a.Host, b.Host})
		}
	}
	return all
}

// SuspectLinks returns the links with any sign of a failure. Both kinds of evidence are needed:
// etcd keeps a peer active while a firewall drops its packets, and TCP shows no TLS error.
func (v View) SuspectLinks() []PeerLink {
	return slices.DeleteFunc(VoterLinks(v), func(l PeerLink) bool { return !l.isInactive(v, 0) && !l.isInactive(v, 1) && !l.hasFailedDial(v) })
}

// BrokenLinks returns the suspect links that the other end or a failed connection confirms. One
// failed request can leave a peer marked as inactive while its streams work.
func (v View) BrokenLinks() []PeerLink {
	return slices.DeleteFunc(v.SuspectLinks(), func(l PeerLink) bool { return l.isInactive(v, 0) != l.isInactive(v, 1) && !l.hasFailedDial(v) })
}

// FailureTolerance returns how many voters may fail, whichever they are, so that one of the rest
// still reaches a quorum. It is negative if none does now.
func FailureTolerance(voters []string, broken []PeerLink, quorum int) int {
	spare := len(voters) - quorum
	if len(broken) == 0 || spare < 0 {
		return spare
	}
	if !slices.ContainsFunc(voters, func(h string) bool { return CanLead(h, voters, broken, quorum) }) {
		return -1
	}
	for i := range voters {
		spare = min(spare, 1+FailureTolerance(slices.Concat(voters[:i], voters[i+1:]), broken, quorum))
	}
	return spare
}

// CanLead reports whether the voter on a host reaches a quorum of some voters, itself included.
func CanLead(name string, voters []string, broken []PeerLink, quorum int) bool {
	return len(slices.DeleteFunc(slices.Clone(voters), func(other string) bool {
		return slices.Contains(broken, PeerLink{name, other}) || slices.Contains(broken, PeerLink{other, name})
	})) >= quorum
}

// HasEtcdProcess reports whether etcd's unit on a host has a process, which may still be starting.
func (v View) HasEtcdProcess(name string) bool {
	return v.HostOrZero(name).Facts.Units[v.UnitName(name)].PID != 0
}
