package output

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Ending describes how a run ended, and what to do next.
type Ending struct {
	Procedure plan.Procedure
	Err       error // nil if the goal is reached
	// Result is the run's; its View is the last observation.
	Result engine.Result
	// Command is the whole command as it was typed, without the confirmation code and the hash
	// of a reviewed plan. Prefix is the text before the name of a target: "INVENTORY=x.yml go
	// tool mage ".
	Command, Prefix string
	// Now is when the run ended.
	Now time.Time
	// Waive names the safeguards that the command skips.
	Waive []string
	// Caller says how to write remedies. Its Prefix defaults to the one above.
	Caller advice.Caller
}

// Text reports how a run ended: what happened, whether it is safe to walk away, what is
// pending, and the commands to go on and to give up. It offers no command that the last
// observation shows to be refused.
func (o Ending) Text() string { return o.text(plan.RefusalFormat{}) }

// ResolutionText is Text for a refusal that the result of a dry run has already shown. It says how to
// resolve the refusal, and does not repeat its safeguard and what was found.
func (o Ending) ResolutionText() string { return o.text(plan.RefusalFormat{OmitsFindings: true}) }

func (o Ending) text(format plan.RefusalFormat) string {
	var b strings.Builder
	o.Caller.Prefix = cmp.Or(o.Caller.Prefix, o.Prefix)
	o.Result.View.Caller = o.Caller
	notes := runnotes.ClosingNotes(o.Procedure, o.Result.Plan, o.Result.View) // of the plan that was carried out
	notes = append(notes, engine.PostgresNotesOf(o.Result)...)
	for _, c := range o.Result.PostgresChanges {
		notes = append(notes, advice.NoteOn(c.Host, "Warning: %s.", c.Text))
	}
	followUps, endsWithCommand := o.followUpsText()
	began := o.Result.Plan
	o.Result.Plan = RemainingPlan(o)
	obstacle := o.obstacle()
	open := o.openSteps(began)
	safety, unsafeBecause := o.verdict(began, open)
	causes := o.causes(obstacle)
	if len(causes) == 0 {
		causes = unsafeBecause
	}
	if o.Err != nil {
		b.WriteString(o.reason(len(causes) > 0, format))
	}
	if errors.Is(o.Err, engine.ErrPlanChanged) { // -plan without -sudo may never show this plan
		b.WriteString("The current plan is:\n" + o.currentPlanText())
	}
	b.WriteString(report.Explain(causes, o.Result.View, o.Caller))
	if o.onlyPostgresRemains() {
		b.WriteString(o.pausedScopesText())
	}
	for _, note := range plan.FormatNotes(o.Result.View, notes...) {
		b.WriteString(textfmt.WrapText("", "  ", note))
	}
	b.WriteString(o.leftBehindText(began, safety, causes))
	b.WriteString(o.missingPrimariesText())

	result := textfmt.WrapText("", "  ", safety) + o.pendingText(open)
	if errors.Is(o.Err, observe.ErrLockLost) { // its plan, its consent and its way back may all be outdated
		return b.String() + o.afterLostLockText()
	}
	var commands string
	hasWorkLeft := obstacle != nil || len(open) > 0
	if !o.awaitsChoice() && (hasWorkLeft || !o.needsOnlyRemedies()) {
		commands = o.continueText(obstacle, causes)
	}
	limits, giveUp := o.wayBackText(began)
	commands += giveUp
	switch { // the last line is the result, or a command to run now
	case o.Err == nil && endsWithCommand:
		return b.String() + result + commands + followUps
	case commands == "":
		return b.String() + followUps + limits + result
	}
	return b.String() + result + followUps + limits + commands
}

// pendingText names the first step that a failed run has left.
func (o Ending) pendingText(open []plan.Step) string {
	if o.Err == nil || !o.Result.Changed || len(open) == 0 || o.onlyPostgresRemains() {
		return ""
	}
	what := open[0].Title
	if open[0].Host != "" {
		what += " on " + open[0].Host
	}
	if more := len(open) - 1; more > 0 {
		what += fmt.Sprintf(", and %d more", more)
	}
	return textfmt.WrapText("", "  ", "Pending: "+what)
}

// followUpsText formats the followUps, and reports whether its last line is a command.
func (o Ending) followUpsText() (text string, endsWithCommand bool) {
	label := "Next: "
	if o.Err != nil {
		label = "When it is done: "
	}
	for _, note := range plan.FormatNotes(o.Result.View, o.followUps()...) {
		text += textfmt.WrapText(label, "  ", note)
		lines := textfmt.Lines(note)
		endsWithCommand = textfmt.IsCommandLine(lines[len(lines)-1])
	}
	return text, endsWithCommand
}

// achieved says what a run without an error has done, as a clause.
func (o Ending) achieved() string {
	const usual = "the goal is reached"
	if p, has := plan.ProcedureAs[plan.HasOutcome](o.Procedure); has {
		return cmp.Or(p.Outcome(), usual)
	}
	return usual
}

// followUps say what is left to the user. A Terminal leaves those warnings to the Ending.
func (o Ending) followUps() []advice.Note {
	switch {
	case o.Err == nil:
		return runnotes.FollowUps(o.Procedure, o.Result.Plan, o.Result.View)
	case o.Result.Changed:
		return o.Result.Plan.FollowUps()
	}
	return nil
}

// currentPlanText is the plan as a dry run prints it.
func (o Ending) currentPlanText() string {
	if o.Result.Plan.Empty() {
		return o.Result.Plan.Text(o.Result.View)
	}
	return o.Result.Plan.Summary(o.Result.View, o.Waive...)
}

// leftBehindText names the fences and the pauses that the line about safety leaves out.
func (o Ending) leftBehindText(began plan.Plan, safety string, causes []diagnose.Diagnosed) string {
	v := o.Result.View
	if !v.ReadsPostgresData {
		return ""
	}
	left := slices.Concat(step.FencesLeft(v), o.unseenFences(began))
	if !slices.ContainsFunc(causes, func(d diagnose.Diagnosed) bool { return d.Rule.ID == diagnose.PostgresExcluded }) {
		left = append(left, step.Exclusions(v)...)
	}
	if o.Err != nil {
		left = append(left, step.PausesLeft(v)...)
	}
	var b strings.Builder
	for _, p := range left {
		if !strings.Contains(safety, p.Text) {
			b.WriteString(textfmt.WrapText("", "  ", p.WithRemedy(v)))
		}
	}
	return b.String()
}

func (o Ending) unseenFences(began plan.Plan) []step.PostgresProblem {
	if !o.Result.Changed {
		return nil
	}
	return step.UnseenFences(slices.Concat(o.Result.EarlierSteps, began.Steps()), o.Result.View)
}

// missingPrimariesText is for an etcd that accepts no writes. The line about safety is then only about etcd.
func (o Ending) missingPrimariesText() string {
	v := o.Result.View
	if recovery.AcceptsWrites(v) || o.expectsNoCluster() {
		return ""
	}
	var names []string
	for _, p := range step.PatroniClusters(v) {
		if len(p.Primaries()) == 0 {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return textfmt.WrapText("", "  ", "No Patroni reports a primary of "+plan.JoinFirstFew(names)+".")
}

// subjectIsJoining reports whether the procedure is about a learner or an unstarted member. What an
// earlier run began can be rolled back, even if this run changed nothing.
func (o Ending) subjectIsJoining() bool {
	return slices.ContainsFunc(o.Result.Plan.Subjects, func(h string) bool {
		m, listed := o.Result.View.At(h)
		return listed && m.IsJoining()
	})
}

// RemainingPlan is what the same command would do now, if this run changed something. Finished
// steps may no longer hold and must not be repeated: a rebuild stops the members of the
// old cluster, not those of the new one. The rollback also depends on how far the run got.
func RemainingPlan(o Ending) plan.Plan {
	if o.Err == nil || !o.Result.Changed || o.Result.View.Wanted.Name == "" {
		return o.Result.Plan
	}
	now, err := procedure.FullPlan(o.Procedure, o.Result.View)
	if err != nil {
		return o.Result.Plan
	}
	return now
}

// reason says why a run stopped. A diagnosis replaces the general hint of a safeguard that
// is about the state of the cluster.
func (o Ending) reason(diagnosed bool, format plan.RefusalFormat) string {
	var r *plan.Refusal
	if !errors.As(o.Err, &r) {
		if o.interrupted() {
			return "interrupted: it stopped before the next change\n"
		}
		// The front end prints this prefix.
		const word = "Error: "
		return strings.TrimPrefix(textfmt.WrapText(word, "  ", o.Err.Error()), word)
	}
	format.Command = func(c advice.Command) string { return plan.FormatCommand(o.Caller, o.Result.View, c) }
	if o.awaitsChoice() { // the choices follow
		brief := plan.Refusal{Safeguard: r.Safeguard, Host: r.Host, Found: r.Found, Changed: r.Changed}
		format.OmitsShow = true
		return brief.Format(format)
	}
	shown := *r
	shown.Found = plan.ShortenRPCErrors(r.Found)
	aboutCluster := []string{
		safeguard.Quorum, safeguard.VotersAnswer, safeguard.Spare,
		safeguard.NothingPending, safeguard.NoAlarm, safeguard.MemberData,
	}
	if diagnosed && slices.Contains(aboutCluster, r.Safeguard) {
		shown.Hint = advice.Text{}
	}
	shown.Hint = shown.Hint.Add(o.hintObstacle(shown))
	var mistyped string
	if !r.Changed && slices.Contains(aboutArguments, r.Safeguard) {
		format.OmitsShow = true
		mistyped = "Check the command line for a mistyped argument.\n"
	}
	if r.Safeguard == safeguard.Consent {
		format.OmitsShow = true // continueText has the command
	}
	if !diagnosed {
		facts.AddCredentialSources(&shown, o.Result.View)
	}
	return shown.Format(format) + mistyped
}

// aboutArguments are the safeguards that refuse an argument, whatever the state of the cluster.
var aboutArguments = []string{
	safeguard.ValidHost, safeguard.ValidHosts, safeguard.ValidVersion, safeguard.KnownHost, safeguard.KnownReference,
}

func (o Ending) interrupted() bool {
	return errors.Is(o.Err, context.Canceled) || errors.Is(o.Err, plan.ErrInterrupted)
}

// openSteps are the steps of the remaining plan that do not hold in the last observation. They do not
// include what the run has done and another run would do again, nor the snapshot that each run saves first.
func (o Ending) openSteps(began plan.Plan) []plan.Step {
	if !o.observed() {
		return nil
	}
	stillOpen := began.PendingSteps(o.Result.View)
	open := slices.DeleteFunc(o.Result.Plan.PendingSteps(o.Result.View), func(s plan.Step) bool {
		if save, ok := s.Act.(plan.SaveSnapshot); ok && save.To == "" {
			return true
		}
		if s.ID == plan.StepRemoveRootUser { // every run repeats it, even for the user that the last one has created
			return true
		}
		isSame := func(other plan.Step) bool { return other.ID == s.ID && other.Host == s.Host }
		return slices.ContainsFunc(began.Steps(), isSame) && !slices.ContainsFunc(stillOpen, isSame)
	})
	// One observation cannot always show that a member which answers has caught up.
	for len(open) > 0 && open[0].ID == plan.StepWaitMember && view.MemberStateOn(o.Result.View, open[0].Host).Alive {
		open = open[1:]
	}
	return open
}

// safetyOfCluster says whether it is safe to leave. It is only if the cluster serves requests, or
// was destroyed on purpose.
func (o Ending) safetyOfCluster(open []plan.Step) safety {
	v, n := o.Result.View, o.Result.View.Votes()
	down, risk, postgres := whyNotServing(v), cmp.Or(guard.DataRisk(v), guard.QuotaRisk(v)), o.postgresProblem()
	switch {
	case len(o.Result.LostRows) > 0:
		return notSafe(strings.Join(o.Result.LostRows, " "))
	case errors.Is(o.Err, engine.ErrUndecided):
		return notSafe("a change was sent, and it is not yet known whether it took effect.")
	case down == "" && o.Err == nil && risk != "":
		return notSafe(o.achieved() + ", but " + risk + ".")
	case down == "" && !o.Result.Changed && risk != "":
		return notSafe("nothing was changed, but " + risk + ".")
	case down == "" && risk != "":
		return notSafe(risk + ".")
	case down == "" && postgres != "" && (o.Err == nil || o.onlyPostgresRemains()):
		return notSafe("etcd is running, but " + postgres + ".")
	case down == "" && errors.As(o.Err, new(engine.PostgresChangedError)):
		return notSafe("etcd is running, but PostgreSQL has to be checked:" + plan.CommandLine(v, advice.StatusAsRoot()))
	case o.Err == nil && o.leavesPostgresDown():
		return notSafe(o.achieved() + ", but clients of PostgreSQL may be affected; see the warning above.")
	case o.Err == nil && (down == "" && n.Dead == 0 || o.expectsNoCluster()):
		return safe(o.achieved() + ".")
	case o.Err == nil && down == "" && n.Spare() < 1:
		return notSafe(fmt.Sprintf("%s, but only %d of %d voters answer, and none may fail.", o.achieved(), n.Alive(), n.Voters))
	case o.Err == nil && down == "":
		return safe(fmt.Sprintf("%s. Only %d of %d voters answer, and %d may fail.", o.achieved(), n.Alive(), n.Voters, n.Spare()))
	case o.Err == nil && (!o.observed() || health.AdminHostLockedOut(v)):
		return safety{text: advice.Say(o.achieved()).AsSentence().String() + " It is not known whether the cluster serves requests."}
	case o.Err == nil:
		return notSafe(o.achieved() + ", but " + down + ".")
	case down == "" && postgres != "" && !o.Result.Changed:
		return notSafe(postgres + ".")
	case !o.Result.Changed && down == "" && o.Result.Plan.LeftStopped != "" && n.Dead > 0:
		return notSafe("nothing was changed, but the unfinished run has stopped etcd on " + o.Result.Plan.LeftStopped + ".")
	case !o.Result.Changed && down == "":
		return safe("nothing was changed.")
	case !o.Result.Changed && o.hasSeenNoCluster():
		return safety{text: "The run has ended, and nothing was changed."}
	case !o.Result.Changed:
		return notSafe("nothing was changed, but " + down + ".")
	case !o.observed():
		return notSafe("changes were made, and the cluster has not been checked since.")
	case o.onlyPostgresRemains() && len(open) > 0:
		return notSafe(fmt.Sprintf("etcd is running, but %d steps for PostgreSQL remain.", len(open)))
	case o.Result.Plan.NoCluster && len(open) > 0 && n.HasQuorum():
		return notSafe(fmt.Sprintf("%d steps remain. Do not rely on the cluster on these hosts until they are done.", len(open)))
	case o.Result.Plan.NoCluster && len(open) > 0:
		return notSafe(fmt.Sprintf("%d steps remain. etcd is unavailable on these hosts until they are done.", len(open)))
	case o.locksOut() && v.Exists() && n.HasQuorum():
		return notSafe("authentication may be enabled, and some clients may be locked out. To roll back:" +
			plan.CommandLine(v, advice.DisableAuth()))
	case down != "":
		return notSafe(down + ".")
	case postgres != "":
		return notSafe(postgres + ".")
	case n.Spare() < 1:
		return notSafe(fmt.Sprintf("%d of %d voters answer, and none may fail.", n.Alive(), n.Voters))
	case len(v.Learners()) > 0:
		return safe(fmt.Sprintf("%d of %d voters answer; a learner is pending, and until it is promoted or removed no other member can be added.", n.Alive(), n.Voters))
	}
	return safe(fmt.Sprintf("%d of %d voters answer, and %d may fail.", n.Alive(), n.Voters, n.Spare()))
}

// leavesPostgresDown reports whether an instance or a VIP has gone down during the run.
func (o Ending) leavesPostgresDown() bool {
	return slices.ContainsFunc(o.Result.PostgresChanges, func(c health.PostgresChange) bool {
		return c.Kind == health.Stopped || c.Kind == health.Silent || c.Kind == health.VIPLost
	})
}

// postgresProblem says why a PostgreSQL cluster that the run acts on is not safe. It is empty if all are.
func (o Ending) postgresProblem() string {
	var texts []string
	for _, p := range o.postgresProblems() {
		texts = append(texts, p.WithRemedy(o.Result.View))
	}
	return strings.Join(texts, "; ")
}

func (o Ending) postgresProblems() []step.PostgresProblem {
	return step.PostgresProblemsOf(plan.TraitsOf(o.Procedure), o.Result.Plan, o.Result.View)
}

// onlyPostgresRemains reports whether the run has failed after its work on etcd was done.
func (o Ending) onlyPostgresRemains() bool { return errors.As(o.Err, new(engine.PostgresError)) }

// needsOnlyRemedies reports whether the run has failed only for problems of PostgreSQL that other commands repair.
func (o Ending) needsOnlyRemedies() bool {
	problems := o.postgresProblems()
	lacksRemedy := func(p step.PostgresProblem) bool { return len(p.Remedy) == 0 }
	return o.onlyPostgresRemains() && len(problems) > 0 && !slices.ContainsFunc(problems, lacksRemedy)
}

// locksOut reports whether this run may have enabled authentication.
func (o Ending) locksOut() bool {
	a := view.ReportedAuth(o.Result.View)
	mayBeOn := a == nil || a.On
	return plan.TraitsOf(o.Procedure).EnablesAuth && mayBeOn && o.Result.HasEnabledAuth()
}

// observed reports whether the run got as far as observing the cluster.
func (o Ending) observed() bool { return o.Result.View.Wanted.Name != "" }

// hasSeenNoCluster reports whether the run has no reason to think that a cluster is down.
func (o Ending) hasSeenNoCluster() bool {
	v := o.Result.View
	if !o.observed() || health.AdminHostLockedOut(v) || health.HasMoved(v) {
		return true
	}
	return !v.Exists() && v.Admin.ClusterID == 0
}

// expectsNoCluster reports whether the procedure leaves no running cluster on purpose, or had none.
func (o Ending) expectsNoCluster() bool {
	traits := plan.TraitsOf(o.Procedure)
	return traits.RemovesCluster || traits.StopsCluster || o.observed() && health.NeverCreated(o.Result.View)
}

// whyNotServing says why clients cannot read and write. It is empty if they can.
func whyNotServing(v view.View) string {
	_, led := v.Leader()
	switch n := v.Votes(); {
	case health.HasMoved(v):
		return "the cluster has left the hosts of this inventory"
	case health.AdminHostLockedOut(v):
		return "the members reject the admin host, so it is not known whether they serve requests"
	case !v.Exists():
		return "no member answers: nothing can be read or written"
	case !n.HasQuorum():
		return fmt.Sprintf("%d of %d voters answer, which is not a quorum: nothing can be written", n.Alive(), n.Voters)
	case !v.Linear && !led:
		return "the voters have no leader: nothing can be written"
	case len(view.ActiveAlarms(v)) > 0:
		return "alarm " + view.ActiveAlarms(v)[0].Kind + " is raised: nothing can be written"
	}
	return ""
}
