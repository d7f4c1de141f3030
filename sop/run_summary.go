package sop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrInterrupted says that someone, or the loss of the terminal, stopped a run
// before its next change.
var ErrInterrupted = errors.New("interrupted")

// An Ending is how a run ended, for the one who has to decide what is next.
type Ending struct {
	Procedure Procedure
	Err       error // nil when the goal is reached
	// Result is the run's; its View is the last look.
	Result Result
	// Command is the whole command as it was typed, without consent and without
	// the hash of a reviewed plan; Prefix is what stands before the name of a
	// target: "INVENTORY=x.yml go tool mage ".
	Command, Prefix string
	// Now is when it ended.
	Now time.Time
}

// Text tells an end: what happened, whether one may walk away, what is pending,
// one command to go on, one to give up, and both by hand.
func (o Ending) Text() string {
	var b strings.Builder
	o.Result.Plan = o.plan()
	if o.Err != nil {
		b.WriteString(o.reason())
	}
	if errors.Is(o.Err, ErrPlanChanged) { // -plan sees less than root, and may never show this one
		b.WriteString("This is the plan now:\n" + o.Result.Plan.Text(o.Result.View))
	}
	changed := o.Result.Changed
	open := o.open()
	b.WriteString(wrap("", "  ", o.walkAway(open)))
	if o.Err == nil {
		return b.String()
	}
	if changed && len(open) > 0 {
		s := open[0]
		what := s.Title
		if s.Host != "" {
			what += " on " + s.Host
		}
		if more := len(open) - 1; more > 0 {
			what += fmt.Sprintf(", and %d more", more)
		}
		b.WriteString(wrap("", "  ", "Pending: "+what))
	}
	if goOn := o.goOn(); goOn != "" {
		fmt.Fprintf(&b, "Go on:   %s\n", goOn)
		if changed {
			b.WriteString(byHand(open, o.Result.View))
		}
	}
	if giveUp := o.Result.Plan.GiveUp; giveUp != "" && (changed || o.pending()) {
		fmt.Fprintf(&b, "Give up: %s%s\n", o.Prefix, giveUp)
		if p, ok := parseGiveUp(giveUp, o.Now); ok && o.Result.View.Wanted.Name != "" {
			if plan, err := p.Plan(o.Result.View); err == nil {
				b.WriteString(byHand(openSteps(plan, o.Result.View), o.Result.View))
			}
		}
	}
	return b.String()
}

// pending reports whether a member is that the procedure is about: what an earlier run
// began can be given up, whether this one changed anything or not.
func (o Ending) pending() bool {
	return slices.ContainsFunc(o.Result.Plan.Subjects, func(h string) bool {
		m, listed := o.Result.View.At(h)
		return listed && m.pends()
	})
}

// plan is what the same command would do now, where it has changed something. What it
// did may not hold any more, and is not to be done again: a rebuild stops the members
// of the old cluster, not those of the new one. And what gives it up depends on how far
// it came.
func (o Ending) plan() Plan {
	if o.Err == nil || !o.Result.Changed || o.Result.View.Wanted.Name == "" {
		return o.Result.Plan
	}
	now, err := o.Procedure.Plan(o.Result.View)
	if err != nil {
		return o.Result.Plan
	}
	return now
}

// reason tells why a run stopped.
func (o Ending) reason() string {
	var r *Refusal
	if !errors.As(o.Err, &r) {
		if o.interrupted() {
			return "interrupted: it stopped before the next change\n"
		}
		// Mage puts a word of its own before it.
		const word = "Error: "
		return strings.TrimPrefix(wrap(word, "  ", o.Err.Error()), word)
	}
	return r.Text()
}

func (o Ending) interrupted() bool {
	return errors.Is(o.Err, context.Canceled) || errors.Is(o.Err, ErrInterrupted)
}

// Text tells a refusal: the safeguard, what was measured and what is needed,
// on which host, the command that shows it, and what waiving it would risk.
func (r *Refusal) Text() string {
	var b strings.Builder
	head := "refused by safeguard " + r.Safeguard
	if r.Host != "" {
		head += " on " + r.Host
	}
	if r.Changed {
		head += ", after something had been changed"
	}
	b.WriteString(head + "\n")
	row := func(name, s string) {
		if s != "" {
			b.WriteString(wrap(fmt.Sprintf("  %-8s ", name), strings.Repeat(" ", 11), s))
		}
	}
	row("found", r.Found)
	row("needed", r.Needed)
	if r.Show != "" {
		fmt.Fprintf(&b, "  %-8s %s\n", "see", r.Show)
	}
	row("instead", r.Hint)
	if r.Risk != "" {
		row("waiving", fmt.Sprintf("-waive=%s passes over it; the risk: %s", r.Safeguard, r.Risk))
	}
	return b.String()
}

// open are the steps of the plan that do not hold in the last look.
func (o Ending) open() []Step {
	if o.Result.View.Wanted.Name == "" {
		return nil // there was no look
	}
	return openSteps(o.Result.Plan, o.Result.View)
}

func openSteps(p Plan, v View) []Step {
	return slices.DeleteFunc(p.Steps(), func(s Step) bool { return s.Until(v) == nil })
}

// walkAway says whether one may.
func (o Ending) walkAway(open []Step) string {
	v, n := o.Result.View, o.Result.View.Votes()
	const yes, no = "Safe to walk away: ", "NOT safe to walk away: "
	switch {
	case o.Err == nil && v.Exists() && !n.HasQuorum():
		return no + "the goal is reached, but the cluster has no quorum."
	case o.Err == nil:
		return yes + "the goal is reached."
	case errors.Is(o.Err, ErrUndecided):
		return no + "a change was sent, and nobody can say yet whether it was made."
	case !o.Result.Changed:
		return yes + "nothing was changed."
	case v.Wanted.Name == "":
		return no + "something was changed, and there was no look since."
	case o.Result.Plan.NoCluster && len(open) > 0 && n.HasQuorum():
		return no + fmt.Sprintf("%d steps are open, and until they are done the cluster that answers here is not to be relied on.", len(open))
	case o.Result.Plan.NoCluster && len(open) > 0:
		return no + fmt.Sprintf("%d steps are open, and until they are done no cluster serves here.", len(open))
	case !v.Exists():
		return no + "no member answers: nothing can be read or written."
	case !n.HasQuorum():
		return no + fmt.Sprintf("%d of %d voters answer, which is no quorum: nothing can be written.", n.Alive(), n.Voters)
	case o.locksOut():
		return no + "everybody has to log in now, and not every client is known to get in; the way back: etcdctl --user=root auth disable"
	case n.Spare() < 1:
		return no + fmt.Sprintf("%d of %d voters answer, and none may fail.", n.Alive(), n.Voters)
	case len(v.Learners()) > 0:
		return yes + fmt.Sprintf("%d of %d voters answer; a learner is pending, and until it is promoted or removed no other member can be added.", n.Alive(), n.Voters)
	}
	return yes + fmt.Sprintf("%d of %d voters answer, and %d may fail.", n.Alive(), n.Voters, n.Spare())
}

// locksOut reports whether the cluster may have been told to ask everybody for a user.
func (o Ending) locksOut() bool {
	_, enables := ProcedureAs[EnableAuth](o.Procedure)
	a := o.Result.View.auth()
	return enables && (a == nil || a.On)
}

// goOn is the one command that goes on from here.
func (o Ending) goOn() string {
	var r *Refusal
	switch {
	case errors.Is(o.Err, ErrPlanChanged):
		return fmt.Sprintf("%s -expect=%s   # once it is reviewed", o.Command, o.Result.Plan.Digest(o.Result.View))
	case !errors.As(o.Err, &r):
		return o.Command
	case r.Safeguard == consentName && r.Hint == "" && o.Result.Plan.Consent != nil:
		return o.Result.Plan.Consent.ByHand(o.Command)
	}
	return o.Command + "   # once that is mended"
}

// byHand gives what one would type instead, as far as it fits here: all of it,
// or what touches the membership, which is what one must not get wrong.
func byHand(open []Step, v View) string {
	const most = 4
	var all, members []string
	for _, s := range open {
		if s.Act == nil {
			continue
		}
		lines := s.Act.ByHand(v)
		all = append(all, lines...)
		if traitsOf(s.Act).membership {
			members = append(members, lines...)
		}
	}
	shown := all
	if len(all) > most {
		shown = members
		if len(members) == 0 {
			shown = all
		}
		shown = shown[:min(most, len(shown))]
	}
	var b strings.Builder
	for _, c := range shown {
		fmt.Fprintf(&b, "         $ %s\n", c)
	}
	if more := len(all) - len(shown); more > 0 {
		fmt.Fprintf(&b, "         and %d more, which -plan shows in their order\n", more)
	}
	return b.String()
}

// parseGiveUp makes a procedure of the command that a Plan gives for giving
// up.
func parseGiveUp(command string, now time.Time) (Procedure, bool) {
	words := strings.Fields(command)
	switch {
	case len(words) == 2 && words[0] == "removeMember":
		return RemoveMember{Host: words[1], Stamp: Stamp(now)}, true
	case len(words) == 2 && words[0] == "addMember":
		return AddMember{Host: words[1]}, true
	case len(words) > 1 && words[0] == "upgrade":
		return Upgrade{Version: words[1], Down: len(words) > 2}, true
	case len(words) == 2 && words[0] == "rotateCerts":
		return RotateAuthority{Stride: Abandon, Stamp: Stamp(now)}, true
	case len(words) == 1 && words[0] == "purgeCluster":
		return PurgeCluster{}, true
	}
	return nil, false
}
