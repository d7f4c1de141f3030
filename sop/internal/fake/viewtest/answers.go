package viewtest

import "github.com/etcdrill/etcdrill/sop/view"

// LedBy makes a host's member the leader, however few members answer.
func (s *Site) LedBy(name string) *Site {
	s.leader = IDOf(name)
	return s
}

// Partition makes members answer that they have no leader.
func (s *Site) Partition(hosts ...string) *Site {
	return s.With(func(n *Node) { n.IsPartitioned = true }, hosts...)
}

// Unconfirmed makes the member list one that no quorum has confirmed. The members still name a leader.
func (s *Site) Unconfirmed() *Site { return s.Edit(func(v *view.View) { v.Linear = false }) }

// ListedAt gives a host's member another peer URL in the member list.
func (s *Site) ListedAt(name, peerURL string) *Site {
	return s.With(func(n *Node) { n.Entry.PeerURLs = []string{peerURL} }, name)
}

// Behind makes a host's member lack the last entries of the log.
func (s *Site) Behind(name string, entries uint64) *Site {
	return s.With(func(n *Node) {
		n.Look.Index -= entries
		n.Look.Applied -= entries
	}, name)
}

// Release sets the version that members run.
func (s *Site) Release(version string, hosts ...string) *Site {
	return s.With(func(n *Node) { n.Look.Version = version }, hosts...)
}

// InOtherCluster makes members answer with OtherClusterID. Unlike after Foreign, they keep their IDs and files.
func (s *Site) InOtherCluster(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Look.ClusterID = OtherClusterID }, hosts...)
}

// Hashed gives members a hash of their newest revision.
func (s *Site) Hashed(sum uint32, hosts ...string) *Site {
	return s.With(func(n *Node) { n.Look.Hashed, n.Look.Hash, n.Look.HashTo = true, sum, Revision }, hosts...)
}

// Corrupt gives members that answer another hash than all others.
func (s *Site) Corrupt(hosts ...string) *Site {
	return s.Hashed(0).With(func(n *Node) { n.Look.Hash = uint32(n.Entry.ID) }, hosts...)
}

// NoSpace raises the alarm NOSPACE.
func (s *Site) NoSpace() *Site {
	return s.With(func(n *Node) { n.Look.Alarms = []string{"memberID:1 alarm:NOSPACE"} }, A)
}

// NoLink breaks the connection between the members on two hosts.
func (s *Site) NoLink(a, b string) *Site {
	return s.Survey(func(c *view.CopySurvey) { c.BrokenLinks = append(c.BrokenLinks, view.PeerLink{a, b}) })
}

// Earlier sets the observation from a second before.
func (s *Site) Earlier(before *Site) *Site {
	return s.Edit(func(v *view.View) { v.Before = new(before.View()) })
}
