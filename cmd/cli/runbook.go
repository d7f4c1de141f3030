package cli

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// What the front end does only for a target from package sop/runbook.

func runbookOf(p sop.Procedure) (targetinfo.RunningRunbook, bool) {
	return sop.ProcedureAs[targetinfo.RunningRunbook](p)
}

// forgetResume keeps the advice after a run from repeating a -resume that has taken effect. With it, the
// next run would start over, or skip another step.
func (s *session) forgetResume(p sop.Procedure) {
	if book, isRunbook := runbookOf(p); !isRunbook || !book.HasResumed() {
		return
	}
	isResume := func(word string) bool { return word == "-resume="+s.call.Text("resume") }
	s.command = s.prefix() + command.Quoted(slices.DeleteFunc(command.Lasting(s.Args[1:]), isResume)...)
}

// dryRunRefusal gives the dry run of a runbook the exit status of its real run. That of any other procedure
// exits with 0 once it has a plan.
func dryRunRefusal(p sop.Procedure, refusals []*sop.Refusal) error {
	if _, isRunbook := runbookOf(p); !isRunbook || len(refusals) == 0 {
		return nil
	}
	return exitf(sop.ExitRefused, "a run would be refused by safeguard %s", refusals[0].Safeguard)
}

// rehearsalRefusal is dryRunRefusal for a rehearsal that production would not begin.
func rehearsalRefusal(p sop.Procedure, production *scenarios.Production) error {
	if _, isRunbook := runbookOf(p); !isRunbook || production == nil {
		return nil
	}
	switch pre := production.Preflight; pre.Status {
	case sop.ExitRefused:
		return exitf(pre.Status, "a run would be refused by safeguard %s", pre.Safeguard)
	case sop.ExitUsage:
		return exitf(pre.Status, "a run would not begin")
	}
	return nil
}

// readForTwin adds the keys, users and roles that a runbook needs in its twin.
func readForTwin(ctx context.Context, p sop.Procedure, production *scenarios.Production) error {
	book, isRunbook := runbookOf(p)
	if !isRunbook || production == nil {
		return nil
	}
	data, err := book.ReadForTwin(ctx)
	*targetinfo.TwinDataOf(production) = data
	return err
}
