package runbook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ForApply returns the procedure of etcdrill's own target apply. It is not for a user's program.
func ForApply(call procedure.Apply) reconcile.Procedure {
	a := &application{options: call}
	book := &definition{list: a.listCommands, target: sop.Target{Name: call.String()}}
	a.execution = &execution{book: book, call: target.Call{Title: call.String(), Began: call.Began, Soak: call.Soak}}
	return a
}

// An application is one call of apply: a runbook whose list is a reconcile.Comparison.
//
// The inventory and the cluster say what remains to be done, so its record only keeps the review valid. A record
// that does not fit is replaced, and the new list needs a new review.
type application struct {
	*execution
	options procedure.Apply

	review  review
	basis   view.View // what was compared, with the inventory as the user has written it
	waived  []plan.Safeguard
	planned map[reconcile.Kind]forecast
}

// A review is what the user agrees to. The record has it as the answer to a question.
type review struct {
	reconcile.Comparison
	Inventory string `json:"inventory"` // its digest
}

const reviewQuestion = "differences"

func (a *application) listCommands(r *Runbook) {
	text, _ := json.Marshal(a.review) // it has only strings
	r.ask(reviewQuestion, nil, func(view.View) ([]string, error) { return []string{string(text)}, nil })
	for _, change := range a.review.Changes {
		r.Run(change.Command[0], change.Command[1:]...)
	}
}

func (a *application) isAbandoned() bool { return a.options.Resume == target.ResumeAbandon }

// Open implements engine.Sequence.
func (a *application) Open(ctx context.Context, site *observe.Observer, v view.View, explain engine.Explainer) (plan.Procedure, error) {
	*a = application{execution: a.execution, options: a.options}
	a.site = site
	site.Edit = "none"
	v.Inventory.LoadedInventory.Inventory.Freeze()
	if a.isAbandoned() {
		a.call.Resume = target.ResumeAbandon
		return a.execution.Open(ctx, site, v, explain)
	}
	continues, err := a.continueRecord(ctx, v)
	if err == nil && !continues {
		err = a.compareAnew(ctx, explain)
	}
	return recheck{a}, err
}

// continueRecord opens the list of an unfinished run, if that is still the one for this inventory and this site.
func (a *application) continueRecord(ctx context.Context, v view.View) (continues bool, err error) {
	recorded, isRecorded := a.recordedReview()
	if !isRecorded || a.options.Resume != "" || recorded.Inventory != reconcile.InventoryDigest(v) {
		return false, nil
	}
	if a.basis, err = a.observeSite(ctx, recorded.Leaving); err != nil {
		return false, err
	}
	a.review = recorded
	if a.checkCovers(a.basis) != nil {
		return false, nil
	}
	a.call.Resume = ""
	withoutForecast := func(context.Context, plan.Procedure) (plan.Plan, view.View, error) {
		return plan.Plan{}, view.View{}, errNotRun
	}
	_, err = a.execution.Open(ctx, a.site, a.basis, withoutForecast)
	if refusal, isRefusal := errors.AsType[*plan.Refusal](err); isRefusal && refusal.Safeguard == safeguard.RunbookRecord {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, a.require(reconcile.Protections())
}

func (a *application) recordedReview() (recorded review, isRecorded bool) {
	record, err := a.site.StateDir().ReadRunbook(a.name())
	if err != nil || record == nil || len(record.Answers[reviewQuestion]) != 1 {
		return recorded, false
	}
	err = json.Unmarshal([]byte(record.Answers[reviewQuestion][0]), &recorded)
	return recorded, err == nil
}

// compareAnew opens the list for the differences that there are now, and checks all of it.
func (a *application) compareAnew(ctx context.Context, explain engine.Explainer) error {
	late := a.site.Now().Add(a.site.Deadlines[plan.Electing])
	err := a.compare(ctx)
	for a.mayNeedTime(err) && a.site.Now().Before(late) {
		if err = wait.Sleep(ctx, observe.ProgressGap); err == nil {
			err = a.compare(ctx)
		}
	}
	if err != nil {
		return err
	}
	a.call.Resume = target.ResumeStartOver
	return a.openWithForecasts(ctx, explain)
}

// mayNeedTime reports whether a comparison has met an election, or a member that is starting.
func (a *application) mayNeedTime(err error) bool {
	hasFailed := err != nil && !errors.Is(err, plan.ErrRefused)
	if hasFailed || !a.basis.Exists() {
		return false
	}
	isElecting := !a.basis.Linear && a.basis.Votes().HasQuorum()
	return isElecting || step.RunningMembersAnswer(a.basis) != nil
}

// compare finds the differences, and refuses an inventory that may be wrong.
func (a *application) compare(ctx context.Context) error {
	a.review, a.waived = review{}, nil
	members, err := a.site.Observe(ctx, fact.Scope(reconcile.Asks)) // it logs in, although root's password differs
	if err != nil {
		return err
	}
	if a.basis, err = a.observeSite(ctx, reconcile.LeavingHosts(members)); err != nil {
		return err
	}
	comparison, err := reconcile.Compare(a.basis, a.options.MayCreate)
	if err != nil {
		return err
	}
	a.review = review{Comparison: comparison, Inventory: reconcile.InventoryDigest(a.basis)}
	if len(comparison.Changes) > 0 {
		a.basis = a.site.WithEveryScope(ctx, a.basis)
	}
	return a.require(reconcile.Safeguards(a.basis, comparison))
}

func (a *application) observeSite(ctx context.Context, leaving []string) (view.View, error) {
	scope := fact.Scope(fact.EveryHost, fact.Subjects(leaving), reconcile.Asks)
	v, err := a.site.Observe(ctx, scope)
	if err != nil {
		return v, err
	}
	return a.site.Observe(ctx, fact.Add(scope, fact.OnlyMissing)) // the files of a host say what else to ask it
}

// require returns the first refusal that is not waived. The run journals the others.
func (a *application) require(needs []plan.Safeguard) error {
	waivers := a.site.AsLastRun().Run().Waived
	for _, need := range needs {
		found := need.Holds(a.basis)
		if why := plan.UnwaivedError(need, found, waivers); why != nil {
			return plan.RefusalOfCheck(need, why, needs, a.basis, waivers)
		}
		if found != nil {
			need.Holds = func(view.View) error { return found }
			a.waived = append(a.waived, need)
		}
	}
	return nil
}

// checkCovers returns an error if the site has got differences that nobody has reviewed.
func (a *application) checkCovers(v view.View) error {
	now, err := reconcile.Compare(v, false)
	if err != nil { // no member answers, and the next command says whether it can go on
		return nil //nolint:nilerr // see above
	}
	if others := a.review.Uncovered(now); len(others) > 0 {
		return fmt.Errorf("%w: the site has new differences: %s", engine.ErrPlanChanged, strings.Join(others, "; "))
	}
	return nil
}

// A recheck is the part that decides whether apply begins. The engine plans it again when it has the lock.
type recheck struct{ a *application }

func (r recheck) String() string     { return r.a.String() }
func (r recheck) Asks(s *view.Scope) { reconcile.Asks(s) }

func (r recheck) Plan(v view.View) (plan.Plan, error) {
	pl := plan.Plan{Needs: r.a.waived, Reached: r.a.waived, NoCluster: !v.Linear}
	return pl, r.a.checkCovers(v)
}

// RunParts implements engine.Sequence.
func (a *application) RunParts(ctx context.Context, v view.View, parts engine.Parts) error {
	if err := a.execution.RunParts(ctx, v, stagedParts{parts, a}); err != nil || len(a.review.Changes) == 0 {
		return err
	}
	return a.checkNothingDiffers(ctx)
}

func (a *application) checkNothingDiffers(ctx context.Context) error {
	if err := a.useHosts(ctx, a.ownHosts()); err != nil {
		return err
	}
	v, err := a.site.Observe(ctx, fact.Scope(fact.EveryHost, reconcile.Asks))
	if err != nil {
		return err
	}
	left, err := reconcile.Compare(v, false)
	if err != nil || len(left.Changes) == 0 {
		return err
	}
	return fmt.Errorf("all commands have run, and differences remain, which need a new review: %s",
		strings.Join(linesOf(left.Changes), "; "))
}

// stagedParts gives each command the hosts that are members at its turn.
type stagedParts struct {
	engine.Parts
	a *application
}

func (s stagedParts) Do(ctx context.Context, p plan.Procedure) (hasActed bool, err error) {
	kind := s.a.kindOf(p)
	if err := s.a.useHosts(ctx, s.a.review.HostsFor(s.a.basis, kind)); err != nil {
		return false, err
	}
	return s.Parts.Do(ctx, asCommandFor(kind, p))
}

func asCommandFor(kind reconcile.Kind, p plan.Procedure) plan.Procedure {
	if kind == reconcile.Members {
		return afterInventoryEdit{p}
	}
	return p
}

// afterInventoryEdit is a change of members that the inventory has already. So it has no stages for the
// inventory, and its way back is the earlier inventory, without which no command could take it.
type afterInventoryEdit struct{ plan.Procedure }

func (p afterInventoryEdit) Unwrap() plan.Procedure { return p.Procedure }

func (p afterInventoryEdit) Plan(v view.View) (plan.Plan, error) {
	pl, err := p.Procedure.Plan(v)
	editsHost := func(s plan.Step) bool { return s.ID != plan.StepAddToInventory && s.ID != plan.StepRemoveFromInventory }
	pl.Stages = slices.DeleteFunc(pl.Stages, func(s plan.Stage) bool { return !slices.ContainsFunc(s.Steps, editsHost) })
	pl.GiveUp = advice.Command{}
	return pl, err
}

// kindOf returns the kind of the change that a procedure makes. No target is in a list twice.
func (a *application) kindOf(p plan.Procedure) reconcile.Kind {
	at := slices.IndexFunc(a.review.Changes, func(c reconcile.Change) bool { return c.Command[0] == plan.TargetOf(p) })
	return a.review.Changes[at].Kind
}

func (a *application) ownHosts() []inventory.Host {
	return a.basis.Inventory.LoadedInventory.Group.Hosts
}

// useHosts makes the next runs see other hosts in the inventory's group. An observation takes its inventory from
// the last one, unless the files have changed, and those of a frozen inventory never have.
func (a *application) useHosts(ctx context.Context, hosts []inventory.Host) error {
	own := a.basis.Inventory.LoadedInventory
	var state observe.RunState
	state.Inventory.Store(&view.ParsedInventory{Inventory: own.Inventory, Group: own.Group.WithHosts(hosts), Findings: own.Findings})
	_, err := a.site.During(&state).Observe(ctx, view.Scope{})
	return err
}
