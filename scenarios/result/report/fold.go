package report

import (
	"fmt"
	"regexp"
	"time"
)

// An event is a row in a table of operations, log lines or output. It may stand for several.
type event struct {
	at                    time.Time
	At, Who, Text, Status string

	kind    string // rows of one kind can be folded; empty for a row that never is
	repeats int    // the later rows that were folded into it
	last    string // the time of the last of them
}

// Repeats says how many rows were folded into this one. It is empty if none was.
func (e event) Repeats() string {
	if e.repeats == 0 {
		return ""
	}
	return fmt.Sprintf("and %d more like it, until %s", e.repeats, e.last)
}

// varying matches the times, addresses, IDs and counts in a message.
var varying = regexp.MustCompile(`\b[0-9a-f]{8,}\b|\b0x[0-9a-f]+|\d+(\.\d+)*([nµm]?s\b)?`)

// kindOf is the same for messages that differ only in their numbers.
func kindOf(message string) string { return varying.ReplaceAllString(message, "N") }

// fold merges each row into one of the same kind among the rows before it. It looks back
// over at most that many rows.
func fold(rows []event, lookBack int) (folded []event) {
	for _, row := range rows {
		earlier := lastOfKind(folded[max(len(folded)-lookBack, 0):], row.kind)
		if earlier == nil {
			folded = append(folded, row)
			continue
		}
		earlier.repeats++
		earlier.last = row.At
	}
	return folded
}

func lastOfKind(rows []event, kind string) *event {
	for i := len(rows) - 1; i >= 0 && kind != ""; i-- {
		if rows[i].kind == kind {
			return &rows[i]
		}
	}
	return nil
}
