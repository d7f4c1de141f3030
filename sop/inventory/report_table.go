package inventory

import (
	"fmt"
	"io"
	"unicode/utf8"
)

// A reportRow is a host or a variable, with the place in the inventory that it comes from.
type reportRow struct{ name, value, origin string }

// maxAlignedValue is the width of the longest value that the other rows make room for.
const maxAlignedValue = 40

// writeRows writes three columns. A long value moves only its own origin to the right.
func writeRows(w io.Writer, rows []reportRow) {
	var nameWidth, valueWidth int
	for _, row := range rows {
		nameWidth = max(nameWidth, utf8.RuneCountInString(row.name))
		if width := utf8.RuneCountInString(row.value); width <= maxAlignedValue {
			valueWidth = max(valueWidth, width)
		}
	}
	for _, row := range rows {
		fmt.Fprintf(w, "%-*s  %-*s  %s\n", nameWidth, row.name, valueWidth, row.value, row.origin)
	}
}
