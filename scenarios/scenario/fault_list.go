package scenario

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

func roleNames() string { return strings.Join(asStrings(fault.Roles()), ", ") }

// FaultList is fault:list: the syntax of fault specs, the faults with the labs that support
// them, and the targets.
func FaultList() string {
	const row = "%-17s  %-20s  %s\n"
	var b strings.Builder
	b.WriteString("A fault is " + faultSyntax + ",\nsuch as isolate:leader@promote+3s. Separate several with commas.\n\n")
	fmt.Fprintf(&b, row, "NAME", "LABS", "EFFECT")
	for _, g := range listedGroups() {
		b.WriteString("\n" + g.title + ":\n")
		for _, k := range g.kinds {
			fmt.Fprintf(&b, row, strings.TrimSuffix(k.name+"="+k.value.shown, "="), k.labs(), k.help)
		}
	}
	b.WriteString("\n* needs root and FUSE\nA loopback lab is an embedded lab without network and disk faults.\n\n")
	for _, term := range [][2]string{
		{"TARGET", "a host's IP address, an instance of the workload such as instance-2, or one of " + roleNames() + ". The default is leader."},
		{"STEP", "an ID that -plan -verbose prints in brackets; #N picks the Nth step with that ID. " +
			"The fault starts just before it. Without a step, it starts before the procedure. " +
			"In place of a step, a time such as 5s counts from the start of the procedure, and exit is its end."},
		{"STATE", "a later moment of the step: " + strings.Join(asStrings(stepStates()[1:]), ", ") + "."},
		{"COUNT", "repeats the fault at the following steps with that ID, or at multiples of the time."},
		{"DURATION", "such as 3s. Without it, the fault lasts until the procedure has ended, or after lab:fault until lab:heal. " +
			"+end keeps it until the commands after the procedure have ended too."},
		{"STEP of a script", "task:NAME for a task or a handler of a playbook, /REGEXP/ for a line of its output, " +
			"a call such as ssh or etcdctl-member-add, or one of " + strings.Join(moment.EventNames(), ", ") + "."},
		{"ROLE", "like TARGET. FILE: wal or db. KIND: learner or voter. STAGE: runs, serves or exits."},
		{"POINT", "in a scenario file, one of " + strings.Join(asStrings(fault.Points()), ", ") + "."},
	} {
		b.WriteString(wording.Fold(term[0]+": ", term[1]))
	}
	b.WriteString("\nIn a scenario file, a fault can have options: \"- loss=5%:leader: {to: subject}\".\n" +
		"Those in brackets may be left out. Every fault takes [optional: true].\n")
	for _, k := range faultKinds() {
		if len(k.options) > 0 {
			fmt.Fprintf(&b, "  %-15s  %s\n", k.name, k.optionsText())
		}
	}
	return b.String()
}

// ownSuitesFaults test etcdrill's engine or prepare one of its scenarios. A user's procedure rarely needs them.
var ownSuitesFaults = []string{
	"visit", "failpoint", "stall", "second-run", "overtake", "revive-data", "late-commits", "stray-file",
	"make-dir", "start-later", "other-id", "lose-journal", "tear-journal", "block-journal",
	"short-log", "await-snapshot", "await-alarm", "empty-quota", "restart-clients",
}

// listedGroups is faultGroups with ownSuitesFaults in a last group.
func listedGroups() (groups []faultGroup) {
	last := faultGroup{title: "For etcdrill's own suites"}
	for _, g := range faultGroups() {
		common := faultGroup{title: g.title}
		for _, k := range g.kinds {
			if slices.Contains(ownSuitesFaults, k.name) {
				last.kinds = append(last.kinds, k)
			} else {
				common.kinds = append(common.kinds, k)
			}
		}
		groups = append(groups, common)
	}
	return append(groups, last)
}

func (k faultKind) labs() string {
	f := k.example()
	labs := "embedded"
	if NeedsDisks(f) {
		labs += "*"
	}
	if f.Probe(&fault.Ground{Lab: &backend.Container{}, Disks: true, Beside: "."}) == nil {
		labs += ", container"
	}
	return labs
}

func (k faultKind) optionsText() string {
	var all []string
	for _, p := range k.options {
		shown := p.name + ": " + p.shown
		if p.optional {
			shown = "[" + shown + "]"
		}
		all = append(all, shown)
	}
	return strings.Join(all, ", ")
}
