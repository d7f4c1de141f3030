package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
)

// taskTable returns the index of the tasks. Its rows stay as they were edited, and a target's new page gets one.
func taskTable() string {
	table := regexp.MustCompile(`(?m)(^\|.*\n)+`).FindString(readFile("docs/tasks/README.md"))
	for _, t := range target.All() {
		page, isTask := strings.CutPrefix(t.See, "tasks/")
		if isTask && !strings.Contains(table, "("+page+")") {
			title, _, _ := strings.Cut(readFile("docs/tasks/"+page), "\n")
			table += fmt.Sprintf("| [%s](%s) | `%s` | |\n", strings.TrimPrefix(title, "# "), page, t.Name)
		}
	}
	return table
}
