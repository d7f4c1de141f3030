package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A column of a table has its heading as the first cell.
type column []string

func (c column) width() (n int) {
	for _, cell := range c {
		n = max(n, utf8.RuneCountInString(cell))
	}
	return n
}

// formatTable formats rows with a note under each. Columns that do not fit move to a line under
// the row, in the order of movable.
func formatTable(table []column, movable, notes []string) string {
	fits := func(gap int) bool {
		total := -gap
		for _, c := range table {
			total += c.width() + gap
		}
		return total <= textfmt.LineWidth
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
				b.WriteString(textfmt.WrapText("  ", "  ", note))
			}
		}
	}
	return b.String()
}

func orDash(s string) string { return cmp.Or(s, "-") }
