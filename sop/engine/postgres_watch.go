package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run compares PostgreSQL with its state before the first change: after each member that it has
// interrupted, and at the end. That also finds the causes that no safeguard knows.

// A PostgresChangedError ends a rolling change during which a PostgreSQL cluster has changed its leader,
// or an instance has stopped or restarted on a host that the run had changed.
type PostgresChangedError struct{ Seen []string }

func (e PostgresChangedError) Error() string {
	return "PostgreSQL did not keep running as it was: " + strings.Join(e.Seen, "; ") + ". " +
		"No further member is changed. If you did not cause that, look for the cause in Patroni's log " +
		"and in etcd's unit, such as an ExecStopPost=. Remove it, and start what has stopped, before you go on"
}

// A postgresWatch has the state of PostgreSQL before a run's first change. The zero one watches nothing.
type postgresWatch struct {
	waiter
	starts []string // the hosts on which the plan starts etcd
	warned []health.PostgresChange

	before    view.View
	instances []health.InstanceState
	leaders   map[string]string // by the prefix of each cluster that had a leader key
	// isRolling is set if a difference may end the run. That never holds for a repair or an outage.
	isRolling bool
	// announced are the hosts on which the user expects the run to stop an instance.
	announced []string
	// switched has the prefix of each cluster whose primary the plan moves.
	switched    map[string]bool
	ownFailover failover // zero if there was none

	mu          sync.Mutex
	interrupted []string // the hosts whose etcd the run has interrupted
	unchecked   []string // those of them since the last comparison
}

// A failover is the one change of a leader that a site with many clusters may have had anyway.
type failover struct {
	prefix, leader string
	wasRepeated    bool
}

// begin remembers the instances that use this etcd. In a repair, it leaves out the
// clusters without a primary: the repair is meant to change those.
func (w *postgresWatch) begin(ctx context.Context, pl plan.Plan, v view.View) error {
	if pl.ReadOnly {
		return nil
	}
	traits := plan.TraitsOf(w.procedure)
	isRepair := traits.Recovers || traits.PausesPatroni || !recovery.AcceptsWrites(v)
	instances := instancesToWatch(v, isRepair || v.ReadsPostgresData)
	if !isRepair { // the run may restart the Patronis of a cluster that it resumes
		resumed := runnotes.ResumedPrefixes(pl, v)
		instances = slices.DeleteFunc(instances, func(i health.InstanceState) bool { return resumed[i.Config.Prefix] })
	}
	if len(instances) == 0 {
		return nil
	}
	w.before = v
	w.instances = instances
	w.isRolling = !isRepair && !pl.NoCluster && !rules.IsOutage(pl, v)
	w.announced = announcedStops(pl, v)
	w.switched = switchedPrefixes(pl, v)
	w.starts = rules.EffectsOf(pl).Started
	if isRepair {
		return nil
	}
	var prefixes []string
	for _, i := range w.instances {
		if i.Config.Prefix != "" {
			prefixes = textfmt.AppendNew(prefixes, i.Config.Prefix)
		}
	}
	leaders, err := w.observer.ReadLeaderKeys(ctx, v, prefixes)
	if err != nil {
		return cmp.Or(ctx.Err(), w.warnOfChanges(leaderKeysUnread(err)))
	}
	maps.DeleteFunc(leaders, func(_, name string) bool { return name == "" })
	w.leaders = leaders
	return nil
}

// switchedPrefixes includes the clusters with a replica on a vacated host: an earlier step may make it the primary.
func switchedPrefixes(pl plan.Plan, v view.View) map[string]bool {
	prefixes := map[string]bool{}
	for _, e := range plan.EffectsIn[plan.MovesPrimary](pl.Steps(), v) {
		for _, i := range v.HostOrZero(e.From).PatroniInstances() {
			prefixes[i.Prefix] = true
		}
	}
	return prefixes
}

func instancesToWatch(v view.View, needsPrimary bool) (all []health.InstanceState) {
	hasPrimary := map[string]bool{}
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			if !plan.InstanceMayUseCluster(v, h, i) && !plan.IsMemberHost(v, h.Name) {
				continue
			}
			state := health.InstanceStateOn(v, h, i)
			all = append(all, state)
			hasPrimary[i.Prefix] = hasPrimary[i.Prefix] || state.IsPrimary()
		}
	}
	return slices.DeleteFunc(all, func(s health.InstanceState) bool {
		return needsPrimary && !hasPrimary[s.Config.Prefix]
	})
}

// announcedStops returns the hosts on which a plan stops Patroni or PostgreSQL, by an action of its own
// or through a dependency. The latter was either named or waived.
func announcedStops(pl plan.Plan, v view.View) (hosts []string) {
	isDatabase := func(u guard.DependentUnit) bool { return u.Role == guard.RunsDatabase && u.Runs }
	hasDatabase := func(d guard.Dependency) bool { return slices.ContainsFunc(d.Units, isDatabase) }
	for _, s := range pl.PendingSteps(v) {
		unit, _ := plan.EffectOf[plan.ChangesUnit](s.Act, v)
		if !unit.EndsProcess() {
			continue
		}
		mayReboot := plan.TakesDown(s.Act)
		isOwnAction := guard.RoleOf(v.HostOrZero(unit.Host), host.Dependent{Name: unit.Unit}) == guard.RunsDatabase
		isPassedOn := unit.IsEtcd && slices.ContainsFunc(guard.DependenciesOn(v, unit.Host), hasDatabase)
		if mayReboot || isOwnAction || isPassedOn {
			hosts = append(hosts, unit.Host)
		}
	}
	return hosts
}

// disturbsMember reports whether an action is a reason for a comparison.
func disturbsMember(v view.View, a plan.Act) bool {
	return plan.StopsOrRestartsEtcd(v, a) || rules.AffectedVoter(v, a) != ""
}

// noteAction is called before each action of a step.
func (w *postgresWatch) noteAction(v view.View, a plan.Act) {
	if len(w.instances) == 0 || !disturbsMember(v, a) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.interrupted = textfmt.AppendNew(w.interrupted, plan.HostOfAct(a))
	w.unchecked = textfmt.AppendNew(w.unchecked, plan.HostOfAct(a))
}

// compareBetweenMembers compares if the first of some steps begins the work on another member.
func (w *postgresWatch) compareBetweenMembers(ctx context.Context, v view.View, next []numberedStep) error {
	if !w.isRolling || len(w.unchecked) == 0 {
		return nil
	}
	name := plan.HostOfAct(next[0].Act)
	disturbsIt := func(s numberedStep) bool { return plan.HostOfAct(s.Act) == name && disturbsMember(v, s.Act) }
	if slices.Contains(w.unchecked, name) || !slices.ContainsFunc(next, disturbsIt) {
		return nil
	}
	awaitsItsStart := func(name string) bool {
		return slices.Contains(w.starts, name) && !view.MemberStateOn(v, name).Unit.Runs()
	}
	if slices.ContainsFunc(w.unchecked, awaitsItsStart) {
		return nil
	}
	w.unchecked = nil
	return w.judgeChanges(ctx, w.findChanges(ctx, v, w.interrupted, false))
}

// compareAtEnd uses the final observation, which has every host.
func (w *postgresWatch) compareAtEnd(ctx context.Context, v view.View) error {
	if len(w.instances) == 0 {
		return nil
	}
	changes := w.findChanges(ctx, v, view.HostNames(w.before), true)
	return w.judgeChanges(ctx, append(changes, w.lostVIPs(ctx, v)...))
}

// compareAfterFailure says what has happened to PostgreSQL, which may be why a step has failed.
func (w *postgresWatch) compareAfterFailure(ctx context.Context, v view.View, failed error) {
	hasCompared := errors.As(failed, new(PostgresChangedError))
	if hasCompared || ctx.Err() != nil || len(w.interrupted) == 0 {
		return
	}
	_ = w.warnOfChanges(w.findChanges(ctx, v, w.interrupted, false)...) // the next record fails too
}

// findChanges compares the leader keys, and the instances on some hosts. It gives a busy Patroni
// time to answer.
func (w *postgresWatch) findChanges(ctx context.Context, v view.View, hosts []string, isViewFresh bool) (changes []health.PostgresChange) {
	for _, was := range w.instances {
		if !slices.Contains(hosts, was.Host) {
			continue
		}
		change := health.PostgresChange{Kind: health.Silent}
		if isViewFresh {
			change = w.compare(was, v.HostOrZero(was.Host))
		}
		if change.Kind == health.Silent {
			change = w.rereadAndCompare(ctx, was)
		}
		if change.Kind != health.Unchanged {
			changes = append(changes, change)
		}
	}
	isPlanned := func(c health.PostgresChange) bool { return c.Kind == health.LeaderChanged && w.switched[c.Prefix] }
	return slices.DeleteFunc(append(changes, w.leaderChanges(ctx, v)...), isPlanned)
}

func (w *postgresWatch) rereadAndCompare(ctx context.Context, was health.InstanceState) (change health.PostgresChange) {
	_ = w.retry(ctx, func() (final bool, err error) { // the last change is the result
		change = w.compare(was, w.observer.RereadInstances(ctx, w.before, was.Host))
		return change.Kind != health.Silent, errors.New(change.Text)
	}, w.reportRetry)
	return change
}

func (w *postgresWatch) compare(was health.InstanceState, h view.HostView) health.PostgresChange {
	if !h.Reachable() {
		text := "PostgreSQL on " + was.Host + " could not be checked, because the host does not answer"
		return health.PostgresChange{Kind: health.Unchecked, Host: was.Host, Text: text}
	}
	return health.CompareInstance(was, health.InstanceStateOn(w.before, h, was.Config))
}

func (w *postgresWatch) leaderChanges(ctx context.Context, v view.View) (changes []health.PostgresChange) {
	isSameCluster := v.ClusterID() == w.before.ClusterID()
	if !v.Linear || !isSameCluster {
		return nil
	}
	prefixes := slices.Sorted(maps.Keys(w.leaders))
	leaders, err := w.observer.ReadLeaderKeys(ctx, v, prefixes)
	if err != nil {
		return []health.PostgresChange{leaderKeysUnread(err)}
	}
	for _, prefix := range prefixes {
		was, is := w.leaders[prefix], leaders[prefix]
		if was != is {
			text := fmt.Sprintf("the leader in %sleader was %s, and is now %s", prefix, was, cmp.Or(is, "missing"))
			changes = append(changes, health.PostgresChange{Kind: health.LeaderChanged, Prefix: prefix, Text: text})
		}
		w.noteLeader(prefix, is)
	}
	return changes
}

// noteLeader excuses the first completed failover among many clusters, unless that cluster shares a host with
// a member that the run has interrupted. A second failover, of any cluster, ends the run.
func (w *postgresWatch) noteLeader(prefix, leader string) {
	isBesideMember := func(i health.InstanceState) bool {
		return i.Config.Prefix == prefix && slices.Contains(w.interrupted, i.Host)
	}
	switch own := &w.ownFailover; {
	case own.prefix == prefix:
		own.wasRepeated = own.wasRepeated || leader != own.leader
	case own.prefix != "", leader == "", leader == w.leaders[prefix]:
	case len(w.leaders) > view.ManyClusters && !slices.ContainsFunc(w.instances, isBesideMember):
		*own = failover{prefix: prefix, leader: leader}
	}
}

func (f failover) explains(c health.PostgresChange) bool {
	return f.prefix != "" && f.prefix == c.Prefix && !f.wasRepeated
}

func leaderKeysUnread(err error) health.PostgresChange {
	text := "the leader keys of Patroni could not be checked: " + observe.Explain(err)
	return health.PostgresChange{Kind: health.Unchecked, Text: text}
}

// judgeChanges returns the changes that end the run as an error, and warns of the others.
func (w *postgresWatch) judgeChanges(ctx context.Context, changes []health.PostgresChange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var serious []string
	for _, c := range changes {
		if w.endsRun(c) {
			serious = append(serious, c.Text)
		} else if err := w.warnOfChanges(c); err != nil {
			return err
		}
	}
	if len(serious) > 0 {
		return PostgresChangedError{serious}
	}
	return nil
}

func (w *postgresWatch) endsRun(c health.PostgresChange) bool {
	if !w.isRolling || len(w.interrupted) == 0 {
		return false
	}
	switch c.Kind {
	case health.LeaderChanged:
		return !w.ownFailover.explains(c) && !slices.ContainsFunc(w.instances, func(i health.InstanceState) bool {
			return i.Config.Prefix == c.Prefix && i.IsPrimary() && slices.Contains(w.announced, i.Host)
		})
	case health.Silent, health.Stopped, health.Restarted:
		_, wasChanged := w.audited.Load(c.Host)
		wasTouched := wasChanged || slices.Contains(w.interrupted, c.Host)
		return wasTouched && !slices.Contains(w.announced, c.Host)
	}
	return false
}

// warnOfChanges warns of each change once, and keeps it for the last lines of the run.
func (w *postgresWatch) warnOfChanges(changes ...health.PostgresChange) error {
	for _, c := range changes {
		if slices.Contains(w.warned, c) {
			continue
		}
		w.warned = append(w.warned, c)
		if err := w.warn(c.Text); err != nil {
			return err
		}
	}
	return nil
}
