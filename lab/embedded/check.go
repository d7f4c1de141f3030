package embedded

import (
	"fmt"
	"strings"
)

// A Check is one thing that a lab needs of this machine, tried.
type Check struct {
	Name   string
	OK     bool
	Needed bool   // without it there is no lab; else it is slower or poorer
	Detail string // what was seen, or why it failed
	Fix    string // what to do, empty when all is well
}

// Text gives checks as lines for people.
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
