package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A doubt is for a person to decide. This file lists the ways to a primary, with what each one loses.

// Choices returns those ways, the smallest loss first, or none if no doubt is open. Each names all the waivers
// that it needs, whichever were given. Its last command is a call of ResumedBy.
func (p Paused) Choices() advice.Choices {
	if len(unwaived(p.Doubts)) == 0 || p.NeedsRoot() || p.IsUnused() {
		return nil
	}
	return p.allChoices()
}

// choicesHint has the choices in one text, for a refusal.
func (p Paused) choicesHint() advice.Text {
	var texts []advice.Text
	for _, c := range p.allChoices() {
		text := advice.Say("to keep " + c.Keeps)
		if c.Loses != "" {
			text = text.Add(", and lose " + c.Loses)
		}
		if c.OnlyIf != "" {
			text = text.Add(", only if " + c.OnlyIf)
		}
		last := len(c.Commands) - 1
		for _, command := range c.Commands[:last] {
			text = text.Add(": %s", command)
		}
		text = text.Add("; then " + runAgain)
		if waivers := c.Commands[last].WaiversOf; len(waivers) > 0 {
			text = text.Add(" with -waive=" + strings.Join(waivers, ","))
		}
		texts = append(texts, text)
	}
	return advice.JoinTexts(texts, ". Or ")
}

func (p Paused) allChoices() (all advice.Choices) {
	excused := advice.WaiversPerHost(safeguard.PostgresLeader, p.excusedHosts(p.pause))
	instances := p.withStandings(p.pause, excused)
	compared := slices.Concat(instances, p.snapshotInstance(p.pause, excused))
	kept := p.worthKeeping(instances, compared)
	if len(kept) == 0 {
		return nil
	}
	if conditions := conditionsToCompare(kept[0], givenUpFor(kept[0], compared)); len(conditions) > 0 {
		all = append(all, advice.Choice{
			Keeps:    "all rows",
			OnlyIf:   strings.Join(conditions, ", and "),
			Commands: []advice.Command{advice.Run(p.ResumedBy())},
		})
	}
	for _, i := range kept {
		all = append(all, p.choiceOf(i, givenUpFor(i, compared)))
	}
	return all
}

// worthKeeping returns the instances that could lead once their hindrance is removed. It leaves out one whose WAL
// another has, unless only that other one has a hindrance.
func (p Paused) worthKeeping(instances, compared []Instance) (kept []Instance) {
	withData := filter(instances, Instance.hasData)
	slices.SortStableFunc(withData, func(a, b Instance) int {
		return cmp.Or(
			cmp.Compare(len(doubtsAbout(a, compared)), len(doubtsAbout(b, compared))),
			view.CompareBools(p.canLead(b), p.canLead(a)),
			comparePreference(b, a),
		)
	})
	for _, i := range withData {
		isAsGood := func(other Instance) bool {
			isAsEasy := p.canLead(other) || !p.canLead(i)
			return isAsEasy && whyNotContained(other, i) == isContained
		}
		if !slices.ContainsFunc(kept, isAsGood) {
			kept = append(kept, i)
		}
	}
	return kept
}

func givenUpFor(leader Instance, compared []Instance) []Doubt {
	return withoutImpliedSnapshot(doubtsAbout(leader, compared))
}

// conditionsToCompare says what has to be brought back or repaired so that nothing is lost. It returns nothing if
// one of the doubts is a real difference.
func conditionsToCompare(leader Instance, doubts []Doubt) (conditions []string) {
	for _, d := range doubts {
		switch {
		case d.standing.isSnapshot, d.reason == hasOtherSlots:
			conditions = append(conditions, "you have put the newer data of "+d.Name+" back")
		case d.otherPrefix != "":
			conditions = append(conditions, "you have corrected the wrong scope or namespace of Patroni on "+d.Host+
				", or brought its instance back")
		case d.isMissing():
			conditions = append(conditions, "you have brought "+d.Host+" or its disk back")
		case d.reason == cannotBeCompared:
			conditions = append(conditions, fmt.Sprintf("the WAL of %s and %s can be read again", leader.Name, d.Name))
		default:
			return nil
		}
	}
	return conditions
}

// choiceOf makes an instance the primary, and gives others up. It saves their data first, which also stops them.
func (p Paused) choiceOf(leader Instance, givenUp []Doubt) advice.Choice {
	var conditions, losses, waivers []string
	var commands []advice.Command
	if h := p.hindranceOf(leader); h != "" {
		conditions = append(conditions, h.removal(leader))
		commands = h.commands(leader)
	}
	for _, d := range givenUp {
		losses = append(losses, p.lossOf(d, leader))
		if !d.standing.isGivenUp {
			waivers = textfmt.AppendNew(waivers, safeguard.OnHost(safeguard.PostgresLeader, d.Host))
		}
		switch {
		case d.isMissing():
			conditions = append(conditions, "PostgreSQL on "+d.Host+" is down for good")
		case p.canCopy(d.Instance):
			commands = append(commands, SaveData(d.Instance))
		case d.runsAsPrimary():
			commands = append(commands, advice.RunOnHost(d.Host, d.stopCommand()))
		}
	}
	return advice.Choice{
		Keeps:    leader.String(),
		Loses:    strings.Join(losses, "; "),
		OnlyIf:   strings.Join(slices.DeleteFunc(conditions, func(c string) bool { return c == "" }), ", and "),
		Commands: append(commands, advice.Run(p.ResumedBy()).WithWaivers("keep-"+leader.Name, waivers...)),
	}
}

// lossOf says what is lost if the instance of a doubt is given up.
func (p Paused) lossOf(d Doubt, leader Instance) string {
	switch lag, isBehind := leader.lagBehind(d.Instance); {
	case d.standing.isSnapshot:
		return fmt.Sprintf("the WAL that %s had %s, as in a point-in-time recovery", d.Name, p.whenKeysWereRead())
	case d.reason == hasOtherSlots:
		return fmt.Sprintf("the replication slots of %s: %s", d.Name, strings.Join(slotsOnlyOn(d.Instance, leader), ", "))
	case isBehind && whyWALNotContained(d.Instance, leader) == isContained:
		return fmt.Sprintf("the last %s of the WAL of %s", lag, d.Name)
	case d.reason == cannotBeCompared:
		return "any rows that only " + cmp.Or(d.Name, d.Host) + " has"
	}
	return "the rows that only " + cmp.Or(d.Name, d.Host) + " has"
}

func walBetween(from, to pgdata.LSN) string { return textfmt.Bytes(int64(to - from)) }

// lagBehind returns the size of the WAL that another instance has beyond the end of this one's, on the same branch.
func (i Instance) lagBehind(other Instance) (size string, isBehind bool) {
	areKnown := i.isComparable() && other.isComparable()
	if !areKnown || !other.WAL.Contains(i.WAL) || other.WAL.End <= i.WAL.End {
		return "", false
	}
	if whyWALNotContained(other, i) == hasOtherRecords {
		return "", false
	}
	return walBetween(i.WAL.End, other.WAL.End), true
}

// remedy says how to go on if the only instances with data have a hindrance.
func (h hindrance) remedy(i Instance) (text advice.Text) {
	if removal := h.removal(i); removal != "" {
		text = advice.Say("when " + removal + ", ")
	}
	for _, command := range h.commands(i) {
		text = text.Add("run %s, and ", command)
	}
	return text.Add(runAgain)
}

// removal is what a person has to do about a hindrance before its commands. It is empty if those suffice.
func (h hindrance) removal(i Instance) string {
	switch h {
	case patroniFileIsUnusable:
		return "you have repaired " + i.Config.Path + " on " + i.Host
	case patroniHasNoUnit:
		return "you have started Patroni on " + i.Host
	case tagsForbidPromotion:
		return "you have removed nofailover or failover_priority from " + i.Config.Path + " on " + i.Host
	case wasExcluded:
		return "you want to take back the exclusion of " + i.String()
	case primaryInStandbyCluster:
		return "you want to remove standby_cluster from the configuration"
	}
	return ""
}

func (h hindrance) commands(i Instance) []advice.Command {
	switch {
	case h == wasExcluded:
		remove := shell.Join("rm", "-f", view.FenceRecordPath(i.Config.Unit), view.StartBlockPath(i.Config.Unit))
		return []advice.Command{advice.RunOnHost(i.Host, remove+" && systemctl daemon-reload")}
	case h == patroniIsDisabled:
		return []advice.Command{advice.RunOnHost(i.Host, shell.Join("systemctl", "start", i.Config.Unit))}
	case h == tagsForbidPromotion && i.Answers():
		return []advice.Command{show.Patroni{Host: i.Host, Config: i.Config}.Ctl("reload", i.Name, "--force")}
	case h == primaryInStandbyCluster:
		return []advice.Command{show.Patroni{Host: i.Host, Config: i.Config}.Ctl("edit-config")}
	}
	return nil
}
