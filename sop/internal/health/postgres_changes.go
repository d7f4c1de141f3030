package health

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An InstanceState is what a run remembers of a PostgreSQL instance, in order to notice a change.
type InstanceState struct {
	Host   string
	Config clients.PatroniInstance
	State  activity.State
	Report dcs.Report // zero if Patroni does not answer
	Unit   host.Unit  // of Patroni; zero if it has none, or if the host does not answer
}

// InstanceStateOn reads the state of one instance from the facts of its host.
func InstanceStateOn(v view.View, h view.HostView, i clients.PatroniInstance) InstanceState {
	report, _ := view.InstanceStatus(v, h, i) // it is zero then
	return InstanceState{Host: h.Name, Config: i, State: v.InstanceState(h, i), Report: report, Unit: h.Facts.Units[i.Unit]}
}

// IsPrimary reports whether the instance runs as the leader of its cluster.
func (s InstanceState) IsPrimary() bool { return s.State.LeadsUnderPatroni() }

// A ChangeKind says how PostgreSQL differs from an earlier time.
type ChangeKind int

// The kinds of change.
const (
	Unchanged ChangeKind = iota
	Unchecked            // the host or etcd does not answer
	Silent               // Patroni does not say that PostgreSQL runs; that may pass
	Stopped
	Restarted
	LeaderChanged
	VIPLost
)

// A PostgresChange is one difference.
type PostgresChange struct {
	Kind   ChangeKind
	Host   string // empty if it is about a whole cluster
	Prefix string // of the cluster's keys
	Text   string
}

// CompareInstance returns the most serious difference between two states of an instance.
func CompareInstance(was, is InstanceState) PostgresChange {
	name := fmt.Sprintf("%s on %s", cmp.Or(was.Report.Scope, was.Config.Scope, "PostgreSQL"), was.Host)
	subject := "the replica of " + name
	if was.IsPrimary() {
		subject = "the primary of " + name
	}
	change := func(kind ChangeKind, text string) PostgresChange {
		return PostgresChange{Kind: kind, Host: was.Host, Prefix: was.Config.Prefix, Text: text}
	}
	unitWasActive := was.Unit.Active == "active"
	switch {
	case unitWasActive && is.Unit.PID == 0, unitWasActive && is.Unit.Active == "deactivating":
		return change(Stopped, fmt.Sprintf("Patroni of %s has stopped: %s is %s", name, was.Config.Unit, is.Unit.Active))
	case unitWasActive && !was.Report.Answers() && is.Unit.PID != was.Unit.PID:
		return change(Restarted, "Patroni of "+name+" has restarted, and so may have its PostgreSQL")
	case !was.State.IsConfirmed:
		return PostgresChange{}
	case !is.Report.Answers():
		return change(Silent, "the Patroni of "+subject+" no longer answers")
	case !is.State.IsConfirmed:
		return change(Silent, subject+" is now "+is.State.Describe())
	case was.IsPrimary() && !is.IsPrimary():
		return change(LeaderChanged, subject+" is now a replica")
	case !was.IsPrimary() && is.IsPrimary():
		return change(LeaderChanged, subject+" is now the primary")
	case was.IsPrimary() && is.Report.Timeline != was.Report.Timeline:
		return change(LeaderChanged, fmt.Sprintf("%s was promoted again, from timeline %d to %d",
			subject, was.Report.Timeline, is.Report.Timeline))
	case !is.Report.Started.Equal(was.Report.Started):
		return change(Restarted, subject+" has restarted at "+is.Report.Started.UTC().Format("15:04:05 MST"))
	}
	return PostgresChange{}
}
