package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/probe"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// In an empty cluster, Patroni holds a leader race, which any instance with the newest data can
// win. To keep a primary that the outage has demoted, its leader key must exist before a Patroni
// reads the cluster. So the members first start without the HTTP gateway, and the keys are written
// over gRPC. Then all members stop, and start with the gateway: after a rolling restart, a replica
// could reach the cluster long before the primary does. The lease of the keys starts again with
// the cluster.
//
// The instance in the key writes "initialize", "config" and "sync" by itself. Nothing is recorded:
// until Patroni can use the cluster, a rerun writes the keys again, for the present primaries.

// A leaderSeed is the leader keys that a new cluster gets before Patroni can use it.
type leaderSeed struct {
	token  string
	hosts  []string // of the members, as planned: one that does not answer later must not count as done
	states []datadir.PatroniState
	// racing are the PostgreSQL clusters that would hold a leader race without a key.
	racing []patroniGroup
	lines  []string // one for each state, for the plan and the consent
}

// newLeaderSeed returns the present primaries of the PostgreSQL clusters that use the gateway.
func newLeaderSeed(v view.View, token string) leaderSeed {
	seed := leaderSeed{token: token, hosts: guard.ReachableHostNames(v)}
	for _, g := range patroniGroups(v, nil) {
		if !slices.ContainsFunc(g.hosts, func(h string) bool { return usesGateway(v, h) }) {
			continue
		}
		s, c := datadir.PatroniState{Prefix: g.prefix}, choosePrimary(v, g.hosts, "")
		line := s.LeaderKey() + " is left to Patroni"
		if c.mayRace(v) {
			s.Leader, seed.racing = c.primary.Name, append(seed.racing, g)
			if line += ", which elects the primary"; s.Leader != "" {
				line = s.LeaderKey() + " is set to the latest primary, " + s.Leader
			}
		}
		seed.states, seed.lines = append(seed.states, s), append(seed.lines, "in the new cluster, "+line)
	}
	return seed
}

func usesGateway(v view.View, h string) bool {
	hv := view.HostOrZero(v, h)
	access, assumed := observe.ClientAccess(v, hv, view.PatroniClient(hv))
	return hv.Reachable() && !assumed && access.Request.API == probe.Gateway
}

// isNeeded reports whether the members have to start without the gateway.
func (s leaderSeed) isNeeded(v view.View) bool {
	resumed := slices.ContainsFunc(s.hosts, func(h string) bool { return s.hasData(h)(v) == nil })
	switch {
	case slices.ContainsFunc(s.hosts, func(h string) bool { return s.awaitedOn(v, h) }):
		return true
	case s.patroniCanConnect(v), resumed && health.AnyMemberHasJoined(v):
		return false // the keys are Patroni's by now
	}
	return len(s.racing) > 0 || resumed && len(s.states) > 0 // the keys of an interrupted run may name an old primary
}

func (s leaderSeed) awaitedOn(v view.View, h string) bool {
	token, awaits := plan.AwaitsLeaderKeys(v, h)
	return awaits && token == s.token
}

// patroniCanConnect reports whether the new cluster has a quorum, and serves the gateway. A
// member's configuration is changed only while it is stopped, so it shows how the member runs.
func (s leaderSeed) patroniCanConnect(v view.View) bool {
	mayLackGateway := func(h string) bool {
		token, awaits := plan.AwaitsLeaderKeys(v, h)
		return awaits || token != s.token
	}
	return v.ClusterID() == view.ExpectedClusterID(v, s.token) && v.Votes().HasQuorum() && !slices.ContainsFunc(s.hosts, mayLackGateway)
}

// tokenAwaitingLeaderKeys returns the token of a running cluster that an interrupted run has left
// without the gateway, or "". Unlike health.CreateUnfinished, it does not need every host.
func tokenAwaitingLeaderKeys(v view.View) string {
	for _, h := range guard.ReachableHostNames(v) {
		token, awaits := plan.AwaitsLeaderKeys(v, h)
		if awaits && view.ExpectedClusterID(v, token) == v.ClusterID() && v.Admin.ClusterID != v.ClusterID() {
			return token
		}
	}
	return ""
}

// namesLatestPrimaries is the safeguard postgres-leader for the keys.
func (s leaderSeed) namesLatestPrimaries(v view.View) plan.Safeguard {
	leaders := leadersOf(s.states)
	return postgresLeaderSafeguard(plan.PostgresHosts(v), func(v view.View) error {
		if s.patroniCanConnect(v) {
			return nil
		}
		var all plan.RefusalList
		for _, g := range s.racing {
			outdated, doubts := g.checkLeader(v, leaders[g.leaderKey()])
			all = slices.Concat(all, outdated, doubts)
		}
		return all.OrElse(nil)
	})
}

// areWritten holds when the cluster has the keys, and they outlast the stop of its members.
func (s leaderSeed) areWritten(v view.View) error {
	keys := view.LeaderKeys(v)
	if keys == nil || v.ClusterID() != view.ExpectedClusterID(v, s.token) {
		return fmt.Errorf("the leader keys of cluster %s cannot be read yet", view.ID(view.ExpectedClusterID(v, s.token)))
	}
	for _, want := range s.states {
		switch key := keys[want.LeaderKey()]; {
		case key.Leader != want.Leader:
			return fmt.Errorf("%s names %s, not %s", want.LeaderKey(), plan.OrNone(key.Leader), plan.OrNone(want.Leader))
		case key.Leader != "" && key.TTL < plan.LeaderKeyTTL/2:
			return fmt.Errorf("%s expires in %v", want.LeaderKey(), key.TTL)
		}
	}
	return nil
}

// stopIfServingGateway returns the step that stops a member which an interrupted run has started
// with the gateway, while that cluster has no quorum.
func (s leaderSeed) stopIfServingGateway(v view.View, h string) []plan.Step {
	if s.awaitedOn(v, h) || guard.UnitRunning(h)(v) != nil || s.hasData(h)(v) != nil {
		return nil
	}
	return plan.ForClient("patroni", step.StopUnit(v, h))
}

// hasData holds when a host has the WAL of its member of the new cluster.
func (s leaderSeed) hasData(h string) plan.Condition {
	return func(v view.View) error { return health.HasRestoredWAL(view.Restoring{Token: s.token}, v, v.Spec(h))(v) }
}

// stages returns the stages between the first configuration, which has no gateway, and the
// final start. They leave all members stopped.
func (s leaderSeed) stages(v view.View, formed plan.Condition) []plan.Stage {
	id := view.ExpectedClusterID(v, s.token)
	var start, stop, files []plan.Step
	for _, h := range s.hosts {
		start = append(start, step.StartUnit(v, h, step.EtcdInstalled(h), dataDirEmptyOrOf(h, id)))
		// One at a time: a leader that stops with the others tries for seven seconds to hand over.
		down := step.StopUnit(v, h)
		down.Until, down.Sees = plan.All(s.hasData(h), down.Until), nil // a dry run shows it as pending
		stop = append(stop, down)
		conf := foundingConfig(v, h, s.token)
		files = append(files, plan.Step{ID: plan.StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: guard.FileInstalled(conf)})
		files = append(files, step.ReloadEditedUnit(v, h)...)
	}
	for _, h := range s.hosts {
		start = append(start, waitForMember(h, formed))
	}
	start = append(step.InParallel(start), waitForCluster(formed))
	write := plan.Step{ID: plan.StepWriteLeaderKeys, Title: "write the leader keys", Act: plan.WriteLeaderKeys{States: s.states}, Until: s.areWritten}
	stage := func(title string, steps ...plan.Step) plan.Stage {
		for i, own := range steps {
			steps[i].Until = func(v view.View) error {
				if s.patroniCanConnect(v) { // the final start has undone the step's own condition
					return nil
				}
				return own.Until(v)
			}
		}
		return plan.Stage{Title: title, Steps: plan.ForClient("patroni", steps...)}
	}
	return []plan.Stage{
		stage("start all members without the HTTP gateway, which Patroni uses", start...),
		stage("keep the primaries of PostgreSQL", write),
		stage("stop the members, and turn the HTTP gateway on", append(stop, step.InParallel(files)...)...),
	}
}

// checkedBefore returns the first step of the final start, with a last check of the primaries. The
// other members wait for that step, because all hosts of PostgreSQL are inspected for it.
func (s leaderSeed) checkedBefore(v view.View, start plan.Step) plan.Step {
	start.Abreast, start.Also = false, plan.PostgresHosts(v)
	return step.WithSafeguards(start, s.namesLatestPrimaries(v))
}

// foundingConfig returns the action that writes the configuration of a member of a new cluster.
func foundingConfig(v view.View, h, token string) plan.Install {
	return plan.Install{Host: h, File: view.Conf, State: config.StateNew, Token: token, At: view.CustomPath(v, h, view.Conf)}
}

// planLeaderSeed returns the keys for the cluster with this token, or nil if it gets none. It
// names them in the plan and in its consent.
func (p CreateCluster) planLeaderSeed(pl *plan.Plan, v view.View, token string) *leaderSeed {
	seed := newLeaderSeed(v, token)
	if slices.ContainsFunc(plan.PostgresHosts(v), func(h string) bool {
		_, err := view.PatroniStatusOn(v, h)
		return err == nil && view.CheckReadableOn(v, h, view.PatroniClient(view.HostOrZero(v, h)).Path) != nil
	}) {
		pl.Warnings = append(pl.Warnings, "without root, it is unknown which of Patroni's leader keys the new cluster gets; to see them, add -sudo")
	}
	if !seed.isNeeded(v) {
		return nil
	}
	if len(seed.racing) > 0 {
		pl.Needs = append(pl.Needs, seed.namesLatestPrimaries(v))
	}
	for _, h := range seed.hosts {
		if !step.CanSwitchGateway(v, foundingConfig(v, h, token)) {
			pl.Warnings = append(pl.Warnings, fmt.Sprintf("%s is fixed by the inventory or by the unit on %s, so no leader key can be written "+
				"before Patroni connects: Patroni may elect another primary", plan.GatewaySetting, h))
			return nil
		}
	}
	pl.Warnings = append(pl.Warnings, seed.lines...)
	if pl.Consent != nil {
		pl.Consent.Shown = append(pl.Consent.Shown, seed.lines...)
	}
	if p.Auth && len(seed.racing) > 0 && len(p.lockedOutHosts(v)) > 0 {
		pl.Warnings = append(pl.Warnings, fmt.Sprintf("a leader key expires after %v if its Patroni cannot log in, and Patroni may then elect "+
			"another primary. To keep the primary, leave out -auth, create the clients' users, and run enableAuth", plan.LeaderKeyTTL))
	}
	return &seed
}
