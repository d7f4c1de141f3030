package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Summary describes a plan for a reviewer: the stages, what changes on which host, what restarts,
// what that means for PostgreSQL, and whether a run would be refused. It is empty for an empty
// plan. Waived names the safeguards that the run would skip.
func (p Plan) Summary(v view.View, waived ...string) string {
	if p.Empty() {
		return ""
	}
	checks := p.failedChecks(v, waived)
	_, others := splitDeciding(checks)
	failing := slices.DeleteFunc(others, func(c failedCheck) bool { return c.outcome == checkNeedsRoot })
	var b strings.Builder
	for _, note := range p.noteLines(failing) {
		b.WriteString(textfmt.WrapText("", "  ", textfmt.Plain(note, false)))
	}
	stages := markSteps(p, v)
	for _, group := range groupStages(p, v, stages) {
		b.WriteString(group.text())
	}
	return b.String() + Outlook{}.text(v, stages, checks)
}

// A stageGroup is one stage, or the stages that do the same for one host after another.
type stageGroup struct {
	title   []string // split at its host
	numbers []string
	hosts   []string // of the titles
	changes []*changeGroup
	// possible are the changes that depend on what only root can read.
	possible []*changeGroup
}

// A changeGroup is what some steps do on one host.
type changeGroup struct {
	host   string   // empty for the cluster and the admin host
	titles []string // of steps that edit no file, or of the one step that edits one
	edit   fileEdit
}

func (c *changeGroup) isEdit() bool { return c.edit.path != "" || len(c.edit.changes) > 0 }

// groupStages returns the stages with the steps that would change something.
func groupStages(p Plan, v view.View, stages [][]markedStep) (groups []*stageGroup) {
	edits := newEditReader(p, v)
	for i, stage := range p.Stages {
		title, name := splitTitle(stage, p.Subjects)
		if !slices.ContainsFunc(stages[i], func(s markedStep) bool { return s.mark != markDone }) {
			reason := stageSkipReason(stage, v)
			if reason == NothingToChange {
				continue
			}
			title[len(title)-1] += " (" + reason + ")"
		}
		g := groupFor(groups, title, name)
		if g == nil {
			g = &stageGroup{title: title}
			groups = append(groups, g)
		}
		g.numbers = append(g.numbers, strconv.Itoa(i+1))
		g.hosts = textfmt.AppendNew(g.hosts, name)
		for _, s := range stages[i] {
			isChange := s.Act != nil || s.IsPlaceholder
			if isChange && s.mark != markDone && !isLeftToDetails(s.Step, v) && s.possibleRestart() == "" {
				g.add(stage, s, withCommand(edits.editOf(s.Step), s.Act, v))
			}
		}
	}
	return groups
}

// withCommand adds a user's command, because the title of its step need not say what it does.
func withCommand(edit fileEdit, a Act, v view.View) fileEdit {
	if e, _ := EffectOf[Opaque](a, v); e.Host != "" && !IsReboot(a) {
		edit.changes = append(edit.changes, strings.TrimSuffix(a.String(), " on "+e.Host))
	}
	return edit
}

// splitTitle splits a title at the subject, or the host of a step, that it names.
func splitTitle(stage Stage, subjects []string) (parts []string, name string) {
	hosts := slices.Clone(subjects)
	for _, s := range stage.Steps {
		hosts = append(hosts, s.Host, HostOfAct(s.Act))
	}
	for _, name := range hosts {
		if parts = textfmt.SplitAtHost(stage.Title, name); len(parts) > 1 {
			return parts, name
		}
	}
	return []string{stage.Title}, ""
}

// stageSkipReason says why a run would skip every step of a stage.
func stageSkipReason(stage Stage, v view.View) string {
	reason := NothingToChange
	for _, s := range stage.Steps {
		reason = cmp.Or(SkipReason(s, v), reason)
	}
	return reason
}

// isLeftToDetails reports whether a step only serves the one beside it, or is named in the last lines.
func isLeftToDetails(s Step, v view.View) bool {
	unit, _ := EffectOf[ChangesUnit](s.Act, v)
	servesAnother := unit.Verb == host.DaemonReload || unit.Verb == host.ResetFailed || s.ID == StepMakeDropInDir
	return servesAnother || KindOf(s.Act) == ActReloadPatroni
}

// add lists a step under its host, unless the title of its stage says the same.
func (g *stageGroup) add(stage Stage, s markedStep, edit fileEdit) {
	change := &changeGroup{host: s.Host, titles: []string{s.Title}, edit: edit}
	if edit.path != "" {
		change.titles = []string{"edit " + edit.path}
	}
	changes := &g.changes
	if s.mark == markUnknown {
		changes = &g.possible
	}
	if !change.isEdit() && s.Host == "" && strings.HasPrefix(stage.Title, s.Title) {
		return
	}
	at := slices.IndexFunc(*changes, func(c *changeGroup) bool {
		isSameFile := c.edit.path != "" && c.edit.path == edit.path
		return c.host == s.Host && (isSameFile || !c.isEdit() && !change.isEdit())
	})
	if at < 0 {
		*changes = append(*changes, change)
		return
	}
	c := (*changes)[at]
	c.titles = textfmt.AppendNew(c.titles, change.titles...)
	c.edit.changes = textfmt.AppendNew(c.edit.changes, edit.changes...)
}

// text lists the changes under the title.
func (g *stageGroup) text() string {
	title := strings.Join(g.title, strings.Join(g.hosts, ", "))
	if len(g.numbers) > 1 {
		title += " (in turn: stages " + strings.Join(g.numbers, ", ") + ")"
	}
	text := textfmt.WrapText(fmt.Sprintf("%2s ", g.numbers[0]), "   ", textfmt.Plain(title, false))
	text += g.changesText(g.changes, "     ")
	if len(g.possible) > 0 {
		text += "     if needed:\n" + g.changesText(g.possible, "       ")
	}
	return text
}

// changesText lists some changes. Hosts that get the same change share its lines.
func (g *stageGroup) changesText(changes []*changeGroup, indent string) string {
	var b strings.Builder
	var order []string
	hostsOf := map[string][]string{}
	for _, c := range changes {
		text := strings.Join(append([]string{joinTitles(c.titles)}, c.edit.changes...), "\n")
		order = textfmt.AppendNew(order, text)
		hostsOf[text] = textfmt.AppendNew(hostsOf[text], c.host)
	}
	for _, text := range order {
		lines := strings.Split(textfmt.Plain(text, false), "\n")
		if hosts := hostsOf[text]; len(hosts) > 0 && !textfmt.SameItems(hosts, g.hosts) {
			lines[0] = JoinFirstFew(hosts) + ": " + lines[0]
		}
		b.WriteString(textfmt.WrapText(indent, indent+"  ", lines[0]))
		for _, line := range lines[1:] {
			b.WriteString(indent + "  " + line + "\n")
		}
	}
	return b.String()
}

// joinTitles joins the titles of steps. Neighbors that begin with the same verb share it.
func joinTitles(titles []string) string {
	var b strings.Builder
	var previous string
	for _, title := range titles {
		verb, object, _ := strings.Cut(title, " ")
		if rest, isPhrase := strings.CutPrefix(object, "up "); isPhrase { // as in "back up"
			verb, object = verb+" up", rest
		}
		switch {
		case verb == previous && object != "":
			b.WriteString(", " + object)
		case previous != "":
			b.WriteString("; " + title)
		default:
			b.WriteString(title)
		}
		previous = cmp.Or(verb, previous)
	}
	return b.String()
}

// JoinFirstFew joins the start of a list of hosts, and counts the rest.
func JoinFirstFew(hosts []string) string {
	const most = 8
	if len(hosts) > most+1 {
		return fmt.Sprintf("%s and %d more", strings.Join(hosts[:most], ", "), len(hosts)-most)
	}
	return strings.Join(hosts, ", ")
}

// groupFor returns the group that a stage can join, or nil. A stage is never listed above one that comes
// before it on the same host or for the whole cluster, such as a restart above its switchover.
func groupFor(groups []*stageGroup, title []string, name string) *stageGroup {
	for _, g := range slices.Backward(groups) {
		if slices.Equal(g.title, title) {
			return g
		}
		if len(g.hosts) == 0 || name == "" || slices.Contains(g.hosts, name) {
			return nil
		}
	}
	return nil
}
