package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
)

// taskTable returns the index of the tasks. Its rows stay as they were edited, and a target's new page gets one.
func taskTable() string {
	_, tasks, _ := strings.Cut(readFile("docs/README.md"), "<!-- tasks -->")
	table := regexp.MustCompile(`(?m)(^\|.*\n)+`).FindString(tasks)
	for _, t := range target.All() {
		if strings.HasPrefix(t.See, "tasks/") && !strings.Contains(table, "("+t.See+")") {
			title, _, _ := strings.Cut(readFile("docs/"+t.See), "\n")
			table += fmt.Sprintf("| [%s](%s) | `%s` |\n", strings.TrimPrefix(title, "# "), t.See, t.Name)
		}
	}
	return table
}
