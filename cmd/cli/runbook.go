package cli

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// What the front end does only for a target from package sop/runbook.

func runbookOf(p plan.Procedure) (target.RunningRunbook, bool) {
	return plan.ProcedureAs[target.RunningRunbook](p)
}

// forgetResume keeps the advice after a run from repeating a -resume that has taken effect. With it, the
// next run would start over, or skip another step.
func (s *session) forgetResume(p plan.Procedure) {
	if book, isRunbook := runbookOf(p); !isRunbook || !book.HasResumed() {
		return
	}
	isResume := func(word string) bool { return word == "-resume="+s.call.Text("resume") }
	s.command = s.prefix() + command.Quoted(slices.DeleteFunc(command.Lasting(s.Args[1:]), isResume)...)
}

// dryRunRefusal gives the dry run of a runbook the exit status of its real run. That of any other procedure
// exits with 0 once it has a plan.
func dryRunRefusal(p plan.Procedure, refusals []*plan.Refusal) error {
	if _, isRunbook := runbookOf(p); !isRunbook || len(refusals) == 0 {
		return nil
	}
	return exitf(output.ExitRefused, "a run would be refused by safeguard %s", refusals[0].Safeguard)
}

// rehearsalRefusal is dryRunRefusal for a rehearsal that production would not begin.
func rehearsalRefusal(p plan.Procedure, production *rehearse.Production) error {
	if _, isRunbook := runbookOf(p); !isRunbook || production == nil {
		return nil
	}
	switch pre := production.Preflight; pre.Status {
	case output.ExitRefused:
		return exitf(pre.Status, "a run would be refused by safeguard %s", pre.Safeguard)
	case output.ExitUsage:
		return exitf(pre.Status, "a run would not begin")
	}
	return nil
}

// readForTwin adds the keys, users and roles that a runbook needs in its twin.
func readForTwin(ctx context.Context, p plan.Procedure, production *rehearse.Production) error {
	book, isRunbook := runbookOf(p)
	if !isRunbook || production == nil {
		return nil
	}
	data, err := book.ReadForTwin(ctx)
	production.TwinData = data
	return err
}
