package procedure

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Any plan that gives Patroni its etcd back gets the precautions of recovery.Returns, a user's plan too.
// Its actions show whether it does.

// FullPlan returns the plan of a procedure with those precautions.
func FullPlan(p plan.Procedure, v view.View) (plan.Plan, error) {
	pl, err := p.Plan(v)
	if err != nil {
		return pl, err
	}
	requireListedInstances(p, &pl, v)
	handleEarlierBlocks(p, &pl, v)
	if plan.TraitsOf(p).PausesPatroni || len(plan.PostgresHosts(v)) == 0 {
		return pl, nil
	}
	repair := RepairBy(p, pl, v)
	if repair.LetsIn {
		WarnOfUnreadInstances(&pl, v)
	}
	if !v.ReadsPostgresData {
		return pl, nil
	}
	wasEmpty := pl.Empty()
	after := AddPrecautions(&pl, v, repair.Target, recovery.Returns(v, repair))
	if len(after) > 0 {
		insertAfterRepair(&pl, v, after)
	}
	if wasEmpty && !pl.Empty() {
		pl.Needs = []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded()}
	}
	return pl, nil
}

// NeedsPostgresData reports whether FullPlan depends on Patroni's keys and on the data directories.
func NeedsPostgresData(p plan.Procedure, v view.View) bool {
	if recovery.HasBegun(v, plan.TargetOf(p)) {
		return true
	}
	if plan.TraitsOf(p).EnablesAuth {
		pl, _ := p.Plan(v) // a refused plan has no steps
		if slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return endsPatronisPassword(v, s) }) {
			return true
		}
	}
	if !recovery.MayNeedPrecaution(v) {
		return false
	}
	pl, err := p.Plan(v)
	return err == nil && RepairBy(p, pl, v).GivesEtcdBack(v)
}

// RepairBy says what a plan does to the access of Patroni.
func RepairBy(p plan.Procedure, pl plan.Plan, v view.View) recovery.Repair {
	repair := recovery.Repair{Target: plan.TargetOf(p)}
	for _, s := range pl.PendingSteps(v) {
		t := plan.TraitsOfAction(s.Act)
		if t.CreatesCluster || (t.AddsMember && len(v.Alarms()) == 0) {
			return recovery.Repair{Target: repair.Target}
		}
		if mayLetPatroniIn(v, s) || waitsForElection(v, s) {
			repair.LetsIn = true
		}
		if grantsAccess(v, s) {
			repair.GrantsAccess = true
		}
		if repair.GrantsAccess || plan.TLSFileOf(s.Act, v) != "" {
			repair.MayEndLockout = true
		}
	}
	if started := hostsStartedBy(pl); len(started) > 0 && !WillHaveQuorum(v, started) {
		repair.LetsIn = false
	}
	return repair
}

// mayLetPatroniIn reports whether a Patroni that cannot write to etcd now may be able to after a step.
func mayLetPatroniIn(v view.View, s plan.Step) bool {
	t := plan.TraitsOfAction(s.Act)
	if len(v.Alarms()) > 0 {
		return t.Kind == plan.ActDisarmAlarm
	}
	return t.StartsEtcd || plan.TLSFileOf(s.Act, v) != "" || grantsAccess(v, s)
}

// waitsForElection is true if the members may have been started already, at boot or by an interrupted run.
func waitsForElection(v view.View, s plan.Step) bool {
	isWait := s.ID == plan.StepWaitMember || s.ID == plan.StepWaitCluster
	return isWait && !v.Linear && len(v.Alarms()) == 0
}

func grantsAccess(v view.View, s plan.Step) bool {
	hasAuth, _ := v.AuthEnabled()
	switch a := s.Act.(type) {
	case plan.AddClientUser, plan.ReloadForLogin, plan.DisableAuth:
		return hasAuth
	case plan.WriteClientLogin:
		login, _ := a.Login(v) // the step itself reports an error
		return hasAuth && login.Client.Kind == clients.Patroni
	}
	return false
}

func hostsStartedBy(pl plan.Plan) (hosts []string) {
	for _, s := range pl.Steps() {
		if t := plan.TraitsOfAction(s.Act); t.StartsEtcd {
			hosts = append(hosts, t.Host)
		}
	}
	return hosts
}

// AddPrecautions begins a plan with the steps that come before a repair, and returns those that follow it.
func AddPrecautions(pl *plan.Plan, v view.View, target string, returns []recovery.Return) (after []plan.Step) {
	returns = WithoutHidden(returns)
	var starts []plan.Step
	for _, r := range returns {
		announceReturn(pl, v, r)
		if len(r.RunningUnfenced()) > 0 {
			pl.Needs = append(slices.Clip(pl.Needs), step.CanFence(r))
		}
		starts = append(starts, step.StartBeforeRepair(v, r)...)
		after = append(after, step.AfterRepair(v, r, target)...)
	}
	pl.Stages = slices.Concat(FenceStages(v, returns, target), precautionStage("start Patroni", starts), pl.Stages)
	return after
}

// WithoutHidden leaves out the scopes whose precautions only root can plan; see warnOfUnreadInstances.
func WithoutHidden(returns []recovery.Return) []recovery.Return {
	return slices.DeleteFunc(slices.Clone(returns), func(r recovery.Return) bool {
		return r.NeedsRoot() && r.Precaution != recovery.PauseFirst
	})
}

func precautionStage(title string, steps []plan.Step) []plan.Stage {
	for n := range steps {
		steps[n].IsPrecaution = true
	}
	return StageIfAny(title, steps...)
}

func announceReturn(pl *plan.Plan, v view.View, r recovery.Return) {
	switch {
	case r.Resumes():
		AnnounceChoice(pl, v, r.Paused)
		warnOfKillMode(pl, v, r)
	case r.Precaution == recovery.Fence && r.HasFences():
		inform(pl, v, r.Paused, "the instance that has the WAL of all others is chosen", r.DescribeWithoutPause(v))
		announceExclusions(pl, v, r.Paused)
	case r.Precaution == recovery.Fence:
		inform(pl, v, r.Paused, "left to Patroni, because no instance lacks rows", r.DescribeWithoutPause(v))
	case r.WillStayDown(v):
		Announce(pl, v, advice.Notef("%s will stay down: a user has paused its Patroni, and its primary is not running",
			r.Name()).In(r.Name()))
	}
	if r.Precaution != recovery.NoPrecaution {
		announceSilentPrimary(pl, v, r.Paused)
	}
	AnnounceFences(pl, v, r)
}

// AnnounceFences says which instances a repair fences.
func AnnounceFences(pl *plan.Plan, v view.View, r recovery.Return) {
	for _, line := range r.DescribeFences() {
		note := advice.NewNote(r.Name() + ": " + line).In(r.Name()).As(advice.Information)
		Announce(pl, v, note.Routine("the instances that may lack rows are fenced until there is a primary"))
	}
	for _, i := range r.Tag {
		plan.Warn(pl, v, step.ReloadWarnings(v, i.Host)...)
	}
	for _, i := range r.Stop {
		if units := step.UnitsStoppedWith(v, i); len(units) > 1 {
			const summary = "other units are stopped and started together with Patroni"
			detail := advice.NoteOn(i.Host, "%s: these units on %s are stopped and started together with Patroni: %s",
				r.Name(), i.Host, strings.Join(units[1:], ", "))
			Announce(pl, v, detail.In(r.Name()).Routine(summary))
		}
	}
}

// announceSilentPrimary says what becomes of the rows that only a silent last primary has.
func announceSilentPrimary(pl *plan.Plan, v view.View, p recovery.Paused) {
	last, isSilent := p.SilentLastPrimary()
	var outcome string
	switch {
	case !isSilent:
		return
	case recovery.HasWaiver(v, last):
		outcome = "Your waiver gives up the rows that only it has"
	case p.MayFailOverUnasked(v):
		outcome = "If a synchronous standby can be read, a replica is promoted. " +
			"Rows that were committed with synchronous_commit=local or off may then be lost"
	default:
		outcome = "No replica is promoted without your consent"
	}
	Announce(pl, v, advice.Notef("%s: %s cannot be read, and may have been the last primary. %s",
		p.Name(), last, outcome).In(p.Name()))
}

// warnOfKillMode names a primary whose Patroni has lost etcd during the pause, and cannot be restarted safely.
func warnOfKillMode(pl *plan.Plan, v view.View, r recovery.Return) {
	i := r.Primary
	hasLostEtcdInPause := i.Status.Paused && r.NeedsRestart(v, i)
	if hasLostEtcdInPause && i.MayRunAsPrimary() && !i.RestartSparesPostgres() {
		Announce(pl, v, advice.NoteOn(i.Host, "%s: Patroni of %s has lost etcd. It is not restarted, because systemd "+
			"would stop the primary too. If it needs a restart, set KillMode=process in %s, run systemctl daemon-reload, "+
			"and run the same command again", r.Name(), i, i.Config.Unit).In(r.Name()))
	}
}

// WarnOfUnreadInstances says what a dry run without root cannot plan.
func WarnOfUnreadInstances(pl *plan.Plan, v view.View) {
	isHidden := func(name string) bool {
		patroni := v.HostOrZero(name).ManagedPatroni()
		return view.CheckReadableOn(v, name, patroni.Path, path.Join(patroni.DataDir, pgdata.ControlFile)) != nil
	}
	for _, p := range step.PatroniClusters(v) {
		if p.Leader == "" && slices.ContainsFunc(p.Hosts, isHidden) {
			const summary = "no primary is reported, so the run may fence or pause Patronis, which only -plan -sudo shows"
			Announce(pl, v, advice.Notef("%s reports no primary, so the run may fence or pause its Patronis; "+
				"only -plan -sudo shows those steps", p.Name).In(p.Name).Routine(summary))
		}
	}
}

// insertAfterRepair puts the steps for PostgreSQL after the plan's changes of etcd. They come before its own steps
// for PostgreSQL, which need a primary, and before its last waits, so that a member that fails holds nothing up.
func insertAfterRepair(pl *plan.Plan, v view.View, steps []plan.Step) {
	isForPostgres := func(s plan.Step) bool { return s.PostgresCluster != "" }
	comesFirst := func(s plan.Step) bool {
		changesEtcd := s.Act != nil && !isForPostgres(s) && s.Until(v) != nil
		return changesEtcd || mayLetPatroniIn(v, s)
	}
	disarms := func(s plan.Step) bool { return plan.TraitsOfAction(s.Act).Kind == plan.ActDisarmAlarm }
	if slices.ContainsFunc(pl.PendingSteps(v), disarms) { // a new member after that need not be waited for
		comesFirst = disarms
	}
	at := len(pl.Stages)
	for at > 0 && !slices.ContainsFunc(pl.Stages[at-1].Steps, comesFirst) {
		at--
	}
	rest := pl.Stages[at:]
	isForEtcd := func(s plan.Step) bool { return !isForPostgres(s) }
	for len(rest) > 0 && !slices.ContainsFunc(rest[0].Steps, isForEtcd) { // so that no cluster waits for another
		steps = append(steps, rest[0].Steps...)
		rest = rest[1:]
	}
	started := hostsStartedBy(*pl)
	pl.Stages = slices.Clone(pl.Stages[:at])
	if !v.Linear || len(started) > 0 {
		AddStages(pl, Stage("wait for a quorum", WaitForQuorum(started)))
	}
	AddPostgresStage(pl, v, steps, step.EndpointUpdate{})
	AddStages(pl, rest...)
}
