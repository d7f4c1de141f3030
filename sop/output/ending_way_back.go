package output

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/wayback"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// wayBackText returns the line that says how to give up a run that began with a plan. limits says what that
// does not bring back, or why there is no such line.
func (o Ending) wayBackText(began plan.Plan) (limits, giveUp string) {
	v := o.Result.View
	if o.Err == nil || o.onlyPostgresRemains() {
		return "", ""
	}
	if !o.Result.Changed && !o.subjectIsJoining() && (began.Empty() || !procedure.IsResumed(o.Procedure, v)) {
		return "", ""
	}
	back := wayback.WayBackOf(o.Procedure, began, o.Result.Plan, v)
	label := "No way back to "
	if back.Command.IsCall() {
		call, r := acceptedCall(wayback.AfterRun(o.Procedure, began, v), withInventoryMode(v, back.Command))
		if r != nil {
			const format = "A rollback with %s is not possible now. Safeguard %s would refuse it: %s"
			return textfmt.WrapText("", "  ", fmt.Sprintf(format, call.Target, r.Safeguard, r.Found)), ""
		}
		giveUp = "Give up: " + plan.FormatCommand(o.Caller, v, call) + "\n"
		label = "Giving up does not bring back "
	}
	if len(back.Lost) > 0 {
		limits = textfmt.WrapText("", "  ", label+strings.Join(back.Lost, "; nor ")+".")
	}
	return limits, giveUp
}

// withInventoryMode lets a call leave the inventory to the user, if the run did.
func withInventoryMode(v view.View, call advice.Command) advice.Command {
	editsInventory := call.Calls(advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetMigrate)
	isLeftToUser := v.Inventory.Edit == "none" || v.Inventory.Edit == "patch"
	if editsInventory && isLeftToUser && !call.Has(advice.FlagInventory) {
		return call.WithValue(advice.FlagInventory, v.Inventory.Edit)
	}
	return call
}

// acceptedCall gives a way back the options that it needs. It returns a refusal that remains.
func acceptedCall(v view.View, call advice.Command) (advice.Command, *plan.Refusal) {
	if len(v.Hosts) == 0 { // safeguards need the facts of the hosts
		return call, nil
	}
	assumed := []string{safeguard.KnownHost} // the next run knows the host from this run's journal
	var tried []string
	for {
		r := predict.Refusal(v, call, assumed...)
		switch {
		case r == nil || slices.Contains(tried, r.Safeguard):
			return call, r
		case r.Host != "" && lacksMemberFacts(v, r.Host):
			assumed = append(assumed, r.Safeguard)
		case r.Safeguard == safeguard.VotersAnswer && isAwaited(v, call):
			assumed = append(assumed, r.Safeguard)
		case r.Safeguard == safeguard.EtcdClean:
			call = call.WithValue(advice.FlagClean, "true")
		case r.Safeguard == safeguard.ReferencesReachable:
			call = step.SkippingClients(v, call, call.Operand())
		case r.Safeguard == safeguard.Spare && v.Votes().Dead == 0: // the run began with so few working voters
			call = call.WithWaivers(procedure.GiveUpReason, safeguard.Spare)
		}
		tried = append(tried, r.Safeguard)
	}
}

// lacksMemberFacts reports whether the directories and packages of a host were not read, as on a former member
// that has left the inventory. It may still be observed as a client.
func lacksMemberFacts(v view.View, name string) bool {
	h, isObserved := v.Host(name)
	_, isWanted := v.Wanted.Host(name)
	isOnlyClient := h.Reachable() && !isWanted && !v.IsSubject(name) && !v.IsMemberHost(name)
	return !isObserved || isOnlyClient
}

// isAwaited reports whether a call would first wait for a member that the run has just restarted.
func isAwaited(v view.View, call advice.Command) bool {
	p, isKnown := predict.ProcedureOf(call, v)
	return isKnown && plan.TraitsOf(p).Awaits(v) != nil
}
