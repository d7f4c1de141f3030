package sop_test

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
)

func TestExitStatus(t *testing.T) {
	refusal := &sop.Refusal{Safeguard: "spare"}
	for _, c := range []struct {
		err       error
		unchanged int
		changed   int
	}{
		{nil, 0, 0},
		{errAny, 1, 1},
		{refusal, 3, 1},
		{fmt.Errorf("wrapped: %w", refusal), 3, 1},
		{sop.ErrPlanChanged, 3, 1},
		{sop.ErrInventory, 2, 1},
		{sop.ErrGround, 5, 5},
		{sop.ErrUndecided, 4, 4},
		{context.Canceled, 130, 130},
		{sop.ErrInterrupted, 130, 130},
		{fmt.Errorf("%w, and %w", sop.ErrUndecided, context.Canceled), 4, 4},
		{fmt.Errorf("%w: %w", sop.ErrGround, context.Canceled), 130, 130},
		{context.DeadlineExceeded, 1, 1},
	} {
		require.Equal(t, c.unchanged, sop.ExitStatus(c.err, false), "%v", c.err)
		require.Equal(t, c.changed, sop.ExitStatus(c.err, true), "%v", c.err)
	}
}

func TestRefusalText(t *testing.T) {
	r := &sop.Refusal{Safeguard: "spare", Host: "10.10.10.11", Found: "2 of 3 voters would be left, which is a text that is longer than one line can be",
		Needed: "one that may fail", Show: "etcdctl endpoint status --cluster", Hint: "add a member first", Risk: "nothing may fail", Changed: true}
	require.Equal(t, `refused by safeguard spare on 10.10.10.11, after changes were made
  found    2 of 3 voters would be left, which is a text that is longer than one
           line can be
  needed   one that may fail
  see      etcdctl endpoint status --cluster
  instead  add a member first
  waiving  -waive=spare -reason=TEXT skips this check. Risk: nothing may fail
`, r.Text())
	require.NotContains(t, (&sop.Refusal{Safeguard: "quorum", Found: "x"}).Text(), "waive")
}

func holds(sop.View) error { return nil }
func is(sop.View) error    { return errAny }
func add(h string) sop.Plan {
	return sop.Plan{GiveUp: "removeMember " + h, Stages: []sop.Stage{{Title: "s", Steps: []sop.Step{
		{Title: "save a snapshot", Until: holds, Act: sop.SaveSnapshot{}},
		{Title: "add as learner", Until: is, Act: sop.AddLearner{Host: h}},
		{Title: "wait", Host: h, Until: is},
		{Title: "promote to voter", Until: is, Act: sop.Promote{Host: h}},
	}}}}
}

// planned is a procedure with a fixed plan.
type planned struct{ plan sop.Plan }

func (planned) String() string                    { return "addMember 10.10.10.13" }
func (p planned) Plan(sop.View) (sop.Plan, error) { return p.plan, nil }

func TestEnding(t *testing.T) {
	const h = "10.10.10.13"
	ending := func(err error, res sop.Result) string {
		return sop.Ending{Procedure: planned{res.Plan}, Err: err, Result: res, Command: "go tool mage addMember " + h, Prefix: "go tool mage ", Now: time.Unix(0, 0)}.Text()
	}
	changed := func(v sop.View) sop.Result { return sop.Result{Plan: add(h), View: v, Changed: true} }

	require.Equal(t, "Safe to walk away: the goal is reached.\n", ending(nil, changed(cluster(3, 0, 0))))
	// A member can crash between the last check and its promotion.
	require.Contains(t, ending(nil, changed(cluster(4, 1, 0))), "NOT safe to walk away: the goal is reached, but only 3 of 4 voters answer")
	require.Contains(t, ending(nil, changed(cluster(5, 1, 0))), "Safe to walk away: the goal is reached. Only 4 of 5 voters answer, and 1 may")

	text := ending(&sop.Refusal{Safeguard: "no-alarm", Found: "an alarm"}, sop.Result{Plan: add(h), View: cluster(3, 0, 0)})
	require.Contains(t, text, "Safe to walk away: nothing was changed.\n")
	require.Contains(t, text, "Later:   go tool mage addMember 10.10.10.13   # refused by no-alarm until that is repaired\n")
	require.NotContains(t, text, "Give up")

	pends := sop.Result{Plan: add(h), View: cluster(3, 0, 1)} // a learner from an earlier run
	pends.Plan.Subjects = []string{h}
	text = ending(&sop.Refusal{Safeguard: "no-alarm", Found: "an alarm"}, pends)
	require.Contains(t, text, "Safe to walk away: nothing was changed")
	require.Contains(t, text, "Give up: go tool mage removeMember 10.10.10.13\n         $ ")

	text = ending(context.Canceled, changed(cluster(3, 0, 1)))
	require.Contains(t, text, "interrupted: it stopped before the next change\n")
	require.Contains(t, text, "Safe to walk away: 3 of 3 voters answer; a learner is pending")
	require.Contains(t, text, "Pending: add as learner, and 2 more\n")
	require.Contains(t, text, "Go on:   go tool mage addMember 10.10.10.13\n         $ etcdctl member add ")
	require.Contains(t, text, "Give up: go tool mage removeMember 10.10.10.13\n         $ ")
	require.Contains(t, text, "$ etcdctl member promote 4\n")

	require.Contains(t, ending(errAny, changed(cluster(3, 1, 0))), "NOT safe to walk away: 2 of 3 voters answer, and none may fail.")
	require.Contains(t, ending(errAny, changed(cluster(3, 2, 0))), "NOT safe to walk away: 1 of 3 voters answer, which is not a quorum")
	require.Contains(t, ending(errAny, changed(sop.View{})), "NOT safe to walk away: changes were made, and the cluster has not been checked")
	require.Contains(t, ending(sop.ErrUndecided, changed(cluster(3, 0, 0))), "NOT safe to walk away: a change was sent, and it is not yet known")
	require.Contains(t, ending(errAny, changed(cluster(5, 0, 0))), "Safe to walk away: 5 of 5 voters answer, and 2 may fail.")
	require.Contains(t, ending(errAny, sop.Result{}), "The run has ended, and nothing was changed.")
	require.Contains(t, ending(errAny, sop.Result{View: cluster(3, 2, 0)}), "NOT safe to walk away: nothing was changed, but 1 of 3 voters answer")

	on := changed(cluster(3, 0, 0))
	on.View.Wanted.Name = "etcd"
	on.View.Looks[0].Auth = &sop.AuthState{On: true}
	require.Contains(t, sop.Ending{Procedure: sop.EnableAuth{}, Err: errAny, Result: on}.Text(), "NOT safe to walk away: authentication may be enabled")

	down := sop.Result{Plan: add(h), View: cluster(0, 0, 0), Changed: true}
	down.Plan.NoCluster, down.View.Wanted.Name = true, "etcd"
	require.Contains(t, ending(errAny, down), "NOT safe to walk away: 3 steps remain. etcd is unavailable on these hosts")

	require.Regexp(t, `addMember 10\.10\.10\.13 -expect=[0-9a-f]{12}   # after you have reviewed it\n`, ending(sop.ErrPlanChanged, sop.Result{View: cluster(3, 0, 0)}))

	lost := sop.Result{Plan: sop.Plan{Consent: &sop.Consent{Code: "1f"}}, View: cluster(3, 0, 0)}
	err := sop.Agreement{Out: io.Discard}.Ask(t.Context(), *lost.Plan.Consent)
	require.Contains(t, ending(err, lost), "Go on:   go tool mage addMember 10.10.10.13 -confirm=1f\n")
	err = sop.Agreement{Out: io.Discard, Given: "2f"}.Ask(t.Context(), *lost.Plan.Consent)
	require.NotContains(t, ending(err, lost), "1f\n")
}
