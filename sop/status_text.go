package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Text formats the whole status in 80 columns. Only a single word, such as a path, can be wider.
func (s Report) Text() string { return s.Format("", true) }

// Format is Text after the place, which is PROD or LAB. Unless verbose is set, it does not list
// what only root can read.
func (s Report) Format(place string, verbose bool) string {
	head := strings.TrimSpace(fmt.Sprintf("%s %s, cluster %s", place, s.Inventory, s.Group))
	if s.ClusterID != "" {
		head += " (" + s.ClusterID + ")"
	}
	blocks := []string{statusLine("", head)}
	if len(s.Members) > 0 {
		blocks = append(blocks, memberTable(s.Members))
	}
	if len(s.Copies) > 0 {
		blocks = append(blocks, copyTable(s.Copies))
	}
	blocks = append(blocks, s.snapshotText()+s.notesText(verbose), s.diagnosesText(true), s.quorumText()+s.nextText())
	return strings.Join(slices.DeleteFunc(blocks, func(b string) bool { return b == "" }), "\n")
}

func statusLine(mark, text string) string { return wrap(mark, "  ", Plain(text, false)) }

func (s Report) snapshotText() string {
	if s.Snapshot == nil {
		return ""
	}
	of := "" // all groups of an inventory share one snapshot directory
	if id := ID(s.Snapshot.ClusterID); id != s.ClusterID {
		of = " of cluster " + id
	}
	return statusLine("", fmt.Sprintf("snapshot%s: revision %d, taken %s, in %s", of, s.Snapshot.Revision, s.Snapshot.Taken.Format(time.RFC3339), s.Snapshot.Path))
}

// notesText lists what needs no action.
func (s Report) notesText(verbose bool) string {
	var b strings.Builder
	list := func(mark string, notes []string) {
		for _, note := range oncePerNote(notes, s.hosts) {
			b.WriteString(statusLine(mark, note))
		}
	}
	if s.Diagnoses == nil { // a Report that was stored by an older version
		list("! ", s.Findings)
	}
	b.WriteString(s.diagnosesText(false))
	list("- ", s.Warnings)
	unknown := s.Unknown
	if !verbose && len(s.needRoot) > 0 {
		unknown = slices.DeleteFunc(slices.Clone(unknown), func(u string) bool { return slices.Contains(s.needRoot, u) })
		unknown = append(unknown, "files that only root can read were not checked; -verbose lists them")
	}
	list("? ", unknown)
	return b.String()
}

// diagnosesText lists the diagnoses that need action, or the others. Neighbors that have the same
// advice are merged if they differ only in their host.
func (s Report) diagnosesText(needAction bool) string {
	var b strings.Builder
	rest := slices.DeleteFunc(slices.Clone(s.Diagnoses), func(d Diagnosis) bool { return d.NeedsAction() != needAction })
	for len(rest) > 0 {
		d := rest[0]
		var messages []string
		for len(rest) > 0 && rest[0].adviceText() == d.adviceText() {
			messages, rest = append(messages, rest[0].Message), rest[1:]
		}
		for _, d.Message = range oncePerNote(messages, s.hosts) {
			b.WriteString(d.Text())
		}
	}
	return b.String()
}

// adviceText is Text without the message.
func (d Diagnosis) adviceText() string {
	d.Message = ""
	return d.Text()
}

func (s Report) quorumText() string {
	switch {
	case slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return m.Role == "unknown" }):
		return "quorum not known: the members require credentials\n"
	case s.Voters == 0:
		return "quorum not known: no etcd member answers\n"
	}
	quorum := "quorum"
	if !s.Quorum {
		quorum = "NO QUORUM"
	}
	return statusLine("", fmt.Sprintf("%s: %d of %d voters alive, %d more may fail, leader %s, etcd %s",
		quorum, s.Alive, s.Voters, max(s.Spare, 0), orNone(s.Leader), orNone(strings.Join(s.Versions, ", "))))
}

// nextText says whether anything needs action, and what to do first. It repeats a remedy only
// if that is one command, which is safe to run without reading the diagnosis.
func (s Report) nextText() string {
	due := slices.DeleteFunc(slices.Clone(s.Diagnoses), func(d Diagnosis) bool { return !d.NeedsAction() })
	switch {
	case s.Diagnoses == nil && len(s.Findings) > 0: // stored by an older version
		return ""
	case len(due) == 0 && len(s.needRoot) > 0 && s.asRoot != "":
		return "Nothing that was checked needs action.\n" + wrapCommand("Full check: ", Plain(s.asRoot, false))
	case len(due) == 0 && len(s.Unknown) > 0:
		return "Nothing that was checked needs action.\n"
	case len(due) == 0:
		return "Nothing needs action.\n"
	}
	var ids []string
	for _, d := range due {
		ids = append(ids, d.ID)
	}
	text, first := statusLine("", "Needs action: "+strings.Join(slices.Compact(ids), ", ")), due[0]
	if first.Manual != "" || first.Loses != "" || len(first.Choices) > 0 || len(first.Remedy) != 1 {
		return text + statusLine("Next: ", "follow the first diagnosis above that is marked with !")
	}
	return text + wrapCommand("Next: ", Plain(first.Remedy[0], false))
}

// A column of a table has its heading as the first cell.
type column []string

func (c column) width() (n int) {
	for _, cell := range c {
		n = max(n, utf8.RuneCountInString(cell))
	}
	return n
}

// memberTable formats one row for each member.
func memberTable(members []MemberStatus) string {
	table := []column{{"HOST"}, {"ID"}, {"NAME"}, {"ROLE"}, {"VERSION"}, {"LAG"}, {"DB"}, {"UNIT"}}
	var notes []string
	for _, m := range members {
		notes = append(notes, Plain(brief(m.Problem), false))
		unit := strings.TrimSuffix(m.Unit, ", enabled") // only the unusual is worth the room
		for i, cell := range []string{m.Host, m.ID, m.Name, m.Role, m.Version, strconv.FormatUint(m.Lag, 10), Bytes(m.DBSize), unit} {
			table[i] = append(table[i], Plain(orDash(cell), false))
		}
	}
	return formatTable(table, []string{"UNIT", "ID", "NAME", "VERSION", "DB", "LAG", "ROLE"}, notes)
}

// formatTable formats rows with a note under each. Columns that do not fit move to a line under
// the row, in the order of movable.
func formatTable(table []column, movable, notes []string) string {
	fits := func(gap int) bool {
		total := -gap
		for _, c := range table {
			total += c.width() + gap
		}
		return total <= columns
	}
	var moved []column
	for _, heading := range movable {
		if fits(1) {
			break
		}
		i := slices.IndexFunc(table, func(c column) bool { return c[0] == heading })
		moved = append(moved, table[i])
		table = slices.Delete(table, i, i+1)
	}
	gap := " "
	if fits(2) {
		gap = "  "
	}
	var b strings.Builder
	for row := range len(notes) + 1 {
		var cells []string
		for _, c := range table {
			width := -c.width()
			if slices.Contains([]string{"LAG", "DB", "TERM", "INDEX", "REVISION"}, c[0]) {
				width = -width // numbers are aligned right
			}
			cells = append(cells, fmt.Sprintf("%*s", width, c[row]))
		}
		b.WriteString(strings.TrimRight(strings.Join(cells, gap), " ") + "\n")
		if row == 0 {
			continue
		}
		var more []string
		for _, c := range moved {
			if c[row] != "-" {
				more = append(more, strings.ToLower(c[0])+": "+c[row])
			}
		}
		for _, note := range []string{strings.Join(more, "; "), notes[row-1]} {
			if note != "" {
				b.WriteString(wrap("  ", "  ", note))
			}
		}
	}
	return b.String()
}

func orNone(s string) string { return cmp.Or(s, "none") }
func orDash(s string) string { return cmp.Or(s, "-") }
