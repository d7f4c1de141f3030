package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A section is a generated part of a page.
type section struct {
	page, name string
	text       func() string
}

var sections = []section{
	{"reference/safeguards.md", "safeguards", safeguardTables},
	{"reference/safeguards.md", "votes", votesTable},
	{"development/source-index.md", "safeguard-sources", safeguardSources},
	{"development/source-index.md", "diagnosis-sources", diagnosisSources},
	{"lab/scenarios.md", "scenario-keys", scenarioKeys},
	{"README.md", "tasks", taskTable},
	{"lab/ci.md", "action", actionTable},
	{"lab/checks.md", "checks", judge.CheckList},
	{"reference/variables.md", "variables", inventory.Reference},
	{"lab/faults.md", "faults", func() string { return "```text\n" + scenario.FaultList() + "```\n" }},
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: docgen DIRECTORY")
	}
	for _, s := range sections {
		_, updated, err := s.update(os.Args[1])
		if err == nil {
			err = os.WriteFile(filepath.Join(os.Args[1], s.page), []byte(updated), 0o644)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}

// update returns the page in dir as it is, and with the section generated again.
func (s section) update(dir string) (current, updated string, err error) {
	b, err := os.ReadFile(filepath.Join(dir, s.page))
	if err != nil {
		return "", "", err
	}
	begin, end := "<!-- "+s.name+" -->\n", "<!-- /"+s.name+" -->\n"
	before, rest, _ := strings.Cut(string(b), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", "", fmt.Errorf("%s needs the lines %q and %q", s.page, begin, end)
	}
	return string(b), before + begin + s.text() + end + after, nil
}
