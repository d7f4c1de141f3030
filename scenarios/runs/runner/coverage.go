package runner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// A Coverage counts, for each procedure, step, fault and role, how often a fault passed,
// failed, was inconclusive, or was never triggered.
type Coverage struct {
	cells map[coverageKey]*coverageCell
	steps map[string]map[string]bool // the steps that ran, by procedure
}

type coverageKey struct{ procedure, step, band, fault, role string }

type coverageCell struct{ green, red, unknown, never int }

func (c *Coverage) add(r execute.Result) {
	if c.cells == nil {
		c.cells, c.steps = map[coverageKey]*coverageCell{}, map[string]map[string]bool{}
	}
	for _, s := range r.Strikes {
		k := coverageKey{s.Procedure, s.Step, string(s.Band), s.Fault, s.Role}
		cell := c.cells[k]
		if cell == nil {
			cell = &coverageCell{}
			c.cells[k] = cell
		}
		switch {
		case s.Verdict == result.Pass:
			cell.green++
		case s.Verdict == result.Violation:
			cell.red++
		case s.Verdict == result.Skipped && r.Verdict != result.Infra:
			cell.never++
		default: // the lab may have failed before the fault was injected
			cell.unknown++
		}
	}
	verb, _, _ := strings.Cut(r.Scenario.Procedure, " ")
	for _, m := range r.Points {
		if moment.StepOf(m) == "" {
			continue
		}
		if c.steps[verb] == nil {
			c.steps[verb] = map[string]bool{}
		}
		c.steps[verb][moment.StepOf(m)] = true
	}
}

// Text formats the table. It also lists the steps that ran and were not hit by any fault.
func (c *Coverage) Text() string {
	if len(c.cells) == 0 {
		return ""
	}
	keys := make([]coverageKey, 0, len(c.cells))
	hit := map[[2]string]bool{}
	for k := range c.cells {
		keys = append(keys, k)
		hit[[2]string{k.procedure, k.step}] = true
	}
	for verb, steps := range c.steps {
		for step := range steps {
			if !hit[[2]string{verb, step}] {
				keys = append(keys, coverageKey{procedure: verb, step: step})
			}
		}
	}
	slices.SortFunc(keys, func(a, b coverageKey) int {
		return strings.Compare(a.procedure+"\x00"+a.step+"\x00"+a.band+"\x00"+a.fault+"\x00"+a.role, b.procedure+"\x00"+b.step+"\x00"+b.band+"\x00"+b.fault+"\x00"+b.role)
	})
	rows := [][]string{{"procedure", "step", "category", "fault", "role", "passed", "failed", "unknown", "not hit"}}
	for _, k := range keys {
		cell := c.cells[k]
		if cell == nil {
			rows = append(rows, []string{k.procedure, k.step, "-", "-", "-", "", "", "", "by any fault"})
			continue
		}
		rows = append(rows, []string{k.procedure, k.step, k.band, k.fault, k.role, countOrDash(cell.green), countOrDash(cell.red), countOrDash(cell.unknown), countOrDash(cell.never)})
	}
	return table(rows)
}

func countOrDash(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

// table formats rows with aligned columns.
func table(rows [][]string) string {
	var width []int
	for _, r := range rows {
		for i, cell := range r {
			if i == len(width) {
				width = append(width, 0)
			}
			width[i] = max(width[i], len(cell))
		}
	}
	var b strings.Builder
	for _, r := range rows {
		var line strings.Builder
		for i, cell := range r {
			fmt.Fprintf(&line, "%-*s  ", width[i], cell)
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	return b.String()
}
