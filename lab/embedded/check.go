package embedded

import (
	"fmt"
	"strings"
)

// A Check is the result of testing one prerequisite of a lab on this machine.
type Check struct {
	Name   string
	OK     bool
	Needed bool   // a lab cannot run without it; otherwise a lab is only slower or limited
	Detail string // what was observed, or the reason for the failure
	Fix    string // how to fix it; empty if the check passed
}

// Text formats checks as human-readable lines.
func Text(checks []Check) string {
	var b strings.Builder
	for _, c := range checks {
		word := "ok  "
		switch {
		case !c.OK && c.Needed:
			word = "FAIL"
		case !c.OK:
			word = "no  "
		}
		fmt.Fprintf(&b, "%s  %s: %s\n", word, c.Name, c.Detail)
		if c.Fix != "" {
			fmt.Fprintf(&b, "      fix: %s\n", c.Fix)
		}
	}
	return b.String()
}
