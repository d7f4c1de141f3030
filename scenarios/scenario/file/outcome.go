package file

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/mistake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
)

// The values of expect.outcome.
const (
	completesOutcome = "completes"
	survivesOutcome  = "completes-or-stops"
	stopsOutcome     = "stops"
	killedOutcome    = "killed"
	refusedOutcome   = "refused"
)

func outcomeNames() []string {
	return []string{completesOutcome, survivesOutcome, stopsOutcome, killedOutcome, refusedOutcome}
}

// applyOutcome completes the ending for expect.outcome.
func (f *reader) applyOutcome() {
	if f.outcome == "" {
		return
	}
	e, n := &f.sc.Ending, f.at["outcome"]
	if f.at["exit-status"] != nil || (f.at["refusal"] != nil && f.outcome != refusedOutcome) {
		f.fail(n, "outcome, exit-status and refusal each set the exit status; keep one of them")
	}
	switch f.outcome {
	case completesOutcome:
		e.Statuses = []int{output.ExitOK}
	case survivesOutcome:
		e.Statuses = scenario.Survives().Statuses
	case stopsOutcome:
		e.Statuses = scenario.Stops().Statuses
	case killedOutcome:
		e.Killed = true
		kills := func(k scenario.Strike) bool { return k.Fault.Kind() == fault.KillOperator().Kind() }
		if len(f.errs) == 0 && !slices.ContainsFunc(f.sc.Strikes, kills) {
			f.fail(n, "no fault kills the command; add kill-operator@STEP to faults, or expect the outcome %s", survivesOutcome)
		}
	}
}

// statusCommand is the command whose report expect.diagnosis is about.
const statusCommand = "status -json"

// diagnosis reads expect.diagnosis: an ID, or a mapping.
func (f *reader) diagnosis() {
	n := f.at["diagnosis"]
	if n == nil {
		return
	}
	d := &scenario.DiagnosisTest{}
	readID := func(n *yaml.Node) { d.ID = f.oneOf(diagnose.DiagnosisIDs(), n, "diagnosis") }
	errs := len(f.errs)
	if n.Kind == yaml.MappingNode {
		f.mapping(n, yamlKeys{
			"id":           readID,
			"message":      func(n *yaml.Node) { d.Message = f.text(n) },
			"loses-writes": func(n *yaml.Node) { d.Loses = f.boolean(n) },
		})
	} else {
		readID(n)
	}
	if d.ID == "" && len(f.errs) == errs {
		f.fail(n, "the id of the diagnosis is missing")
	}
	for _, k := range f.sc.Strikes {
		if host := mistake.HostRemovedBy(k.Fault); host != "" {
			d.Removed = host
		}
	}
	endsWithRerun := f.sc.Ending.Reruns && len(f.sc.Ending.Then) == 0
	if f.lastCommand() != statusCommand || endsWithRerun {
		f.fail(n, "a diagnosis comes from status; make %q the last command, under run or after", statusCommand)
	}
	f.sc.Ending.Diagnosis = d
}

func (f *reader) lastCommand() string {
	all := scenario.Commands(f.sc)
	return all[len(all)-1]
}

// namedChecksKey is where reader.at has expect.checks, because checks is also a key of the file.
const namedChecksKey = "expect.checks"

func (f *reader) namedChecks() {
	f.terms(namedChecksKey, scenario.CheckTerms())
	if len(f.sc.NamedChecks) > 0 && scenario.ProcedureOf(f.lastCommand()).EndsCluster {
		f.fail(f.at[namedChecksKey], "these checks ask the members, and the last command leaves none running")
	}
}

// terms reads a list of NAME or NAME=VALUE.
func (f *reader) terms(key string, known []scenario.Term) {
	items := f.items(key)
	applied := make([]scenario.Term, len(items))
	for i, n := range items {
		written := f.text(n)
		if written == "" {
			continue
		}
		var err error
		if applied[i], err = scenario.ApplyTerm(&f.sc, known, written); err != nil {
			f.fail(n, "%v", err)
		}
	}
	for i, n := range items { // a term may need a later one
		if err := applied[i].CheckNeeds(&f.sc); err != nil {
			f.fail(n, "%v", err)
		}
	}
}
