package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An explanation is one way in which a diagnosis, the cause, explains another, its effect.
type explanation struct {
	holds func(p pair) bool
	then  func(p pair) // turns the effect's advice into a reference to the cause
}

// explanations declares which diagnosis explains which. The first row that holds for an effect applies.
var explanations = []explanation{
	{mayBeDueToRun, waitForRun},
	{isStoppedByRunbook, dropAdvice},
	{isDueToBlock, dropAdvice},
	{isDueToMember, blameMember},
	{isDueToOldKeys, dropAdvice},
	{isSymptom, dropAdvice},
	{isDueToStall, dropAdvice},
	{isCausedByPrograms, keepInstructions},
	{needsSameLoading, keepAdvice},
	{isDueToBothAPIs, dropAdvice},
	{isBlocked, postpone},
	{isPrerequisite, postpone},
	{hasSameRemedy, shareRemedy},
	{isPartOfRollout, shareRemedy},
	{lacksAdviceDuringOutage, dropAdvice},
}

// lockouts are the diagnoses of a client that cannot use etcd.
var lockouts = []string{
	"client-rejected", "client-cannot-connect", "patroni-without-etcd", "patroni-start-fails", "patroni-inconsistent",
}

// symptomOf has the diagnoses of which another one is only a symptom.
var symptomOf = map[string][]string{
	string(health.FaultClientURLUnreachable): {health.ClusterUnreachable},

	"postgres-without-leader": lockouts,
	"vip-misplaced":           append([]string{"client-fails", "postgres-without-leader"}, lockouts...),
}

// A pair is two of all the diagnoses of a View. Those before the effect have their final advice.
type pair struct {
	view           view.View
	all            []Diagnosed
	cause, effect  *Diagnosed
	isCauseEarlier bool
}

// explanationOf returns the first explanation of one diagnosis by another.
func explanationOf(v view.View, all []Diagnosed, effect int) (e explanation, p pair, found bool) {
	for _, e := range explanations {
		for cause := range all {
			p := pair{v, all, &all[cause], &all[effect], cause < effect}
			if cause != effect && e.holds(p) {
				return e, p, true
			}
		}
	}
	return e, p, false
}

// rootID is the ID of the diagnosis that has the advice for the cause.
func (p pair) rootID() string { return cmp.Or(p.cause.Depends.On, p.cause.Rule.ID) }

// mayBeDueToRun leaves out the diagnoses whose cause says which step would lose rows.
func mayBeDueToRun(p pair) bool {
	warnsOfLoss := p.effect.Rule.ID == "postgres-diverged" || p.effect.Rule.ID == "postgres-second-primary"
	return p.cause.Rule.ID == runInProgress && p.effect.needsAction() && !warnsOfLoss
}

// isDueToBlock is about a host that a repair keeps from etcd. Its member and its clients fail for that reason.
func isDueToBlock(p pair) bool {
	if p.cause.Rule.ID != "postgres-fenced" || p.cause.Host != p.effect.Host {
		return false
	}
	isSymptom := slices.Contains(lockouts, p.effect.Rule.ID) || p.effect.Rule.ID == "member-unresponsive"
	return isSymptom && slices.Contains(recovery.BlockedHosts(view.Blocks(p.view)), p.cause.Host)
}

// isDueToOldKeys is about a cluster in which no instance can lead. If one has the database of the keys, the
// other diagnoses keep their advice: it may repair the cluster without a loss.
func isDueToOldKeys(p pair) bool {
	symptoms := []string{"postgres-without-leader", "postgres-not-safe", "vip-misplaced", "client-fails"}
	if p.cause.Rule.ID != "patroni-keys-mismatch" || !p.cause.needsAction() {
		return false
	}
	pg, isListed := p.view.Wanted.PostgresOn(p.cause.Host)
	if !isListed || !p.effect.isIn(p.view, pg.Cluster) || !slices.Contains(symptoms, p.effect.Rule.ID) {
		return false
	}
	prefix := p.view.HostOrZero(p.cause.Host).ManagedPatroni().Prefix
	return slices.ContainsFunc(p.view.PatroniScopes, func(scope view.PatroniScope) bool {
		return scope.Prefix == prefix && clientadvice.IsDatabaseGone(scope)
	})
}

// isSymptom needs a cause in each PostgreSQL cluster of the effect.
func isSymptom(p pair) bool {
	isCause := func(d Diagnosed) bool {
		return d.needsAction() && slices.Contains(symptomOf[p.effect.Rule.ID], d.Rule.ID)
	}
	if !isCause(*p.cause) {
		return false
	}
	if p.cause.Rule.ID == health.ClusterUnreachable {
		return health.ClassifyOutage(p.view).Cause == health.OutageMembersUnreachable
	}
	isExplained := func(cluster string) bool {
		return slices.ContainsFunc(p.all, func(d Diagnosed) bool { return isCause(d) && d.isIn(p.view, cluster) })
	}
	clusters := p.effect.PostgresClusters
	lacksCause := slices.ContainsFunc(clusters, func(cluster string) bool { return !isExplained(cluster) })
	return len(clusters) > 0 && !lacksCause && p.cause.isIn(p.view, clusters[0])
}

// isDueToStall is about a stalled instance in a cluster without a primary; only that is an error.
func isDueToStall(p pair) bool {
	pg, _ := p.view.Wanted.PostgresOn(p.cause.Host)
	keepsPrimaryDown := p.cause.Rule.ID == "postgres-stalled" && p.cause.Severity == advice.SeverityError
	return keepsPrimaryDown && p.effect.Rule.ID == "postgres-not-safe" && p.effect.isIn(p.view, pg.Cluster)
}

// isIn reports whether a diagnosis is about a PostgreSQL cluster, or one of its hosts.
func (d Diagnosed) isIn(v view.View, cluster string) bool {
	pg, _ := v.Wanted.PostgresOn(d.Host)
	return pg.Cluster == cluster || slices.Contains(d.PostgresClusters, cluster)
}

// isCausedByPrograms needs a failure with advice for each program that causes the effect.
func isCausedByPrograms(p pair) bool {
	for _, program := range p.effect.CausedBy {
		if !slices.ContainsFunc(p.all, func(d Diagnosed) bool { return d.advisesOnFailureOf(program) }) {
			return false
		}
	}
	return slices.ContainsFunc(p.effect.CausedBy, p.cause.advisesOnFailureOf)
}

func (d Diagnosed) advisesOnFailureOf(program advice.Program) bool {
	isAboutIt := program == advice.Program{Host: d.Host, Client: d.Client.Name}
	isFailure := d.needsAction() && d.Severity != advice.SeverityWarning
	return isAboutIt && isFailure && d.hasAdvice()
}

func (d Diagnosed) hasAdvice() bool { return d.NeedsPerson() || len(d.Commands())+len(d.Choices()) > 0 }

// needsSameLoading is about a vip-manager beside a Patroni, if neither has loaded its corrected file.
func needsSameLoading(p pair) bool {
	pg, _ := p.view.Wanted.PostgresOn(p.effect.Host)
	haveOldSettings := p.cause.Client.HasOldSettings && p.effect.Client.HasOldSettings
	isBesidePatroni := p.effect.Rule.ID == "client-fails" && slices.Contains(lockouts, p.cause.Rule.ID)
	return haveOldSettings && isBesidePatroni && p.cause.isIn(p.view, pg.Cluster)
}

// isDueToBothAPIs is about a rejected client that has no command, in a cluster that uses both APIs of etcd.
func isDueToBothAPIs(p pair) bool {
	hasCommand := len(p.effect.Commands())+len(p.effect.Choices())+len(p.effect.Instructions().Commands()) > 0
	if p.cause.Rule.ID != "postgres-not-safe" || p.effect.Rule.ID != "client-rejected" || hasCommand {
		return false
	}
	pg, _ := p.view.Wanted.PostgresOn(p.effect.Host)
	return p.effect.needsAction() && p.cause.isIn(p.view, pg.Cluster)
}

// isBlocked is about a repair, or a choice of data, that would be a guess before an earlier one is made.
func isBlocked(p pair) bool {
	if !p.isCauseEarlier || !p.cause.blocksLater {
		return false
	}
	if p.effect.choosesData() {
		return p.rootID() != p.effect.Rule.ID
	}
	if p.effect.firstRepair().Calls(advice.TargetStartCluster) { // it needs only a quorum
		return !p.cause.firstRepair().Calls(advice.TargetAddMember, advice.TargetRemoveMember)
	}
	return slices.ContainsFunc(p.effect.Commands(), isRepair)
}

// isPrerequisite is about a repair that must not come before one particular other.
func isPrerequisite(p pair) bool {
	if p.isCauseEarlier { // the data of a member is compared only once it runs
		adds := p.effect.Rule.ID == "member-not-in-inventory" && p.effect.firstRepair().Calls(advice.TargetAddMember)
		return adds && p.cause.firstRepair().Calls(advice.TargetStartMember, advice.TargetRepairMember)
	}
	// A restore keeps one copy, which would make the choice.
	return p.cause.choosesData() && advice.CallsAny(p.effect.Commands(), advice.TargetRestore)
}

// hasSameRemedy also holds if the effect needs only the first command of the cause.
func hasSameRemedy(p pair) bool {
	own, offered := p.effect.Commands(), p.cause.Commands()
	if !p.isCauseEarlier || len(offered) == 0 || !slices.ContainsFunc(own, isRepair) {
		return false
	}
	if p.cause.Rule.ID == p.effect.Rule.ID && own[0].Calls(advice.TargetPausePatroni) {
		return false // they are one item already
	}
	return clientadvice.AreSame(own, offered) || clientadvice.AreSame(own, offered[:1])
}

func lacksAdviceDuringOutage(p pair) bool {
	isOutage := p.isCauseEarlier && p.cause.Severity == advice.SeverityCritical
	return isOutage && !p.effect.hasAdvice() && p.effect.needsAction() && p.rootID() != p.effect.Rule.ID
}

// waitForRun offers no remedy: the lock would refuse it.
func waitForRun(p pair) {
	p.effect.Cause = advice.UnknownCauseWith("it may be the run in progress")
	p.effect.Advice = advice.Steps{advice.Say("Wait until that run has ended.")}
}

func dropAdvice(p pair) {
	p.effect.Depends = Dependence{On: p.rootID()}
	p.effect.Advice = advice.Steps{advice.Say("Repair " + p.rootID() + " first; status then says what this still needs.")}
}

// keepInstructions drops the commands, and keeps a caution such as that against a restore.
func keepInstructions(p pair) {
	instructions, manual := p.effect.Instructions(), p.ownManual()
	dropAdvice(p)
	p.effect.AddText(instructions)
	p.effect.Depends.OwnManual = manual
}

func keepAdvice(p pair) {
	p.effect.Depends = Dependence{On: p.rootID(), KeepsRemedy: true}
	if own := p.ownManual(); own != plan.FormatText(p.view, p.cause.Instructions()) {
		p.effect.Depends.OwnManual = own
	}
}

// postpone also postpones the repairs that come after the effect.
func postpone(p pair) {
	d, first := p.effect, "Repair "+p.rootID()+" first; status then says whether "
	d.blocksLater = true
	if d.choosesData() {
		d.Depends = Dependence{On: p.rootID(), OwnManual: "You may have to choose between the copies afterwards."}
		d.Advice = advice.Steps{advice.Say(first + "you have to choose between the copies.")}
		return
	}
	d.Depends = Dependence{On: p.rootID(), OwnManual: p.ownManual()}
	d.withhold(advice.Say(first + "this still needs " + describeCalls(d.Commands()) + "."))
}

func shareRemedy(p pair) {
	p.effect.Depends = Dependence{On: p.rootID(), OwnManual: p.ownManual(), SharesRemedy: true}
	p.effect.withhold(advice.Say("The commands for " + p.rootID() + " repair this too."))
}

func (p pair) ownManual() string {
	hasSameCause := p.effect.Cause == p.cause.Cause && p.cause.Cause.IsKnown()
	if hasSameCause && p.cause.Rule.ID == health.ClusterUnreachable { // it has taken over the members' instructions
		return ""
	}
	return plan.FormatText(p.view, p.effect.Instructions())
}
