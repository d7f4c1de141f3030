package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PostgresProblem says why the clients of a PostgreSQL cluster cannot rely on it.
type PostgresProblem struct {
	Cluster, Text string
	Host          string // of the instance, if it is about one
	// MayPass is set if Patroni may repair it by itself.
	MayPass bool
	// Remedy has the commands that repair it, if they are known. Manual is what a person has to do before them.
	Remedy  []advice.Command
	Manual  string
	isPause bool
	// onlyAfterSwitchover is set if the clients are served until the primary changes.
	onlyAfterSwitchover bool
}

// WithRemedy returns the problem's text, followed by the way to repair it.
func (p PostgresProblem) WithRemedy(v view.View) string {
	text := p.Text
	switch {
	case p.Manual != "":
		text += "; " + p.Manual + ", and then run:"
	case len(p.Remedy) > 0:
		text += "; to repair it:"
	}
	for _, command := range p.Remedy {
		text += plan.CommandLine(v, command)
	}
	return text
}

// PostgresProblems is the verdict on PostgreSQL while etcd serves. The last line of a run, its exit
// status and status -check all come from it.
func PostgresProblems(v view.View) (all []PostgresProblem) {
	if !v.Linear {
		return nil
	}
	isPaused := map[string]bool{}
	for _, p := range PausesLeft(v) {
		isPaused[p.Cluster] = true
		all = append(all, p)
	}
	all = append(all, FencesLeft(v)...)
	for _, name := range PostgresClusters(v) {
		p := health.PostgresState(v, name)
		if isPaused[name] || !hasPatroniOnThisEtcd(v, p) {
			continue
		}
		if err := cmp.Or(checkPrimaryServes(v, p), checkPatronisReachEtcd(v, p)); err != nil {
			all = append(all, withWayOutOfPause(v, p, PostgresProblem{Cluster: name, Text: err.Error(), MayPass: true}))
		} else if err := checkLeaderVIPManager(v, p); err != nil {
			all = append(all, PostgresProblem{Cluster: name, Text: err.Error()})
		} else if problem, found := vipManagerProblem(v, p); found {
			problem.Cluster = name
			problem.onlyAfterSwitchover = true
			all = append(all, problem)
		}
	}
	return all
}

// PausesLeft returns a problem for each scope that waits to be resumed.
func PausesLeft(v view.View) (all []PostgresProblem) {
	for _, p := range recovery.PausedScopes(v) {
		if !p.IsUnused() {
			all = append(all, PostgresProblem{
				Cluster: p.Cluster(v),
				Text:    "PostgreSQL cluster " + p.Name() + " is left paused",
				Remedy:  []advice.Command{advice.Run(p.ResumedBy())},
				isPause: true,
			})
		}
	}
	return all
}

// KeptSlotWarnings name the replication slots that a recovery has added to ignore_slots in a configuration.
func KeptSlotWarnings(scope string, primary recovery.Instance, config string) (warnings []advice.Note) {
	for _, slot := range recovery.KeptSlots(config) {
		drop := advice.RunOnHost(primary.Host, shell.Join(slot.DropCommand(primary.Config)...))
		kept := advice.Notef("the replication slot %s of %s is kept in ignore_slots, because its owner is not known. "+
			"It holds WAL until it is used or dropped", slot.Name, scope)
		warnings = append(warnings, kept.In(scope).Advise(". To drop it, run %s", drop))
	}
	return warnings
}

// withWayOutOfPause adds the remedy if a pause keeps Patroni from starting a primary.
func withWayOutOfPause(v view.View, p health.PostgresView, problem PostgresProblem) PostgresProblem {
	isPaused := func(name string) bool { return p.Reports[name].Paused }
	problem.MayPass = !isKeptDownByUser(v, p)
	if !problem.MayPass || (p.Leader == "" && slices.ContainsFunc(p.Hosts, isPaused)) {
		problem.Text += ", and is paused"
		problem.Remedy = []advice.Command{advice.StatusAsRoot()}
	}
	return problem
}

func isKeptDownByUser(v view.View, p health.PostgresView) bool {
	var instances []recovery.Instance
	for _, name := range p.Hosts {
		instances = append(instances, InstanceOn(v, name))
	}
	return recovery.IsKeptDownByUser(instances)
}

// staysStopped reports whether the instance on a host is in a scope that was stopped before stopCluster, and still is.
func staysStopped(v view.View, name string) bool {
	p, _ := recovery.PausedScope(v, v.HostOrZero(name).ManagedPatroni().Prefix)
	return p.StaysStopped()
}

// PostgresProblemsOf returns the problems of the clusters that a run acts on. A procedure that brings
// etcd back, changes its members or updates its clients acts on all of them.
func PostgresProblemsOf(traits plan.ProcedureTraits, pl plan.Plan, v view.View) (all []PostgresProblem) {
	ignoresPostgres := traits.IgnoresClients && !traits.Recovers && !v.ReadsPostgresData
	if traits.RemovesCluster || traits.StopsCluster || traits.LeavesPatroniPaused || ignoresPostgres {
		return nil
	}
	answersForVIPs := traits.Recovers || traits.PausesPatroni || traits.RepairsVIPs
	actsOnAll := answersForVIPs || v.ReadsPostgresData || traits.ChangesVoters(v) || len(traits.NewMembers(v)) > 0
	inPlan := map[string]bool{}
	for _, s := range pl.Steps() {
		inPlan[s.PostgresCluster] = true
	}
	for _, problem := range PostgresProblems(v) {
		hasStep := inPlan[problem.Cluster]
		if problem.isPause && (hasStep || traits.PausesPatroni) {
			problem.Remedy = nil // the same command goes on
		}
		isIgnored := problem.onlyAfterSwitchover && !answersForVIPs
		if (actsOnAll || hasStep) && !isIgnored {
			all = append(all, problem)
		}
	}
	return all
}

// hasPatroniOnThisEtcd reports whether a Patroni that uses this etcd answers, has crashed, or has a
// database that a recovery has read. Otherwise a cluster that was stopped on purpose has no problem.
func hasPatroniOnThisEtcd(v view.View, p health.PostgresView) bool {
	return slices.ContainsFunc(p.Hosts, func(name string) bool {
		h := v.HostOrZero(name)
		c := h.PatroniClient()
		_, answers := p.Reports[name]
		usesCluster := plan.UsesCluster(v, plan.EndpointChange{}.RefreshFor(name, c))
		hasCrashed := h.Facts.Units[c.Unit].Active == "failed"
		return usesCluster && (answers || hasCrashed || hasMemberKey(v, h) || wasRecovered(v, name))
	})
}

// hasMemberKey shows a Patroni at work even if its REST API cannot be used.
func hasMemberKey(v view.View, h view.HostView) bool {
	s := view.InstanceSources(v, h, h.ManagedPatroni())
	return s.PatroniRuns && s.Key.State != ""
}

// checkPrimaryServes returns an error unless a primary runs, holds the leader key, and can commit.
func checkPrimaryServes(v view.View, p health.PostgresView) error {
	if err := checkLeaderKey(p); err != nil {
		return err
	}
	primary := instanceOfCluster(v, p.Leader, p.Name)
	switch {
	case primary.LacksSyncStandby():
		return fmt.Errorf("the primary of %s, on %s, cannot commit without a synchronous standby", p.Name, p.Leader)
	case primary.State().Leads():
		return nil
	case primary.State().Activity != activity.Unknown:
		return fmt.Errorf("%s holds the leader key of %s, but does not run as the primary: it is %s",
			p.Leader, p.Name, primary.State().Describe())
	case slices.Contains(p.Primaries(), p.Leader):
		return nil
	}
	return fmt.Errorf("%s holds the leader key of %s, but does not answer, and no replica streams from it",
		p.Leader, p.Name)
}

// wasRecovered reports whether a recovery has found a database of Patroni on a host, and may start it.
func wasRecovered(v view.View, name string) bool {
	if !v.ReadsPostgresData {
		return false
	}
	i := InstanceOn(v, name)
	mayStart := i.PatroniRuns || (!v.OnlyRepairs && !staysStopped(v, name))
	return i.Data.Config != nil && !i.IsRetired() && mayStart
}

// InstanceOn reads the instance that the managed Patroni of a host runs.
func InstanceOn(v view.View, name string) recovery.Instance {
	h := v.HostOrZero(name)
	return recovery.ReadInstance(v, h, h.ManagedPatroni())
}

// instanceOfCluster is instanceOn for a host that may have instances of several clusters.
func instanceOfCluster(v view.View, name, cluster string) recovery.Instance {
	h := v.HostOrZero(name)
	if h.ManagedPatroni().Scope != cluster {
		for _, config := range h.PatroniInstances() {
			if config.Scope == cluster {
				return recovery.ReadInstance(v, h, config)
			}
		}
	}
	return InstanceOn(v, name)
}

func checkPatronisReachEtcd(v view.View, p health.PostgresView) error {
	for _, name := range p.Hosts {
		if m, answers := p.Reports[name]; answers && !m.Fresh(v.HostOrZero(name).Facts.Clock, MaxPatroniSilence) {
			return fmt.Errorf("Patroni on %s has not reached etcd for more than %v", name, MaxPatroniSilence)
		}
	}
	return nil
}

// vipManagerProblem says why the VIP would not follow a switchover.
func vipManagerProblem(v view.View, p health.PostgresView) (problem PostgresProblem, found bool) {
	const consequence = ", so the VIP does not follow a switchover"
	for _, name := range p.Hosts {
		h := v.HostOrZero(name)
		unit := plan.VIPManagerClient(h).Unit
		if h.Facts.Units[unit].Active == "failed" && hasOwnVIP(v, name) {
			return PostgresProblem{
				Text:   "vip-manager on " + name + " has failed" + consequence,
				Manual: "correct the error in its log",
				Remedy: []advice.Command{advice.RunOnHost(name, shell.Join("systemctl", "restart", unit))},
			}, true
		}
	}
	restart := []advice.Command{advice.ReloadConfig().With(advice.FlagVIPs)}
	for _, name := range vipManagerHosts(v, p) {
		if rejected := vipManagerRejection(v, name); rejected != nil {
			return PostgresProblem{
				Text:   fmt.Sprintf("%s is rejected (%s)%s", rejected.Client(), rejected.Reason, consequence),
				Manual: rejectionRemedy,
				Remedy: restart,
			}, true
		}
		if err := vipFollowsLeader(v, name, p.Name, foundingTime(v)); err != nil {
			problem = PostgresProblem{Text: err.Error(), Remedy: restart}
			h := v.HostOrZero(name)
			if difference := census.TriggerDifference(v, h, plan.VIPManagerClient(h)); difference != "" {
				problem.Text += ": " + difference
				problem.Manual = "correct that"
			}
			return problem, true
		}
	}
	return PostgresProblem{}, false
}
