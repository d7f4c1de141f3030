package runbook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A switchover loses no row because the primary sends all its WAL to each replica that streams from it before it
// stops. So there must be such a replica that Patroni may promote, and it must be seen to keep up.

// A database is a PostgreSQL cluster, as seen from its instance on one host.
type database struct {
	own    health.InstanceState
	others []health.InstanceState
	// otherHistories says, by the name of each replica that has left the history of own, what shows that.
	otherHistories map[string]string
	// unread are the hosts that the inventory has for the cluster, and that could not be inspected.
	unread []string
	// fenced are the hosts of the instances that a repair keeps from being promoted.
	fenced        []string
	usesThisEtcd  bool
	deniesOwnHost bool
	startCluster  string // the command that lifts a fence
}

// clustersOn returns a database for each PostgreSQL instance on a host.
func clustersOn(v view.View, name string) (all []database) {
	own := v.HostOrZero(name)
	for _, config := range own.PatroniInstances() {
		d := database{
			otherHistories: map[string]string{},
			own:            health.InstanceStateOn(v, own, config),
			usesThisEtcd:   plan.InstanceMayUseCluster(v, own, config),
			deniesOwnHost:  view.DeniesOwnHost(v, own, config),
			startCluster:   plan.CommandLine(v, advice.Run(advice.TargetStartCluster)),
		}
		for _, h := range v.Hosts {
			d.addInstancesOn(v, h)
		}
		all = append(all, d)
	}
	return all
}

func (d *database) addInstancesOn(v view.View, h view.HostView) {
	if listed, _ := v.Wanted.PostgresOn(h.Name); !h.Reachable() {
		if ofOwn, _ := v.Wanted.PostgresOn(d.own.Host); listed.Host != "" && listed.Cluster == ofOwn.Cluster {
			d.unread = append(d.unread, h.Name)
		}
		return
	}
	for _, config := range h.PatroniInstances() {
		if config.Scope != d.own.Config.Scope || config.Prefix != d.own.Config.Prefix {
			continue
		}
		if view.FenceOf(h, config.Unit).Exists() {
			d.fenced = append(d.fenced, h.Name)
		}
		if h.Name != d.own.Host || config.Path != d.own.Config.Path {
			d.addOther(v, health.InstanceStateOn(v, h, config))
		}
	}
}

func (d *database) addOther(v view.View, other health.InstanceState) {
	d.others = append(d.others, other)
	if seen := health.DescribeOtherHistory(v, other, d.own); seen != "" {
		d.otherHistories[nameOf(other)] = seen
	}
}

// switchoverRequest reads the key "failover" of a cluster.
func (r *reader) switchoverRequest(v view.View, d database) (dcs.Failover, error) {
	if !d.usesThisEtcd || d.own.Config.Prefix == "" {
		return dcs.Failover{}, nil
	}
	found, err := r.keys(v, oneKey(d.own.Config.Prefix+"failover"))
	if err != nil || len(found) == 0 {
		return dcs.Failover{}, err
	}
	return dcs.Keys{"failover": string(found[0].Value)}.Failover()
}

func (d database) name() string { return cmp.Or(d.own.Config.Scope, d.own.Report.Scope, "PostgreSQL") }

func nameOf(i health.InstanceState) string { return cmp.Or(i.Report.Name, i.Config.Name) }

func (d database) mayLead() bool { return !isNoPrimary(d.own.State) }

// isManaged reports whether Patroni would bring the instance back as a replica.
func (d database) isManaged() bool { return d.own.Report.Answers() && !d.own.Report.Paused }

// obstacle returns a reason against a switchover that waiting does not remove.
func (d database) obstacle(request dcs.Failover) error {
	isCandidate := func(i health.InstanceState) bool { return !i.Report.Tags.ForbidPromotion() }
	isSoundCandidate := func(i health.InstanceState) bool { return isCandidate(i) && d.otherHistories[nameOf(i)] == "" }
	var why string
	switch {
	case d.own.Report.Paused:
		why = "its cluster is paused; resume it first"
	case len(d.fenced) > 0:
		why = fmt.Sprintf("a repair has left a fence on %s; first run%s", plan.JoinFirstFew(d.fenced), d.startCluster)
	case request.ScheduledAt != "":
		why = "that would cancel the switchover which is scheduled for " + request.ScheduledAt +
			"; wait for it, or cancel it with patronictl flush"
	case len(d.others)+len(d.unread) == 0:
		why = "the inventory has no replica of it; add one first"
	case len(d.unread) == 0 && !slices.ContainsFunc(d.others, isCandidate):
		why = "each replica has the tag nofailover, or failover_priority 0; remove that from one of them"
	case len(d.unread) == 0 && !slices.ContainsFunc(d.others, isSoundCandidate):
		why = "each replica that may be promoted has other rows than the primary; status says how to replace their data"
	case d.own.Config.REST.HasWrongLogin:
		why = "ctl.authentication in " + d.own.Config.Path + " is not the login of its REST API; correct that first"
	case d.deniesOwnHost:
		why = "restapi.allowlist in " + d.own.Config.Path + " lacks that host, from which the request is sent; add it, and reload Patroni"
	default:
		return nil
	}
	return d.cannotMove(why)
}

func (d database) cannotMove(why string) error {
	return fmt.Errorf("the primary of %s cannot be moved away from %s, because %s", d.name(), d.own.Host, why)
}

// checkReplicas returns nil if a replica may be promoted, streams from the primary, and has received a position.
func (d database) checkReplicas(position int64) error {
	if !d.own.IsPrimary() {
		return fmt.Errorf("the instance of %s on %s may be a primary, and its Patroni cannot switch over now: it is %s",
			d.name(), d.own.Host, d.own.State.Describe())
	}
	var reasons []string
	for _, replica := range d.others {
		err := d.checkReplica(replica, position)
		if err == nil {
			return nil
		}
		reasons = append(reasons, fmt.Sprintf("that on %s %v", replica.Host, err))
	}
	for _, name := range d.unread {
		reasons = append(reasons, name+" cannot be reached")
	}
	return d.cannotMove("no replica could take over with every row: " + strings.Join(reasons, "; "))
}

func (d database) checkReplica(replica health.InstanceState, position int64) error {
	senders := d.own.Report.Senders
	at := slices.IndexFunc(senders, func(s dcs.Sender) bool { return s.Name == nameOf(replica) && s.Streams() })
	switch {
	case replica.State.Activity != activity.Replica:
		return errors.New("is " + replica.State.Describe())
	case !replica.State.IsConfirmed:
		return errors.New("has no Patroni that answers")
	case replica.Report.Tags.ForbidPromotion():
		return errors.New("has the tag nofailover")
	case d.otherHistories[nameOf(replica)] != "":
		return errors.New("has other rows: " + d.otherHistories[nameOf(replica)])
	case at < 0:
		return errors.New("does not stream from the primary")
	case replica.Report.Written < position:
		return fmt.Errorf("lacks %d bytes of WAL", position-replica.Report.Written)
	}
	return nil
}

// candidate returns the replica that the request has to name, or "" if Patroni may choose. Patroni knows best which
// has received the most, but it does not see that one has other rows.
func (d database) candidate(position int64) string {
	if len(d.otherHistories) == 0 {
		return ""
	}
	var ready []string
	for _, replica := range d.others {
		if d.checkReplica(replica, position) == nil {
			ready = append(ready, nameOf(replica))
		}
	}
	for _, s := range d.own.Report.Senders { // in synchronous mode, Patroni accepts no other
		if s.IsSynchronous() && slices.Contains(ready, s.Name) {
			return s.Name
		}
	}
	return cmp.Or(ready...)
}

// checkNewPrimary returns nil if another instance leads, and the former primary follows it. A reboot could
// interrupt its pg_rewind before then.
func (d database) checkNewPrimary() error {
	follows := d.own.Report.Streams() || !d.own.Report.ReportsReplication()
	switch {
	case !slices.ContainsFunc(d.others, health.InstanceState.IsPrimary):
		return fmt.Errorf("%s has no new primary", d.name())
	case d.own.State.Activity != activity.Replica || !follows:
		return fmt.Errorf("the instance of %s on %s does not stream from the new primary: it is %s",
			d.name(), d.own.Host, d.own.State.Describe())
	}
	return nil
}
