package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An undoOutcome is the result of a rollback.
type undoOutcome struct {
	text        string
	clientsWork bool // they were probed afterwards, and none is locked out
}

const notRolledBack = "The change is not rolled back, because "

func rolledBack(name string, c statedir.Change) string {
	if !replacesAnything(c) {
		return "etcd was started again on " + name
	}
	return fmt.Sprintf("The change is rolled back on %s (%s)", name, strings.Join(replacedParts(c), ", "))
}

// replacedParts names what a change has replaced.
func replacedParts(c statedir.Change) (parts []string) {
	for _, f := range c.Files {
		parts = append(parts, f.Path)
	}
	if c.Version != "" {
		parts = append(parts, "the binary of etcd "+c.Version)
	}
	if c.PeerURL != "" {
		parts = append(parts, "the peer URL")
	}
	return parts
}

// withClientOutcome probes the clients after a rollback, and adds the result to its description.
func (r rollback) withClientOutcome(ctx context.Context, name string, c statedir.Change, v view.View, outcome string) (undoOutcome, error) {
	_, lockout, err := r.clients.checkAfter(ctx, name, c.Clients, v)
	if lockout != nil {
		outcome += ". Even so, " + lockout.Found
	}
	return undoOutcome{outcome, lockout == nil}, err
}

// pendingElsewhere names the other members that have changed files and were not restarted yet.
func (r rollback) pendingElsewhere(v view.View, name string) string {
	all, _ := r.observer.StateDir().Changes() // it has just been read and written
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(h string) bool {
		return h == name || pendingPart(all[h], v, h) == nil
	})
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf(". The files on %s are changed too, which takes effect at the next start of etcd there",
		strings.Join(others, ", "))
}

// refusalAfterRollback returns the refusal for a change that has failed. outcome describes its rollback.
func refusalAfterRollback(v view.View, name string, failure statedir.ChangeFailure, outcome string) error {
	failed := plan.Safeguard{Name: safeguard.MemberReturns}
	refusal := plan.Refusal{
		Host:   name,
		Found:  failure.Found + ". " + outcome,
		Needed: "a member that serves after the change",
		Show:   show.OnHost("journalctl -u %s -n 40", show.Unit()).On(v, name),
		Hint:   advice.Say("correct the cause, then run the same command again"),
	}
	if failure.Cause == statedir.StepFailed { // the member's log does not have the cause
		refusal.Needed = "a run that can go on while it has a member stopped"
		refusal.Show = advice.StatusAsRoot()
	}
	if failure.Safeguard != failed.Name {
		refusal.Show = advice.StatusAsRoot()
		failed = rules.ClientsAccepted()
		refusal.Needed = "clients that work after the change as they did before"
		refusal.Hint = advice.Say("leave out the change, or first configure the clients for it")
		if failure.Cause == statedir.CommonNameRejected {
			refusal.Hint = advice.Say("with client-cert-auth and authentication, " +
				"etcd's HTTP gateway rejects a certificate that has a common name; " +
				"give Patroni one without a common name, or leave out the change")
		}
	}
	refusal.IsFailedStep = failure.Cause == statedir.StepFailed
	return plan.AsRefusal(v, failed, &refusal)
}
