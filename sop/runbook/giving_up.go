package runbook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An unfinished run is given up by starting over, abandoning or forgetting it. Each of its steps of Finally is
// then taken, or named in the last lines.

// givesUp reports whether the user has asked not to continue the earlier run.
func (e *execution) givesUp() bool { return e.call.Resume == target.ResumeStartOver || e.onlyEnds() }

// onlyEnds reports whether the user has asked to give up the earlier run, and to begin no other.
func (e *execution) onlyEnds() bool {
	return e.call.Resume == target.ResumeAbandon || e.call.Resume == target.ResumeForget
}

// Outcome implements plan.HasOutcome.
func (e *execution) Outcome() string {
	switch {
	case !e.onlyEnds():
		return ""
	case e.found == nil && e.marker == nil:
		return "there was no unfinished run"
	}
	return "the unfinished run is given up"
}

// earlier returns what is known of the unfinished run. Without a readable record, that is what its marker says.
func (e *execution) earlier() statedir.Runbook {
	switch {
	case e.found != nil && e.found.Call != "":
		return *e.found
	case e.marker != nil:
		m := e.marker
		return statedir.Runbook{Call: m.Call, Command: e.first.Caller.Prefix + cmp.Or(m.Words, m.Call), Cluster: m.Cluster, Began: m.Began}
	}
	return statedir.Runbook{Call: e.call.Title, Command: e.commandLine(), Cluster: clusterOf(e.first), Began: e.call.Began}
}

// owesFinally reports whether the unfinished run may have steps of Finally that it has not taken.
func (e *execution) owesFinally(list *Runbook) bool {
	earlier := e.earlier()
	if (e.found == nil && e.marker == nil) || earlier.IsCleanedUp {
		return false
	}
	return e.book.hasFinally || len(list.finalSteps) > 0 || len(earlier.Finally) > 0
}

// lacksFinally says why a list does not have the steps of Finally of the unfinished run, or returns "".
func (e *execution) lacksFinally(list *Runbook) string {
	earlier := e.earlier()
	if earlier.Call != e.call.Title {
		return "the unfinished run has not taken its steps of Finally, which need its own arguments: " + earlier.Call
	}
	for _, owed := range earlier.Finally {
		isSame := func(s *Step) bool {
			now := s.recorded()
			return now.ID == owed.ID && now.Host == owed.Host && now.Digest == owed.Digest
		}
		if !slices.ContainsFunc(list.finalSteps, isSame) {
			return fmt.Sprintf("the unfinished run has not taken its step of Finally %q, which is no longer in the list", owed.Title)
		}
	}
	return ""
}

// listOfEnding returns the list of a run that only ends the earlier one. mistake is that of the whole list.
func (e *execution) listOfEnding(list *Runbook, mistake error, v view.View) (*Runbook, error) {
	ending := &Runbook{book: e.book}
	switch {
	case !e.owesFinally(list):
		return ending, nil
	case e.call.Resume == target.ResumeForget:
		e.leaveAllOfFinally(list)
		return ending, nil
	case e.earlier().Call != e.call.Title:
		return nil, e.refuse(e.lacksFinally(list), e.wayToAbandon())
	}
	why := e.lacksFinally(list)
	if mistake != nil {
		why = "the steps of Finally cannot be listed: " + mistake.Error()
	}
	if why != "" {
		return nil, e.refuse(why, advice.Say("correct that, and run the same command again; or, ").Join(e.wayToForget()))
	}
	recorded := e.earlier().Steps
	hasSameSteps := firstDifference(recorded, list.steps) == ""
	for i, s := range list.steps { // Finally may use an output
		s.progress.State = statedir.StepBegun // for all that is known
		if hasSameSteps {
			s.progress = recorded[i].StepProgress
		}
	}
	if e.earlier().Steps == nil && (len(list.answers.given) > 0 || e.marker == nil) {
		e.leave("there is no readable record of that run, so its steps of Finally are those of this command line, " +
			"and of the site as it is now; check that they are the right ones")
	}
	for _, s := range list.finalSteps {
		switch {
		case s.kind != localFunctionStep && !e.isSameCluster(v):
			e.leaveFinalStep(s.describe(), "this is another cluster")
		case s.host != "" && !isInInventory(v, s.host):
			e.leaveFinalStep(s.describe(), "the inventory no longer has that host")
		default:
			ending.finalSteps = append(ending.finalSteps, s)
		}
	}
	return ending, nil
}

func (e *execution) leaveAllOfFinally(list *Runbook) {
	var titles []string
	for _, s := range e.earlier().Finally {
		titles = append(titles, s.Title)
	}
	if len(titles) == 0 {
		for _, s := range list.finalSteps {
			titles = append(titles, s.describe())
		}
	}
	e.leave("take the steps of Finally by hand, if that is still needed: " + cmp.Or(strings.Join(titles, "; "), "see the runbook's code"))
}

func (e *execution) leaveFinalStep(title, why string) {
	e.leave(fmt.Sprintf("the step of Finally %q is not taken, because %s; take it by hand, if that is still needed", title, why))
}

// leave notes work that is left to the user, for the plan and the last lines.
func (e *execution) leave(work string) { e.leftToUser = append(e.leftToUser, advice.NewNote(work)) }

// checkStartOver returns the refusal of a new list that cannot replace the unfinished run. mistake is the list's.
func (e *execution) checkStartOver(list *Runbook, mistake error, v view.View) error {
	if errors.Is(mistake, plan.ErrUsage) && e.found != nil && e.found.Call == e.call.Title {
		if _, err := e.listWith(*e.found, v); err == nil { // so the code is right
			return e.refuse(siteHasChanged+"it cannot begin again, because "+problemOf(mistake), e.wayToAbandon())
		}
	}
	if mistake != nil {
		return mistake
	}
	if why := e.whyFinallyComesFirst(list); why != "" {
		return e.refuse(why, e.wayToAbandon().Add("; then begin again without -resume"))
	}
	return nil
}

// whyFinallyComesFirst says why the Finally of a new list cannot stand in for that of the unfinished run.
func (e *execution) whyFinallyComesFirst(list *Runbook) string {
	hasOutput := func(s statedir.RunbookStep) bool { return s.Output != "" }
	switch {
	case !e.owesFinally(list):
		return ""
	case slices.ContainsFunc(e.earlier().Steps, hasOutput):
		return "the unfinished run has not taken its steps of Finally, which may need the outputs in its record"
	}
	return e.lacksFinally(list)
}

// waysToGiveUp offers to start over only if that would begin.
func (e *execution) waysToGiveUp() advice.Text {
	list, err := e.listWith(statedir.Runbook{Began: e.call.Began}, e.first)
	if err != nil || len(missingHosts(list, e.first)) > 0 || e.whyFinallyComesFirst(list) != "" {
		return e.wayToAbandon()
	}
	startOver := advice.Shell(e.commandLine() + " -resume=" + target.ResumeStartOver)
	return advice.Say("to begin at the first step, run %s; ", startOver).Join(e.wayToAbandon())
}

func (e *execution) wayToAbandon() advice.Text {
	return advice.Say("to give that run up, run %s", advice.Shell(e.earlier().Command+" -resume="+target.ResumeAbandon))
}

func (e *execution) wayToForget() advice.Text {
	return advice.Say("to delete the record and take no step, run %s", advice.Shell(e.forgetCommand()))
}

func (e *execution) forgetCommand() string {
	return e.commandLine() + " -resume=" + target.ResumeForget
}

// withWayToForget keeps a step that fails for good from making a record permanent.
func (e *execution) withWayToForget(err error) error {
	isInterrupted := errors.Is(err, plan.ErrInterrupted) || errors.Is(err, context.Canceled)
	if err == nil || isInterrupted || e.call.Resume != target.ResumeAbandon {
		return err
	}
	return fmt.Errorf("%s\nThe record stays. To delete it and take no step, run: %s", err, e.forgetCommand())
}
