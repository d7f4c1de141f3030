package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguardTables has one table for each topic.
func safeguardTables() string {
	var b strings.Builder
	topic := ""
	for _, s := range target.Safeguards() {
		if s.Topic != topic {
			topic = s.Topic
			fmt.Fprintf(&b, "\n### %s\n\n| safeguard | what it does | risk of waiving it |\n|---|---|---|\n", topic)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", s.Name, s.Checks, cmp.Or(s.Risk, "cannot be waived"))
	}
	return b.String()
}

// votesTable shows what sop.Votes allows for clusters of up to five voters.
func votesTable() string {
	const answer, spare = "`voters-answer`", "`spare`"
	cell := func(possible bool, v view.Verdict, noSpare string, waivers ...string) string {
		waivers = slices.DeleteFunc(waivers, func(w string) bool { return w == "" })
		switch {
		case !possible:
			return "-"
		case v == view.NoQuorum:
			return "no"
		case len(waivers) > 0:
			return "only by waiving " + strings.Join(waivers, ", ")
		case v == view.NoSpare:
			return noSpare
		}
		return "yes"
	}
	when := func(holds bool, s string) string {
		if holds {
			return s
		}
		return ""
	}
	var b strings.Builder
	b.WriteString("| voters | dead | promote one more | remove a dead one | remove a running one | restart a running one |\n|---|---|---|---|---|---|\n")
	for voters := 1; voters <= 5; voters++ {
		for dead := 0; dead <= voters-view.Quorum(voters)+1 && dead < voters; dead++ {
			n := view.Votes{Voters: voters, Dead: dead}
			fmt.Fprintf(&b, "| %d | %d | %s | %s | %s | %s |\n", voters, dead,
				cell(true, n.Promote(), "yes, with a warning", when(dead > 0, answer)),
				cell(dead > 0, n.RemoveDead(), "yes"),
				cell(true, n.RemoveLiving(), "", when(dead > 0, answer), when(n.RemoveLiving() == view.NoSpare, spare)),
				cell(true, n.Restart(), "yes, but writes stop meanwhile", when(dead > 0, answer)))
		}
	}
	return b.String()
}
