package recovery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Describe returns the role, the timeline and the position of the instance, in one line.
func (i Instance) Describe() string {
	switch {
	case i.Unread != nil:
		return fmt.Sprintf("%s: unknown, because %v", i, i.Unread)
	case i.otherPrefix != "":
		return fmt.Sprintf("%s: no instance was found; the Patroni there uses %s, so check its scope and namespace",
			i, i.otherPrefix)
	case i.isAbsent:
		return fmt.Sprintf("%s: no instance was found", i)
	case i.State().ReplacesData():
		return fmt.Sprintf("%s: %s", i, i.State().Activity)
	case i.HasInvalidData():
		return fmt.Sprintf("%s: no valid data", i)
	case !i.hasData():
		return fmt.Sprintf("%s: no data", i)
	}
	role := "replica"
	if i.IsPrimary() {
		role = "primary"
	}
	switch state := i.State(); {
	case state.Serves():
		role = "running " + role
	case state.IsDown():
		role = "stopped " + role
	case state.EndsByItself():
		role += " that is " + string(state.Activity)
	default:
		role += " that may be running"
	}
	line := fmt.Sprintf("%s: %s, %s", i, role, describeWAL(i.WAL))
	if i.EndUnknown != nil {
		line += " or later"
	}
	if i.IsUnsearched() {
		line += "; its WAL has yet to be searched for damage"
	}
	if i.isDisabled {
		line += "; its Patroni is disabled"
	}
	return line
}

func describeWAL(w pgdata.WAL) string {
	if len(w.Forks) == 0 {
		return fmt.Sprintf("timeline %d, at %s", w.Timeline, w.End)
	}
	return fmt.Sprintf("timeline %d since %s, at %s", w.Timeline, w.Start(), w.End)
}

// describeInstances returns one line for each instance, with how far it is behind the one that has the most WAL.
func (s Scope) describeInstances() (lines []string) {
	var furthest Instance
	if comparable := filter(s.Instances, Instance.isComparable); len(comparable) > 0 {
		furthest = slices.MaxFunc(comparable, CompareWAL)
	}
	for _, i := range s.Instances {
		line := i.Describe()
		if lag, isBehind := i.lagBehind(furthest); isBehind {
			line += fmt.Sprintf("; %s behind %s", lag, furthest.Name)
		}
		if i.hasReadableData() && s.hindranceOf(i) == tagsForbidPromotion {
			line += "; " + string(tagsForbidPromotion)
		}
		lines = append(lines, line)
	}
	return lines
}

// DescribeChoice returns one line for each instance, and one for the choice.
func (p Paused) DescribeChoice() []string {
	lines := slices.Concat(p.describeInstances(), p.describeLeaderKey())
	if request := p.DescribeRequest(); request != "" {
		lines = append(lines, request)
	}
	return append(lines, "choice: "+p.choiceText())
}

// describeLeaderKey does not say that the holder of that key has led: a replica takes it before its promotion.
func (p Paused) describeLeaderKey() []string {
	holder := p.pause.Leader
	if holder == nil {
		return nil
	}
	return []string{fmt.Sprintf("%s: the leader key named %s, %s", p.whenKeysWereRead(), holder.Name, describeWAL(holder.WAL))}
}

func (p Paused) whenKeysWereRead() string {
	if p.pause.Planned {
		return "before the pause"
	}
	return "when the snapshot was taken"
}

// IsRoutine reports whether DescribeChoice has nothing that a person has to check.
func (p Paused) IsRoutine() bool {
	isUnusual := func(i Instance) bool { return !i.isComparable() || i.isDisabled || i.IsUnsearched() }
	hasDoubt := len(p.Doubts) > 0 || p.ConfigDoubt != ""
	return p.Primary.Host != "" && !hasDoubt && !p.IsUnused() && !slices.ContainsFunc(p.Instances, isUnusual)
}

// NeedsRoot reports whether only root can read one of the instances.
func (s Scope) NeedsRoot() bool {
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return plan.IsHiddenError(i.Unread) })
}

func (p Paused) choiceText() string {
	switch open := unwaived(p.Doubts); {
	case p.StaysStopped():
		return "none, because " + p.Name() + " was stopped before stopCluster"
	case p.IsUnused():
		return "none, because no Patroni of " + p.Name() + " is in use"
	case p.NeedsRoot():
		return "not known, because only root can read the instances; add -sudo"
	case p.Primary.Host == "":
		return "none, because no instance can lead"
	case len(open) > 0:
		return "none yet, because " + p.describeDoubt(open[0])
	case p.IsStandbyCluster():
		return "Patroni elects the leader of a standby cluster"
	case len(p.Doubts) == 0:
		return p.Primary.String()
	}
	var givenUp []string
	for _, d := range p.doubtsToReport() {
		givenUp = append(givenUp, d.String())
	}
	return fmt.Sprintf("%s; given up: %s", p.Primary, strings.Join(givenUp, ", "))
}

// Describe is DescribeChoice for a recovery that has stopped. If there are Choices, it only lists the instances.
// If it only waits for the chosen instance to run, the last line says how to go on without that instance.
func (p Paused) Describe() []string {
	if len(p.Choices()) > 0 {
		return p.describeInstances()
	}
	lines := p.DescribeChoice()
	if p.waitsOnlyForPrimary() && p.hasAlternative() {
		lines = append(lines, fmt.Sprintf("if %s cannot be started, copy its data directory, and give it up with %s",
			p.Primary, waiverFor(p.Primary.Host)))
	}
	return lines
}

func (p Paused) waitsOnlyForPrimary() bool {
	return p.IsChosen(p.Primary) && p.isConfigSettled() && !p.Primary.Runs()
}

func (p Paused) isConfigSettled() bool {
	forScope := safeguard.OnHost(safeguard.PostgresConfig, p.Name())
	isWaived := slices.Contains(p.waived, forScope) || slices.Contains(p.waived, safeguard.PostgresConfig)
	return p.ConfigDoubt == "" || isWaived
}

// DescribeWithoutPause is DescribeChoice for the precaution Fence.
func (r Return) DescribeWithoutPause(v view.View) []string {
	choice := "left to Patroni, because no instance lacks rows"
	switch leader, isUndisputed := r.Undisputed(v); {
	case !isUndisputed:
		choice = r.choiceText()
	case r.HasFences():
		choice = leader.String() + ". If it does not take the lead by itself, Patroni is paused"
	}
	return append(r.describeInstances(), "choice: "+choice)
}
