package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// showPlan prints the plan of a procedure.
func (s *session) showPlan(ctx context.Context, p plan.Procedure) error {
	r := &engine.Runner{Site: s.site, Waive: waived(s.call), Poll: 50 * time.Millisecond}
	explain := r.Explain
	if s.call.Bool("sudo") {
		explain = r.ExplainFully
	}
	plan, v, err := explain(ctx, p)
	res := engine.Result{Plan: plan, View: v}
	fail := func(err error) error { return s.finish(p, res, err) }
	if v.Wanted.Name != "" {
		s.printHeader(v)
	}
	if err != nil {
		return fail(err)
	}
	hash := engine.DigestOf(p, plan, v)
	patch, err := plan.Patch(v)
	if err != nil {
		return fail(err)
	}
	if s.call.Bool("json") {
		rec := dryRunRecord{PlanRecord: plan.Record(p.String(), v, r.Waive...)}
		rec.Hash = hash
		rec.Patch = patch
		rec.Outlook, _ = outlookOf(p)
		if err := s.printJSON(rec); err != nil {
			return fail(err)
		}
	} else {
		hint := "; details: -verbose"
		if s.call.Bool("verbose") || plan.Empty() {
			hint = ""
		}
		fmt.Fprintf(s.Stdout, "plan of %s (dry run: nothing is changed%s)\n", p, hint)
		fmt.Fprint(s.Stdout, s.dryRunText(p, plan, v), patch, s.planEnding(plan, hash))
		fmt.Fprint(s.Stderr, s.resolutionText(p, res, plan.Objections(v, r.Waive...)))
	}
	switch reviewed := s.call.Text("expect"); {
	case reviewed == "", reviewed == hash, reviewed == plan.Digest(v):
	case hash == "":
		return failed(errors.New("-expect cannot be checked, because only root can read a part of this plan; add -sudo"))
	default:
		return failed(fmt.Errorf("%w: %s was reviewed, but the current plan is %s", engine.ErrPlanChanged, reviewed, hash))
	}
	return dryRunRefusal(p, plan.Objections(v, r.Waive...))
}

// resolutionText says how to resolve the first refusal that a dry run has shown.
func (s *session) resolutionText(p plan.Procedure, res engine.Result, refusals []*plan.Refusal) string {
	if len(refusals) == 0 {
		return ""
	}
	which := "the refusal"
	if len(refusals) > 1 {
		which = "the first refusal"
	}
	return "\nTo resolve " + which + ":\n" + s.ending(p, res, refusals[0]).ResolutionText()
}

// A dryRunRecord is the output of -plan -json.
type dryRunRecord struct {
	plan.PlanRecord
	plan.Outlook
}

func outlookOf(p plan.Procedure) (_ plan.Outlook, isList bool) {
	if list, isList := plan.ProcedureAs[engine.Sequence](p); isList {
		return list.Outlook(), true
	}
	return plan.Outlook{}, false
}

// dryRunText is planText, with the last lines of a list if the procedure is one.
func (s *session) dryRunText(p plan.Procedure, pl plan.Plan, v view.View) string {
	if outlook, isList := outlookOf(p); isList {
		return pl.ListText(v, outlook, s.call.Bool("verbose"), waived(s.call)...)
	}
	return s.planText(pl, v)
}

// planText is the plan for a reviewer, or with -verbose every step with its manual command.
func (s *session) planText(plan plan.Plan, v view.View) string {
	if s.call.Bool("verbose") || plan.Empty() {
		return plan.Details(v, waived(s.call)...)
	}
	return plan.Summary(v, waived(s.call)...)
}

// planEnding returns the commands that can follow a dry run.
func (s *session) planEnding(plan plan.Plan, hash string) string {
	if plan.Empty() {
		return ""
	}
	var b strings.Builder
	if !s.call.Bool("sudo") {
		fmt.Fprintf(&b, "full check: %s\n", s.dryRunCommand(true))
	}
	if plan.Consent != nil {
		fmt.Fprintf(&b, "consent: %s\n", plan.Consent.ByHand(s.command))
	}
	if hash != "" {
		fmt.Fprintf(&b, "reviewed: %s -expect=%s\n", s.command, hash)
	}
	return b.String()
}

// dryRunCommand is the command line for a dry run of this call.
func (s *session) dryRunCommand(sudo bool) string {
	if sudo {
		return s.command + " -plan -sudo"
	}
	return s.command + " -plan"
}
