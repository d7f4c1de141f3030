package output

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A stagePosition says where a step is in its plan.
type stagePosition struct {
	number, of int
	isSkipped  bool
	cluster    string // the PostgreSQL cluster that it belongs to
}

// Planned lets the Terminal number the stages. It implements PlanJournal.
func (t *Terminal) Planned(p plan.Plan) {
	t.positions, t.stage = nil, ""
	t.counters = map[int]*clusterCounter{}
	for i, stage := range p.Stages {
		for _, s := range stage.Steps {
			cluster := s.PostgresCluster
			t.positions = append(t.positions, stagePosition{number: i + 1, of: len(p.Stages), cluster: cluster})
		}
		t.counters[i+1] = newClusterCounter(stage)
	}
}

// appendByStage prints the record of a step or a wait, if it begins a stage, is overdue, or has a result.
func (t *Terminal) appendByStage(r journal.Record) {
	t.beginStage(r)
	waited := t.starts.follow(r)
	const under = "  "
	if r.Step > 0 && r.Step <= len(t.positions) {
		at := t.positions[r.Step-1]
		t.counter = t.counters[at.number]
		if text := t.counter.follow(r, at.cluster); text != "" {
			t.line(t.clock(r)+under, text)
		}
	}
	if t.counter.leavesOut(r, waited) {
		return
	}
	switch r.State {
	case journal.Waiting:
		if text, isDue := t.waitText(r, waited); isDue {
			t.line(t.clock(r)+under, "waiting: "+text)
			t.counter.noteWait(r)
		}
	case journal.Answered:
		t.answers[r.Step] = ""
		if !slices.Contains(routineAnswers, r.ActKind) {
			t.answers[r.Step] = r.Brief()
		}
	case journal.Done:
		answer := t.answers[r.Step]
		delete(t.answers, r.Step)
		if answer == "" || t.wasWarned(answer) {
			return
		}
		if text := t.said.Fresh(r.Subject() + ": " + answer); text != "" {
			t.line(t.clock(r)+under, text)
		}
	}
}

// routineAnswers are the actions whose answers only name a member.
var routineAnswers = []plan.ActKind{
	plan.ActAddLearner, plan.ActPromote, plan.ActRemoveMember, plan.ActTransferLeader,
}

// beginStage prints the title of a stage at its first step that does something, or else once all are skipped.
// The steps of a parallel stage end in any order.
func (t *Terminal) beginStage(r journal.Record) {
	title := r.Stage
	isSkipped := r.State == journal.Skipped
	isDue := !isSkipped
	if r.Step > 0 && r.Step <= len(t.positions) {
		at := &t.positions[r.Step-1]
		at.isSkipped = isSkipped
		mayAct := func(other stagePosition) bool { return other.number == at.number && !other.isSkipped }
		isDue = isDue || !slices.ContainsFunc(t.positions, mayAct)
		title = fmt.Sprintf("%d/%d %s", at.number, at.of, r.Stage)
	}
	if r.Stage == "" || title == t.stage || !isDue {
		return
	}
	t.stage, t.lastWait = title, ""
	if isSkipped {
		title += " (" + cmp.Or(r.Detail, plan.NothingToChange) + ")"
	}
	t.line(t.clock(r), title)
}

// waitText returns the line of a wait. A reason that was given before comes with what is new: how
// long the wait has lasted, or the step that waits now.
func (t *Terminal) waitText(r journal.Record, waited time.Duration) (text string, isDue bool) {
	if waited < usualTime(r) {
		return "", false
	}
	r.Detail = r.Brief()
	_, isRepeated := t.waits[waitKey(r)]
	continuesLast := r.Detail == t.lastWait && !isRepeated // the next step waits for the same
	if !t.isWaitDue(r) || continuesLast {
		return "", false
	}
	t.lastWait = r.Detail
	if text = t.said.Fresh(r.Detail); text != "" {
		return text, true
	}
	if isRepeated {
		text = fmt.Sprintf("%s (for %v)", r.Detail, waited.Round(time.Second))
		return text, t.said.Fresh(text) != "" // another step may have waited as long for the same
	}
	return fmt.Sprintf("%s (%s)", r.Detail, r.Subject()), true
}
