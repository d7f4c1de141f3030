package viewtest

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The errors of connections and of files.
const (
	Refused  = "connect: connection refused"
	TimedOut = "i/o timeout"
	Denied   = "Permission denied"
)

// Fail makes the admin host's connections to members fail with an error. Their units keep running.
func (s *Site) Fail(problem string, hosts ...string) *Site {
	return s.With(func(n *Node) { n.Look = view.Look{Endpoint: n.Look.Endpoint, Host: n.Name, Problem: problem} }, hosts...)
}

// Hang leaves members running without an answer.
func (s *Site) Hang(hosts ...string) *Site { return s.Fail(TimedOut, hosts...) }

// Silent closes the client ports of members. Their units keep running.
func (s *Site) Silent(hosts ...string) *Site { return s.Fail(Refused, hosts...) }

// Stop stops members.
func (s *Site) Stop(hosts ...string) *Site { return s.Silent(hosts...).UnitIs("inactive", hosts...) }

// UnitIs sets the state of members' units. A state in which they do not run ends their processes.
func (s *Site) UnitIs(state string, hosts ...string) *Site {
	return s.With(func(n *Node) {
		n.Unit.Active = state
		if !n.Unit.Runs() {
			n.Unit.PID, n.Unit.Since = 0, time.Time{}
		}
	}, hosts...)
}

// UpFor sets how long members have run.
func (s *Site) UpFor(d time.Duration, hosts ...string) *Site {
	return s.With(func(n *Node) { n.Unit.Since = Now().Add(-d) }, hosts...)
}

// Disable keeps members from starting at boot.
func (s *Site) Disable(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Unit.Enabled = "disabled" }, hosts...)
}

// Crash makes members exit with a fatal error.
func (s *Site) Crash(message string, hosts ...string) *Site {
	return s.Stop(hosts...).UnitIs("failed", hosts...).With(func(n *Node) {
		n.Journal = `{"level":"fatal","msg":"` + message + `"}`
	}, hosts...)
}

// CutSSH makes hosts unreachable. Their members still answer.
func (s *Site) CutSSH(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Problem = "ssh: " + TimedOut }, hosts...)
}

// Lose powers hosts off.
func (s *Site) Lose(hosts ...string) *Site { return s.Hang(hosts...).CutSSH(hosts...) }

// Wipe empties data directories. A member that runs keeps running.
func (s *Site) Wipe(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Dir.Entries, n.Dir.WAL, n.Dir.WALHead = nil, false, nil }, hosts...)
}

// Blank leaves hosts as they were before etcd was installed.
func (s *Site) Blank(hosts ...string) *Site {
	return s.Stop(hosts...).Disable(hosts...).Wipe(hosts...).With(func(n *Node) {
		n.Installation.Next.Values = nil
	}, hosts...)
}

// NeedRoot hides data directories from a user other than root.
func (s *Site) NeedRoot(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Dir = host.Dir{Exists: true, Problem: Denied} }, hosts...)
}

// Foreign gives hosts the data of OtherClusterID. A member that runs answers as one of that cluster.
func (s *Site) Foreign(hosts ...string) *Site {
	return s.With(func(n *Node) {
		id := 0xf0 + n.Entry.ID
		n.SetData(OtherClusterID, id)
		if n.Look.Answers() {
			n.Look.ClusterID, n.Look.MemberID = OtherClusterID, id
		}
	}, hosts...)
}

// Learner makes members learners.
func (s *Site) Learner(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Entry.Learner, n.Look.Learner = true, n.Look.Answers() }, hosts...)
}

// Unlist removes members from the member list.
func (s *Site) Unlist(hosts ...string) *Site {
	return s.With(func(n *Node) { n.IsListed = false }, hosts...)
}

// Omit takes hosts out of the inventory.
func (s *Site) Omit(hosts ...string) *Site {
	return s.With(func(n *Node) { n.IsInInventory = false }, hosts...)
}

// NotInInventory takes a host out of the inventory. Unlike after Omit, it is still inspected.
func (s *Site) NotInInventory(name string) *Site {
	return s.Edit(func(v *view.View) {
		v.Wanted.Hosts = slices.DeleteFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name })
	})
}

// NotInspected leaves a host of the inventory out of the observation.
func (s *Site) NotInspected(name string) *Site {
	return s.Edit(func(v *view.View) {
		v.Hosts = slices.DeleteFunc(v.Hosts, func(h view.HostView) bool { return h.Name == name })
	})
}

// Set changes a setting in the configuration of members.
func (s *Site) Set(key, value string, hosts ...string) *Site {
	return s.With(func(n *Node) { n.Installation.Next.Values[key] = value }, hosts...)
}

// Dial sets the result of the connections from a host to the peer ports of others; "" is a success.
func (s *Site) Dial(from, problem string, to ...string) *Site {
	return s.With(func(n *Node) {
		for _, name := range to {
			n.Facts.Dials[view.WithoutScheme(PeerURL(name))] = problem
		}
	}, from)
}

// Deny makes members reject the admin host's login.
func (s *Site) Deny(hosts ...string) *Site {
	const problem = "etcdserver: user name is empty"
	return s.Fail(problem, hosts...).With(func(n *Node) { n.Look.Denied = problem }, hosts...)
}

// Unstarted leaves members as they are after "member add": listed, without a name and without data.
func (s *Site) Unstarted(hosts ...string) *Site {
	return s.Stop(hosts...).Wipe(hosts...).With(func(n *Node) { n.Entry.Name, n.Entry.ClientURLs = "", nil }, hosts...)
}

// Unpublished leaves founding members without a client URL in the member list, as before they first serve.
func (s *Site) Unpublished(hosts ...string) *Site {
	return s.With(func(n *Node) { n.Entry.ClientURLs = nil }, hosts...)
}

// Restoring records an interrupted restore of SnapshotPath, which replaces the cluster.
func (s *Site) Restoring(changes ...func(*view.Restoring)) *Site {
	r := view.Restoring{Token: RestoreToken, Stamp: RestoreStamp, Former: []uint64{ClusterID}}
	for _, change := range changes {
		change(&r)
	}
	return s.Edit(func(v *view.View) {
		v.Admin.Restoring = &r
		v.Admin.Begun = append(v.Admin.Begun, "restore "+SnapshotPath)
	})
}

// Found gives hosts the data of the founding members of a cluster with a token. A member that runs answers as one.
func (s *Site) Found(token string, hosts ...string) *Site {
	cluster := view.ExpectedClusterID(s.View(), token)
	return s.With(func(n *Node) {
		n.Entry.ID = view.ExpectedMemberID(PeerURL(n.Name), token)
		n.SetData(cluster, n.Entry.ID)
		if n.Look.Answers() {
			n.Look.ClusterID, n.Look.MemberID = cluster, n.Entry.ID
		}
	}, hosts...)
}

// MovedFrom is a host whose stopped member has an old address in its data, its entry and its configuration.
func (s *Site) MovedFrom(old, name string) *Site {
	s.Stop(name).Surveyed(func(c *copies.Copy) { c.OwnPeerURLs = []string{PeerURL(old)} }, name)
	return s.With(func(n *Node) {
		n.Entry.PeerURLs = []string{PeerURL(old)}
		n.Entry.ClientURLs = []string{ClientURL(old)}
		for key, value := range n.Installation.Next.Values {
			n.Installation.Next.Values[key] = strings.ReplaceAll(value, name, old)
		}
	}, name)
}
