package lifecycle

import (
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StopCluster begins a planned outage. It saves a snapshot, pauses Patroni, and stops every member. The
// units stay enabled, and PostgreSQL keeps running. StartCluster ends the outage.
type StopCluster struct {
	Since time.Time // a snapshot from before does not count
}

// String implements Procedure.
func (p StopCluster) String() string { return "stopCluster" }

// Traits implements plan.HasTraits.
func (p StopCluster) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive: true, // the consent names the clients that lose etcd
		Awaits:        p.awaitsEarlierRun,
		PausesPatroni: true,
		StopsCluster:  true,
	}
}

// Asks implements ScopeWidener.
func (p StopCluster) Asks(s *view.Scope) { s.ReadsLiveScopes = true }

// awaitsEarlierRun waits for a member that an interrupted run is stopping, which may be about to end the quorum.
// During an election, the keys of Patroni cannot be read, and a plan would lack the pause.
func (p StopCluster) awaitsEarlierRun(v view.View) error {
	stopping := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Unit.Active == "deactivating" })
	if len(stopping) > 0 {
		return errors.New("etcd is still stopping on " + view.JoinHosts(stopping))
	}
	if v.Votes().HasQuorum() && !v.Linear {
		return errors.New("the members have no leader")
	}
	return nil
}

// Plan implements Procedure.
func (p StopCluster) Plan(v view.View) (plan.Plan, error) {
	if health.NeverCreated(v) {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	members := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Reachable && s.IsExpected(v) })
	pl := plan.Plan{
		NoCluster: true,
		Reached:   []plan.Safeguard{guard.HostsReachable(hostsThatMayServe(v)...)},
		Consent:   plan.ConsentFor(v, "stop etcd for all its clients, and keep its data", p.String()),
		Stages: slices.Concat(
			procedure.StageIfAny("back up the cluster", step.LastSnapshot(v, p.Since)...),
			procedure.StageIfAny("pause Patroni", plan.ForClient("patroni", pauseScopes(v)...)...),
			procedure.StageIfAny("record the stop", recordStop(v, members)...),
			stopMembers(v, members),
		),
	}
	pl.Needs = p.safeguards(v, procedure.NeedAllListed(&pl, v, recovery.UnlistedScopes(v, false)))
	p.announce(&pl, v)
	if pl = step.UnlessDone(pl, v); pl.Empty() {
		plan.Warn(&pl, v, adviseStartCluster("the cluster is stopped; to start it, run"))
		adviseShutdown(&pl, v)
	}
	return pl, nil
}

func (p StopCluster) safeguards(v view.View, allListed []plan.Safeguard) []plan.Safeguard {
	needs := []plan.Safeguard{
		guard.InventoryValid(),
		guard.NotManagedByKubeadm(),
		guard.CredentialsValid(),
		guard.HostsReachable(hostsThatMayServe(v)...),
		guard.SingleClusterID(),
		guard.ClusterIDAsRecorded(),
		guard.ClusterResponds(),
		guard.NoForeignMembers(),
		allKeepTheirData(),
	}
	if !v.Linear { // it is too late for a pause
		return append(needs, recovery.HasSeenPause())
	}
	if slices.ContainsFunc(recovery.LiveScopes(v), func(s recovery.Live) bool { return !s.IsPaused() }) {
		needs = append(needs, guard.NoAlarm())
	}
	needs = append(needs, scopesAreKnown())
	return append(append(needs, allListed...), recovery.CanSeePause())
}

// hostsThatMayServe returns the hosts that a stop cannot do without. A dead minority is not among them.
func hostsThatMayServe(v view.View) (names []string) {
	away := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Reachable && s.IsExpected(v) })
	for _, s := range away {
		if s.Alive || len(away) >= view.Quorum(v.ClusterSize()) {
			names = append(names, s.Host)
		}
	}
	return names
}

// allKeepTheirData requires that each member that runs finds its data at its next start.
func allKeepTheirData() plan.Safeguard {
	return plan.Safeguard{Name: safeguard.MemberData, Show: show.Call(advice.StatusAsRoot()), Holds: func(v view.View) error {
		for _, h := range v.Wanted.Hosts {
			if why := view.DataLossAtRestart(v, h.Name); why != "" {
				return &plan.Refusal{
					Host:   h.Name,
					Found:  "the member is running, but would start again without its data: " + why,
					Needed: "members that can start again",
					Hint:   advice.Say("repair that member first; to see how: %s", advice.StatusAsRoot()),
				}
			}
		}
		return nil
	}}
}

// scopesAreKnown keeps a failed search for Patroni's keys from counting as a cluster without Patroni.
func scopesAreKnown() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.PatroniPaused,
		Show: show.Shell("etcdctl get --prefix --keys-only /"),
		Holds: func(v view.View) error {
			if _, read := v.LiveScopes(); read {
				return nil
			}
			return &plan.Refusal{Found: recovery.ErrKeysUnread.Error(), Needed: "access to all keys", Hint: procedure.StatusHint()}
		},
	}
}

// pauseScopes returns the steps that pause every scope, and wait until each instance has seen that.
func pauseScopes(v view.View) (steps []plan.Step) {
	if !v.Linear {
		return nil
	}
	hosts := plan.PostgresHosts(v)
	for _, s := range recovery.LiveScopes(v) {
		hosts = append(hosts, s.Hosts(v)...)
		steps = append(steps, step.PauseScope(v, s.Scope, plan.PausePatroni{Prefix: s.Prefix}))
	}
	if len(hosts)+len(steps) == 0 {
		return nil
	}
	seen := recovery.HasSeenPause()
	return append(steps, plan.Step{
		ID:    plan.StepWaitPatroni,
		Title: "wait until every Patroni reports the pause",
		Until: func(v view.View) error {
			return plan.UnwaivedError(seen, seen.Holds(v), v.WaivedSafeguards)
		},
		Patience: plan.Settling,
		Longer:   recovery.ReturnTimeOn(v, hosts...),
	}.Reading(fact.OtherHosts(slices.Compact(slices.Sorted(slices.Values(hosts)))...)))
}

func recordStop(v view.View, members []view.MemberState) (steps []plan.Step) {
	for _, s := range members {
		if s.HasLostData() { // it may lack the directory too
			continue
		}
		record := host.WriteFile{
			Path:    v.StopRecordPath(s.Host),
			Content: view.StopRecord(v.StoredClusterID()),
			Owner:   "root",
			Group:   "root",
			Mode:    0o644,
		}
		steps = append(steps, plan.Step{
			ID:    plan.StepRecordStop,
			Title: "record that the stop is planned",
			Host:  s.Host,
			Act:   plan.On{Host: s.Host, Act: record},
			Until: guard.HasContent(s.Host, record.Path, record.Content),
		})
	}
	return step.InParallel(steps)
}

func stopMembers(v view.View, members []view.MemberState) []plan.Stage {
	var steps []plan.Step
	for _, s := range members {
		steps = append(steps, procedure.StopAndAwaitSilence(v, s.Host))
	}
	return step.StopStages(v, steps)
}

// announce says what happens to PostgreSQL, and what is left to the user.
func (p StopCluster) announce(pl *plan.Plan, v view.View) {
	for _, s := range recovery.LiveScopes(v) {
		if s.IsPausedByUser() {
			procedure.Announce(pl, v, alreadyPausedWarning(s.Name()))
			continue
		}
		if s.Choice(v).IsUnused() || (s.IsStopped() && !s.IsPaused()) {
			unused := advice.Notef("%s has no Patroni in use, and stays paused after startCluster", s.Name()).In(s.Name())
			plan.WarnOfFollowUp(pl, v, unused.Advise(". To use it again, start its Patronis, "+
				"and run startCluster once more"))
			continue
		}
		const summary = "Patroni is paused until startCluster, and PostgreSQL keeps running without failover"
		procedure.Announce(pl, v, advice.Notef("Patroni of %s is paused until startCluster. Its PostgreSQL keeps running, "+
			"without failover", s.Name()).In(s.Name()).Routine(summary))
		if request := s.DescribeRequest(); request != "" && !s.IsPaused() {
			procedure.Announce(pl, v, advice.NewNote(request).In(s.Name()))
		}
	}
	adviseShutdown(pl, v)
	for _, s := range v.MemberStates() {
		if !s.Reachable {
			procedure.Announce(pl, v, advice.NoteOn(s.Host, "%s cannot be reached, so etcd is not stopped there", s.Host))
		}
	}
	plan.WarnOfFollowUp(pl, v, adviseStartCluster("to end the outage, even if etcd has started at boot, run"))
}

// adviseShutdown prints the commands that stop the PostgreSQL instances that still run.
func adviseShutdown(pl *plan.Plan, v view.View) {
	for _, s := range recovery.ScopesInUse(v) {
		order := advice.Notef("before you switch hosts off, shut %s down in this order:", s.Name()).In(s.Name())
		for _, c := range s.ShutdownCommands() {
			order = order.Advise("%s", c)
		}
		if !order.Advice.IsEmpty() {
			plan.WarnOfFollowUp(pl, v, order.Routine("before you switch hosts off, shut each down, its primary first"))
		}
	}
}

// adviseStartCluster returns a note that ends with the command startCluster.
func adviseStartCluster(details string) advice.Note {
	return advice.NewNote(details).Advise("%s", advice.Run(advice.TargetStartCluster))
}

func alreadyPausedWarning(cluster string) advice.Note {
	return advice.Notef("Patroni of %s is already paused. startCluster will not start its primary, or resume it",
		cluster).In(cluster)
}
