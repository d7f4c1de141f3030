package runner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// SituationName is the name of a scenario without that of the suite client-faults.
func SituationName(sc scenario.Scenario) string {
	return strings.TrimPrefix(sc.Name, suite.ClientFaults+".")
}

// A situation is a scenario with advice, and the verdicts of its runs.
type situation struct {
	scenario.Scenario
	verdicts []result.Verdict
}

// verdict is the worst one, with a count if there were several runs.
func (s situation) verdict() string {
	worst, count := result.Pass, 0
	for _, v := range s.verdicts {
		worst = result.Worse(worst, v)
	}
	for _, v := range s.verdicts {
		if v == worst {
			count++
		}
	}
	if len(s.verdicts) == 1 {
		return string(worst)
	}
	return fmt.Sprintf("%s %d/%d", worst, count, len(s.verdicts))
}

func situationsOf(results []execute.Result) (all []situation) {
	for _, r := range results {
		if r.Scenario.Advice == "" {
			continue
		}
		i := slices.IndexFunc(all, func(s situation) bool { return s.Name == r.Scenario.Name })
		if i < 0 {
			i = len(all)
			all = append(all, situation{Scenario: r.Scenario})
		}
		all[i].verdicts = append(all[i].verdicts, r.Verdict)
	}
	return all
}

// SituationTable lists each scenario that has advice, with its verdict. It is empty if none has.
func SituationTable(results []execute.Result) string {
	all := situationsOf(results)
	if len(all) == 0 {
		return ""
	}
	rows := [][3]string{{"SITUATION", "VERDICT", "TO SURVIVE IT, A CLIENT HAS TO"}}
	for _, s := range all {
		rows = append(rows, [3]string{SituationName(s.Scenario), s.verdict(), s.Advice})
	}
	var nameWidth, verdictWidth int
	for _, row := range rows {
		nameWidth = max(nameWidth, len(row[0]))
		verdictWidth = max(verdictWidth, len(row[1]))
	}
	var b strings.Builder
	b.WriteString("\n")
	for _, row := range rows {
		head := fmt.Sprintf("%-*s  %-*s  ", nameWidth, row[0], verdictWidth, row[1])
		b.WriteString(textfmt.WrapText(head, strings.Repeat(" ", len(head)), row[2]))
	}
	options := all[0].WorkloadOptions
	if options.Leader == "" {
		b.WriteString(wording.Fold("not tested: ", "whether one instance leads at a time; set -leader to test that"))
	}
	if options.Key == "" {
		b.WriteString(wording.Fold("not tested: ", "whether the client still sees changes; set -key and -sees to test that"))
	}
	return b.String()
}
