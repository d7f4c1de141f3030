package scenario

import (
	"fmt"
	"go/format"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// Source is the scenario as Go source. What cannot be expressed in
// source is noted in comments.
func (s Scenario) Source() string {
	var b strings.Builder
	fmt.Fprintf(&b, "package x\nvar _ = []Scenario{\n{Name: %q, Suites: %#v, Tier: %q,", s.Name, s.Suites, s.Tier)
	if start := s.Start.startSource(); start != "" {
		fmt.Fprintf(&b, " Start: %s,", start)
	}
	b.WriteString("\n")
	if len(s.Strikes) > 0 {
		b.WriteString("Strikes: []Strike{\n")
		for _, k := range s.Strikes {
			var parts []string
			if k.At != (moment.At{}) {
				parts = append(parts, "At: "+atSource(k.At))
			}
			parts = append(parts, "Fault: "+k.Fault.Source())
			if k.For > 0 {
				parts = append(parts, "For: "+fault.DurationSource(k.For))
			}
			if k.Stays {
				parts = append(parts, "Stays: true")
			}
			if k.Perhaps {
				parts = append(parts, "Perhaps: true")
			}
			fmt.Fprintf(&b, "{%s}, // %s: %s\n", strings.Join(parts, ", "), k.At, k.Fault)
		}
		b.WriteString("},\n")
	}
	fmt.Fprintf(&b, "Procedure: %q, Ending: %s,", s.Procedure, s.Ending.endingSource())
	for _, flag := range []struct {
		on   bool
		name string
	}{{s.Quiet, "Quiet"}, {s.Free, "Free"}} {
		if flag.on {
			fmt.Fprintf(&b, " %s: true,", flag.name)
		}
	}
	if s.Patience != 0 {
		fmt.Fprintf(&b, " Patience: %s,", fault.DurationSource(s.Patience))
	}
	if s.Mutant != "" {
		fmt.Fprintf(&b, " Mutant: %q,", s.Mutant)
	}
	if s.Swarm != nil {
		fmt.Fprintf(&b, " Swarm: %#v,", s.Swarm)
	}
	if s.Sweep != nil {
		fmt.Fprintf(&b, " Sweep: &Sweep{Points: %d, Elsewhere: %t, Unseat: %t},", s.Sweep.Points, s.Sweep.Elsewhere, s.Sweep.Unseat)
	}
	if s.Workload != "" {
		fmt.Fprintf(&b, " Workload: %q, WorkloadOptions: %s,", s.Workload, strings.TrimPrefix(fmt.Sprintf("%#v", s.WorkloadOptions), "scenario."))
	}
	if s.Dir != "" {
		fmt.Fprintf(&b, " Dir: %q,", s.Dir)
	}
	b.WriteString("\n")
	for _, look := range s.Inspections {
		fmt.Fprintf(&b, "// Inspections: %s; add it by hand\n", look.Name)
	}
	if d := s.Ending.Diagnosis; d != nil {
		fmt.Fprintf(&b, "// Diagnosis: the remedy of %s was followed; add it by hand\n", d.ID)
	}
	if s.Start.Inventory != nil {
		fmt.Fprintf(&b, "// Inventory: %q; add it by hand\n", s.Start.Inventory.Path)
	}
	if s.Start.Capture != nil {
		fmt.Fprintf(&b, "// Capture: %q; add it by hand\n", s.Start.Capture.Path)
	}
	if s.FinalState != nil {
		b.WriteString("// FinalState: it was compared with that of the sweep's uninterrupted run\n")
	}
	b.WriteString("},\n}\n")
	out, err := format.Source([]byte(b.String()))
	if err != nil {
		return b.String()
	}
	_, rest, _ := strings.Cut(string(out), "[]Scenario{\n")
	return strings.TrimSuffix(rest, "}\n")
}

func (s Start) startSource() string {
	var parts []string
	if s.Hosts != 0 {
		parts = append(parts, fmt.Sprintf("Hosts: %d", s.Hosts))
	}
	if s.Spares != 0 {
		parts = append(parts, fmt.Sprintf("Spares: %d", s.Spares))
	}
	if s.Infra {
		parts = append(parts, "Infra: true")
	}
	if s.Stale > 0 {
		parts = append(parts, fmt.Sprintf("Stale: %d", s.Stale))
	}
	if s.Hold {
		parts = append(parts, "Hold: true")
	}
	if s.Vars != "" {
		parts = append(parts, fmt.Sprintf("Vars: %q", s.Vars))
	}
	if s.Blank {
		parts = append(parts, "Blank: true")
	}
	if s.Disks {
		parts = append(parts, "Disks: true")
	}
	if s.Points {
		parts = append(parts, "Points: true")
	}
	if s.Waste != 0 {
		parts = append(parts, fmt.Sprintf("Waste: %d", s.Waste))
	}
	if s.Etcd != "" {
		parts = append(parts, fmt.Sprintf("Etcd: %q", s.Etcd))
	}
	if s.Users {
		parts = append(parts, "Users: true")
	}
	if s.ForScripts {
		parts = append(parts, "ForScripts: true")
	}
	if s.Deputy {
		parts = append(parts, "Deputy: true")
	}
	if len(s.Before) > 0 {
		parts = append(parts, fmt.Sprintf("Before: %#v", s.Before))
	}
	if s.Group != "" {
		parts = append(parts, fmt.Sprintf("Group: %q", s.Group))
	}
	if len(s.SpareHosts) > 0 {
		parts = append(parts, fmt.Sprintf("SpareHosts: %#v", s.SpareHosts))
	}
	if s.Layout != "" {
		parts = append(parts, fmt.Sprintf("Layout: %q", s.Layout))
	}
	if s.Postgres != nil {
		parts = append(parts, fmt.Sprintf("Postgres: %#v", s.Postgres))
	}
	if s.Snapshot != "" {
		parts = append(parts, fmt.Sprintf("Snapshot: %q", s.Snapshot))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Start{" + strings.Join(parts, ", ") + "}"
}

func atSource(a moment.At) string {
	return fmt.Sprintf("At{Step: %q, State: %q, Nth: %d}", a.Step, a.State, a.Nth)
}

func (e Ending) endingSource() string {
	var parts []string
	if e.Killed {
		parts = append(parts, "Killed: true")
	}
	if e.MayDie {
		parts = append(parts, "MayDie: true")
	}
	if e.Statuses != nil {
		parts = append(parts, fmt.Sprintf("Statuses: %#v", e.Statuses))
	}
	if e.Says != "" {
		parts = append(parts, fmt.Sprintf("Says: %q", e.Says))
	}
	if e.Untouched {
		parts = append(parts, "Untouched: true")
	}
	if e.Then != nil {
		parts = append(parts, fmt.Sprintf("Then: %#v", e.Then))
	}
	if e.Reruns {
		parts = append(parts, "Reruns: true")
	}
	if e.MayStop {
		parts = append(parts, "MayStop: true")
	}
	return "Ending{" + strings.Join(parts, ", ") + "}"
}
