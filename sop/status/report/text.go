package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Text formats the whole status in 80 columns. Only a command or a single word, such as a path, can be wider.
func (s Report) Text() string { return s.format("", true, false) }

// Format is Text after the place, which is PROD or LAB. Unless verbose is set, it does not list
// what only root can read, and shows only one of many PostgreSQL clusters that have the same trouble.
// With verbose, it keeps raw gRPC errors.
func (s Report) Format(place string, verbose bool) string { return s.format(place, verbose, verbose) }

func (s Report) format(place string, listsAll, rawErrors bool) string {
	head := strings.TrimSpace(fmt.Sprintf("%s %s, cluster %s", place, s.Inventory, s.Group))
	if s.ClusterID != "" {
		head += " (" + s.ClusterID + ")"
	}
	var alike alikeClusters
	if !listsAll {
		alike = s.findAlikeClusters(s.currentEntries())
	}
	overview := statusLine("", head)
	for _, n := range alike.shownNotes(s.PostgresImpact) {
		overview += statusLine("", n.String())
	}
	w := &findingWriter{
		rawErrors:   rawErrors,
		allEvidence: listsAll,
	}
	overview += s.membersText(w, listsAll)
	if len(s.Copies) > 0 {
		overview += "\n" + copyTable(s.Copies) + "\n"
	}
	overview += s.postgresText(listsAll, alike) + s.snapshotText() + s.notesText(w, listsAll, alike)
	due := group(slices.DeleteFunc(alike.shownEntries(s.currentEntries()), func(e entry) bool { return !e.NeedsAction() }))
	end := alike.closingText() + s.quorumText() + s.nextText(due)
	blocks := []string{strings.TrimRight(overview, "\n") + "\n", w.format(due), end}
	return strings.Join(slices.DeleteFunc(blocks, func(b string) bool { return b == "" }), "\n")
}

func statusLine(mark, text string) string {
	return textfmt.WrapText(mark, "  ", textfmt.Plain(text, false))
}

func (s Report) snapshotText() string {
	if s.Snapshot == nil {
		return ""
	}
	of := "" // all groups of an inventory share one snapshot directory
	if id := view.ID(s.Snapshot.ClusterID); id != s.ClusterID {
		of = " of cluster " + id
	}
	return statusLine("", fmt.Sprintf("snapshot%s: revision %d, taken %s, in %s", of, s.Snapshot.Revision, s.Snapshot.Taken.Format(time.RFC3339), s.Snapshot.Path))
}

// notesText lists what needs no action.
func (s Report) notesText(w *findingWriter, verbose bool, alike alikeClusters) string {
	var b strings.Builder
	list := func(mark string, notes []advice.Note) {
		for _, note := range advice.NoteTexts(notes) {
			b.WriteString(statusLine(mark, w.clean(note)))
		}
	}
	if s.Diagnoses == nil { // a Report that was stored by an older version
		list("! ", advice.NewNotes(s.Findings...))
	}
	b.WriteString(w.format(group(slices.DeleteFunc(alike.shownEntries(s.currentEntries()), entry.NeedsAction))))
	list("- ", advice.NewNotes(s.Warnings...))
	unknown := s.Unknown
	if !verbose && len(s.needRoot) > 0 {
		unknown = slices.DeleteFunc(slices.Clone(unknown), func(n advice.Note) bool {
			return slices.ContainsFunc(s.needRoot, n.HasTextOf)
		})
		unknown = append(unknown, advice.NewNote("files that only root can read were not checked; -verbose lists them"))
		if s.hasHiddenClients {
			unknown = append(unknown, advice.NewNote("the certificates and logins of clients were not checked, because that needs root"))
		}
	}
	list("? ", unknown)
	return b.String()
}

func (s Report) quorumText() string {
	switch {
	case s.lacksCredentials:
		return "quorum not known: the members require credentials\n"
	case s.isLockedOut:
		return "quorum not known: the members cannot be asked from this host\n"
	case s.Voters == 0 && s.loginLacksQuorum:
		return "NO QUORUM: the members that answer have no leader\n"
	case s.Voters == 0:
		return "quorum not known: no etcd member answers\n"
	}
	quorum := "quorum"
	if !s.Quorum {
		quorum = "NO QUORUM"
	}
	return statusLine("", fmt.Sprintf("%s: %d of %d voters alive, %d more may fail, leader %s, etcd %s",
		quorum, s.Alive, s.Voters, max(s.Spare, 0), textfmt.OrNone(s.Leader), textfmt.OrNone(strings.Join(s.Versions, ", "))))
}

// nextText says whether anything needs action. The findings above it have the commands.
func (s Report) nextText(due []*finding) string {
	var unfinished []string
	for _, d := range s.Diagnoses {
		if diagnose.IsUnfinishedChange(d.ID) {
			unfinished = append(unfinished, d.ID)
		}
	}
	switch {
	case s.Diagnoses == nil && len(s.Findings) > 0: // stored by an older version
		return ""
	case len(due) == 0 && len(unfinished) > 0 && len(s.needRoot) == 0:
		return statusLine("", "Nothing is urgent, but a change is not finished: "+strings.Join(slices.Compact(unfinished), ", "))
	case len(due) == 0 && len(s.needRoot) > 0 && s.asRoot != "":
		return "Nothing that was checked needs action.\nFull check: " + textfmt.Plain(s.asRoot, false) + "\n"
	case len(due) == 0 && len(s.Unknown) > 0:
		return "Nothing that was checked needs action.\n"
	case len(due) == 0:
		return "Nothing needs action.\n"
	}
	var ids []string
	for _, f := range due {
		ids = append(ids, f.id())
	}
	text := "Needs action: " + strings.Join(slices.Compact(ids), ", then ")
	if slices.ContainsFunc(due, func(f *finding) bool { return len(f.consequences) > 0 }) {
		text += "; then run status again"
	}
	return statusLine("", text)
}
