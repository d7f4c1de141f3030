package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A restore and a rebuild bring PostgreSQL back in the same way: see package recovery.

// AddPostgresStage ends a plan with the steps for PostgreSQL, if there are any. A cluster whose steps
// fail does not hold up the others.
func AddPostgresStage(pl *plan.Plan, v view.View, resume []plan.Step, reconnect step.EndpointUpdate, more ...plan.Step) {
	steps := slices.Concat(resume, reconnect.Steps(), more)
	if len(steps) == 0 {
		return
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "reconnect PostgreSQL", Steps: plan.Independently(steps)})
	plan.Warn(pl, v, reconnect.Warnings()...)
}

// AnnouncePause says in a plan, and in its consent, which scopes the new cluster pauses, and which
// instance of each would lead. Only the user can notice an instance that no source names.
func AnnouncePause(pl *plan.Plan, v view.View, d MemberData) {
	var names []string
	for _, s := range recovery.Scopes(v, d.Snapshot) {
		names = append(names, s.Name())
	}
	if len(names) == 0 || !d.IsSeeded {
		return
	}
	if v.ClusterID() == view.ExpectedClusterID(v, d.Record.Token) {
		AnnounceChoices(pl, v, recovery.PausedScopes(v))
		return
	}
	Announce(pl, v, advice.Notef("Patroni of %s comes back paused, with its present configuration. It is resumed once "+
		"the instance that has the WAL of all others is the primary, "+
		"unless it was paused before", view.JoinClusters(names)))
	AnnounceChoices(pl, v, recovery.Preview(v, d.Snapshot, v.SeedOf(d.Record.Token)))
	if d.Snapshot.Auth && !d.RaisesRaftIndex {
		plan.WarnOfFollowUp(pl, v, advice.NewNote("restart each Patroni that does not reach the new cluster: "+
			"its token of the old one makes its requests hang"))
	}
}

// Announce adds a warning to a plan, and to what its consent shows.
func Announce(pl *plan.Plan, v view.View, note advice.Note) {
	plan.Warn(pl, v, note)
	if pl.Consent != nil {
		pl.Consent.Shown = slices.Concat(pl.Consent.Shown, plan.WriteNotes(v, note))
	}
}

// inform is announce for the lines about the choice in a scope, which are no warnings.
func inform(pl *plan.Plan, v view.View, p recovery.Paused, summary string, lines []string) {
	isRoutine := p.IsRoutine()
	for _, line := range lines {
		note := advice.NewNote(p.Name() + ": " + line).In(p.Name()).As(advice.Information)
		if isRoutine {
			note = note.Routine(summary)
		}
		Announce(pl, v, note)
	}
}

// AnnounceChoices says which instance becomes the primary of each scope.
func AnnounceChoices(pl *plan.Plan, v view.View, scopes []recovery.Paused) {
	for _, p := range scopes {
		AnnounceChoice(pl, v, p)
		if p.Primary.Host == "" || !p.IsChosen(p.Primary) {
			continue
		}
		config, _ := p.ResumedConfig()
		plan.WarnOfFollowUp(pl, v, step.KeptSlotWarnings(p.Name(), p.Primary, config)...)
	}
}

// AnnounceChoice says which instance becomes the primary of one scope, and why.
func AnnounceChoice(pl *plan.Plan, v view.View, p recovery.Paused) {
	name := p.Name()
	inform(pl, v, p, "the instance that has the WAL of all others is chosen", p.DescribeChoice())
	announceExclusions(pl, v, p)
	switch {
	case p.IsUnused() && slices.ContainsFunc(p.Instances, recovery.Instance.IsRetired):
		unused := advice.Notef("%s stays stopped and paused, because its Patronis are disabled", name)
		plan.WarnOfFollowUp(pl, v, unused.In(name).
			Advise("; to use it again, start them and run: %s", advice.Run(p.ResumedBy())))
	case !p.IsUnused() && p.ConfigDoubt != "":
		doubt := advice.Notef("%s: it stays paused until you have checked its configuration: %s", name, p.ConfigDoubt)
		Announce(pl, v, doubt.In(name))
	}
}

func announceExclusions(pl *plan.Plan, v view.View, p recovery.Paused) {
	for _, i := range p.ToExclude(v) {
		Announce(pl, v, advice.NoteOn(i.Host, "%s: %s is given up. Its Patroni will stay stopped until that instance has "+
			"a new copy of the data", p.Name(), i).In(p.Name()))
	}
}

// WarnOfStoppedPatronis names the Patronis that somebody may have stopped for the recovery.
func WarnOfStoppedPatronis(pl *plan.Plan, v view.View, returns ...recovery.Return) {
	paused := recovery.PausedScopes(v)
	for _, r := range returns {
		if r.Resumes() || r.StartsPatroni(v) {
			paused = append(paused, r.Paused)
		}
	}
	isChosen := map[string]bool{}
	for _, p := range paused {
		isChosen[p.Primary.Host] = isChosen[p.Primary.Host] || (p.IsChosen(p.Primary) && !p.StaysStopped())
	}
	for _, name := range plan.PostgresHosts(v) {
		h := v.HostOrZero(name)
		c := h.PatroniClient()
		unit := h.Facts.Units[c.Unit]
		isStopped := unit.Load == "loaded" && unit.Enabled != "disabled" && !h.RunsClient(c)
		fence := view.FenceOf(h, c.Unit)
		isTakenCareOf := len(fence.Units) > 0 || fence.Excluded || isChosen[name]
		if isStopped && !isTakenCareOf && plan.UsesCluster(v, plan.EndpointChange{}.RefreshFor(name, c)) {
			start := recovery.StartPatroni(v, recovery.ReadInstance(v, h, c.Patroni(h.Facts)), host.Start)
			stopped := advice.NoteOn(name, "Patroni is stopped on %s, and is started only if its instance is chosen", name)
			plan.WarnOfFollowUp(pl, v, stopped.Advise("; to start it afterwards: %s", start))
		}
	}
}
