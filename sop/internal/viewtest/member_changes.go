package viewtest

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Reports edits the answers of the members on some hosts, or of all members.
func Reports(edit func(l *view.Look), names ...string) Change {
	return func(v *view.View) {
		for i, l := range v.Looks {
			if len(names) == 0 || slices.Contains(names, l.Host) {
				edit(&v.Looks[i])
			}
		}
	}
}

// Listed edits the entry of a host's member in every member list.
func Listed(name string, edit func(m *view.Member)) Change {
	return editLists(func(list []view.Member) []view.Member {
		if i := slices.IndexFunc(list, func(m view.Member) bool { return m.ID == IDOf(name) }); i >= 0 {
			edit(&list[i])
		}
		return list
	})
}

// NotListed takes a host's member out of every member list. Its etcd still answers.
func NotListed(name string) Change {
	return editLists(func(list []view.Member) []view.Member {
		return slices.DeleteFunc(list, func(m view.Member) bool { return m.ID == IDOf(name) })
	})
}

func editLists(edit func([]view.Member) []view.Member) Change {
	return func(v *view.View) {
		v.Members = edit(v.Members)
		for i := range v.Looks {
			v.Looks[i].Members = edit(v.Looks[i].Members)
		}
	}
}

// ListedAt gives a host's member another peer URL in the member list.
func ListedAt(name, peerURL string) Change {
	return Listed(name, func(m *view.Member) { m.PeerURLs = []string{peerURL} })
}

// Learner makes a host's member a learner.
func Learner(name string) Change {
	return Together(
		Listed(name, func(m *view.Member) { m.Learner = true }),
		Reports(func(l *view.Look) { l.Learner = true }, name),
	)
}

// NeverStarted makes a host's member one that was added, and has never run.
func NeverStarted(name string) Change {
	return Together(Listed(name, func(m *view.Member) { m.Name, m.ClientURLs = "", nil }), Down(name), NoData(name))
}

// Silent makes the members on some hosts, or all, not answer. Their units still run.
func Silent(names ...string) Change {
	return Reports(func(l *view.Look) {
		*l = view.Look{Endpoint: l.Endpoint, Host: l.Host, Problem: "connection refused"}
	}, names...)
}

// Down stops the members on some hosts.
func Down(names ...string) Change {
	return func(v *view.View) {
		for _, name := range names {
			Together(Silent(name), UnitIs("inactive", name))(v)
		}
	}
}

// AllDown stops every member, so that there is no member list.
func AllDown(v *view.View) {
	for _, h := range v.Hosts {
		Down(h.Name)(v)
	}
	v.Members, v.Linear = nil, false
}

// Unconfirmed makes the member list one that no quorum has confirmed.
func Unconfirmed(v *view.View) { v.Linear = false }

// Leaderless makes the members on some hosts, or all, answer that they have no leader.
func Leaderless(names ...string) Change {
	return Reports(func(l *view.Look) { l.Leader = 0 }, names...)
}

// LedBy makes a host's member the leader.
func LedBy(name string) Change { return Reports(func(l *view.Look) { l.Leader = IDOf(name) }) }

// Behind makes a host's member lack the last entries of the log.
func Behind(name string, entries uint64) Change {
	return Reports(func(l *view.Look) { l.Applied, l.Index = RaftIndex-entries, RaftIndex-entries }, name)
}

// Release sets the version that the members on some hosts, or all, run.
func Release(version string, names ...string) Change {
	return Reports(func(l *view.Look) { l.Version = version }, names...)
}

// InOtherCluster makes the etcd on a host answer with another cluster ID.
func InOtherCluster(name string) Change {
	return Reports(func(l *view.Look) { l.ClusterID = OtherClusterID }, name)
}

// Hashed gives the members on some hosts, or all, a hash of their newest revision.
func Hashed(sum uint32, names ...string) Change {
	return Reports(func(l *view.Look) { l.Hashed, l.Hash, l.HashTo = true, sum, l.Revision }, names...)
}

// Corrupt gives a host's member another hash than all others.
func Corrupt(name string) Change { return Together(Hashed(1), Hashed(2, name)) }

// NoSpace raises the alarm NOSPACE.
func NoSpace(v *view.View) { v.Looks[0].Alarms = []string{"memberID:1 alarm:NOSPACE"} }

// Surveyed edits the survey of the copies, which it adds if there is none.
func Surveyed(edit func(s *view.CopySurvey)) Change {
	return func(v *view.View) {
		extras := view.ExtrasOf(v)
		if extras.Survey == nil {
			extras.Survey = &view.CopySurvey{}
		}
		edit(extras.Survey)
	}
}

// NoLink breaks the connection between the members on two hosts.
func NoLink(a, b string) Change {
	return Surveyed(func(s *view.CopySurvey) { s.BrokenLinks = append(s.BrokenLinks, view.PeerLink{a, b}) })
}

// Earlier sets the observation from a second before.
func Earlier(before view.View) Change { return func(v *view.View) { v.Before = &before } }

// NotInInventory takes a host out of the inventory.
func NotInInventory(name string) Change {
	return func(v *view.View) {
		v.Wanted.Hosts = slices.DeleteFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name })
	}
}

// Variable sets a variable of a host in the inventory. It has no effect on the host's other fields.
func Variable(name, variable, value string) Change {
	return func(v *view.View) {
		i := slices.IndexFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name })
		v.Wanted.Hosts[i].Vars = map[string]any{variable: value}
	}
}

// OnAdminHost edits the state on the admin host.
func OnAdminHost(edit func(a *view.AdminView)) Change { return func(v *view.View) { edit(&v.Admin) } }
