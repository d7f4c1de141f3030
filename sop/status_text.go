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

// Text formats the status in 80 columns. Only a single word, such as a path, can be wider.
func (s Report) Text() string {
	var b strings.Builder
	say := func(head, format string, args ...any) {
		b.WriteString(wrap(head, "  ", Plain(fmt.Sprintf(format, args...), false)))
	}
	say("", "cluster %s (group %s of %s)", orNone(s.ClusterID), s.Group, s.Inventory)
	quorum := "quorum"
	if !s.Quorum {
		quorum = "NO QUORUM"
	}
	switch {
	case slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return m.Role == "unknown" }):
		say("", "quorum not known: the members require credentials")
	case s.Voters == 0:
		say("", "quorum not known: no etcd member answers")
	default:
		say("", "%s: %d of %d voters alive, %d more may fail, leader %s, etcd %s", quorum, s.Alive, s.Voters, max(s.Spare, 0), orNone(s.Leader), orNone(strings.Join(s.Versions, ", ")))
	}
	if len(s.Members) > 0 {
		b.WriteString("\n" + memberTable(s.Members))
	}
	if len(s.Copies) > 0 {
		b.WriteString("\n" + copyTable(s.Copies))
	}
	if s.Snapshot != nil {
		of := "" // all groups of an inventory share one snapshot directory
		if id := ID(s.Snapshot.ClusterID); id != s.ClusterID {
			of = " of cluster " + id
		}
		b.WriteString("\n")
		say("", "snapshot%s: revision %d, taken %s, in %s", of, s.Snapshot.Revision, s.Snapshot.Taken.Format(time.RFC3339), s.Snapshot.Path)
	}
	if len(s.Diagnoses)+len(s.Findings)+len(s.Warnings)+len(s.Unknown) > 0 {
		b.WriteString("\n")
	}
	for _, d := range s.Diagnoses {
		b.WriteString(d.Text())
	}
	if s.Diagnoses == nil { // a Report that was stored by an older version
		for _, f := range s.Findings {
			say("! ", "%s", f)
		}
	}
	for _, w := range s.Warnings {
		say("- ", "%s", w)
	}
	for _, u := range s.Unknown {
		say("? ", "%s", u)
	}
	if slices.ContainsFunc(s.Unknown, func(u string) bool { return strings.Contains(u, "without root") }) {
		say("? ", "status -sudo also reads what only root can")
	}
	return b.String()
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
