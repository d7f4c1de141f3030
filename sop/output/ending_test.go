package output_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestExitStatus(t *testing.T) {
	refusal := &plan.Refusal{Safeguard: "spare"}
	for _, c := range []struct {
		err       error
		unchanged int
		changed   int
	}{
		{nil, 0, 0},
		{fake.ErrAny, 1, 1},
		{refusal, 3, 1},
		{fmt.Errorf("wrapped: %w", refusal), 3, 1},
		{engine.ErrPlanChanged, 3, 1},
		{view.ErrInventory, 2, 1},
		{view.ErrInfrastructure, 5, 5},
		{engine.ErrUndecided, 4, 4},
		{context.Canceled, 130, 130},
		{plan.ErrInterrupted, 130, 130},
		{fmt.Errorf("%w, and %w", engine.ErrUndecided, context.Canceled), 4, 4},
		{fmt.Errorf("%w: %w", view.ErrInfrastructure, context.Canceled), 130, 130},
		{context.DeadlineExceeded, 1, 1},
	} {
		require.Equal(t, c.unchanged, output.ExitStatus(c.err, false), "%v", c.err)
		require.Equal(t, c.changed, output.ExitStatus(c.err, true), "%v", c.err)
	}
}

func TestRefusalTextOfAnEnding(t *testing.T) {
	r := &plan.Refusal{Safeguard: "spare", Host: "10.10.10.11", Found: "2 of 3 voters would be left, which is a text that is longer than one line can be",
		Needed: "one that may fail", Show: advice.Shell("etcdctl endpoint status --cluster"), Hint: advice.Say("add a member first"), Risk: "nothing may fail", Changed: true}
	require.Equal(t, `refused by safeguard spare on 10.10.10.11, after changes
  found    2 of 3 voters would be left, which is a text that is longer than one
           line can be
  needed   one that may fail
  see      etcdctl endpoint status --cluster
  instead  add a member first
  waiving  -waive=spare -reason=TEXT skips this safeguard. Risk: nothing may
           fail
`, r.Text())
	require.NotContains(t, (&plan.Refusal{Safeguard: "quorum", Found: "x"}).Text(), "waive")
}

// planned is a procedure with a fixed plan.
type planned struct{ plan plan.Plan }

func (planned) String() string                      { return "addMember 10.10.10.13" }
func (p planned) Plan(view.View) (plan.Plan, error) { return p.plan, nil }

func TestEnding(t *testing.T) {
	const h = "10.10.10.13"
	ending := func(err error, res engine.Result) string {
		return output.Ending{Procedure: planned{res.Plan}, Err: err, Result: res, Command: "go tool mage addMember " + h, Prefix: "go tool mage ", Now: time.Unix(0, 0)}.Text()
	}
	changed := func(v view.View) engine.Result { return engine.Result{Plan: fake.Add(h), View: v, Changed: true} }

	require.Equal(t, "Safe to walk away: the goal is reached.\n", ending(nil, changed(fake.ClusterView(3, 0, 0))))
	// A member can crash between the last check and its promotion.
	require.Contains(t, ending(nil, changed(fake.ClusterView(4, 1, 0))), "NOT safe to walk away: the goal is reached, but only 3 of 4 voters answer")
	require.Contains(t, ending(nil, changed(fake.ClusterView(5, 1, 0))), "Safe to walk away: the goal is reached. Only 4 of 5 voters answer, and 1 may")

	text := ending(&plan.Refusal{Safeguard: "no-alarm", Found: "an alarm"}, engine.Result{Plan: fake.Add(h), View: fake.ClusterView(3, 0, 0)})
	require.Contains(t, text, "Safe to walk away: nothing was changed.\n")
	require.Contains(t, text, "Later:   go tool mage addMember 10.10.10.13   # when the cause is removed\n")
	require.NotContains(t, text, "Give up")

	pends := engine.Result{Plan: fake.Add(h), View: fake.ClusterView(3, 0, 1)} // a learner from an earlier run
	pends.Plan.Subjects = []string{h}
	text = ending(&plan.Refusal{Safeguard: "no-alarm", Found: "an alarm"}, pends)
	require.Contains(t, text, "Safe to walk away: nothing was changed")
	require.Contains(t, text, "Give up: go tool mage removeMember 10.10.10.13\n")

	text = ending(context.Canceled, changed(fake.ClusterView(3, 0, 1)))
	require.Contains(t, text, "interrupted: it stopped before the next change\n")
	require.Contains(t, text, "Safe to walk away: 3 of 3 voters answer; a learner is pending")
	require.Contains(t, text, "Pending: add as learner, and 2 more\n")
	require.Contains(t, text, "Go on:   go tool mage addMember 10.10.10.13\nGive up: go tool mage removeMember 10.10.10.13\n")
	require.NotContains(t, text, "etcdctl")

	require.Contains(t, ending(fake.ErrAny, changed(fake.ClusterView(3, 1, 0))), "NOT safe to walk away: 2 of 3 voters answer, and none may fail.")
	require.Contains(t, ending(fake.ErrAny, changed(fake.ClusterView(3, 2, 0))), "NOT safe to walk away: 1 of 3 voters answer, which is not a quorum")
	require.Contains(t, ending(fake.ErrAny, changed(view.View{})), "NOT safe to walk away: changes were made, and the cluster has not been checked")
	require.Contains(t, ending(engine.ErrUndecided, changed(fake.ClusterView(3, 0, 0))), "NOT safe to walk away: a change was sent, and it is not yet known")
	require.Contains(t, ending(fake.ErrAny, changed(fake.ClusterView(5, 0, 0))), "Safe to walk away: 5 of 5 voters answer, and 2 may fail.")
	require.Contains(t, ending(fake.ErrAny, engine.Result{}), "The run has ended, and nothing was changed.")
	require.Contains(t, ending(fake.ErrAny, engine.Result{View: fake.ClusterView(3, 2, 0)}), "NOT safe to walk away: nothing was changed, but 1 of 3 voters answer")

	on := changed(fake.ClusterView(3, 0, 0))
	on.View.Wanted.Name = "etcd"
	on.View.Looks[0].Auth = &view.AuthState{On: true}
	on.View.Taken = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	enabling := output.Ending{Procedure: auth.EnableAuth{}, Err: fake.ErrAny, Result: on}
	require.NotContains(t, enabling.Text(), "auth disable", "it was on long before this run")
	enabling.Result.View.Admin.Clients.Asked = on.View.Taken
	require.Contains(t, enabling.Text(), "NOT safe to walk away: authentication may be enabled")

	down := engine.Result{Plan: fake.Add(h), View: fake.ClusterView(0, 0, 0), Changed: true}
	down.Plan.NoCluster, down.View.Wanted.Name = true, "etcd"
	require.Contains(t, ending(fake.ErrAny, down), "NOT safe to walk away: 3 steps remain. etcd is unavailable on these hosts")

	require.Regexp(t, `addMember 10\.10\.10\.13 -expect=[0-9a-f]{12}   # after you have reviewed it\n`, ending(engine.ErrPlanChanged, engine.Result{View: fake.ClusterView(3, 0, 0)}))

	lost := engine.Result{Plan: plan.Plan{Consent: &plan.Consent{Code: "1f"}}, View: fake.ClusterView(3, 0, 0)}
	err := plan.Agreement{Out: io.Discard}.Ask(t.Context(), *lost.Plan.Consent)
	require.Contains(t, ending(err, lost), "Go on:   go tool mage addMember 10.10.10.13 -confirm=1f\n")
	err = plan.Agreement{Out: io.Discard, Given: "2f"}.Ask(t.Context(), *lost.Plan.Consent)
	require.NotContains(t, ending(err, lost), "1f\n")
}

func TestSnapshotWarnsIfRestoreWillRejectIt(t *testing.T) {
	t.Parallel()
	ending := func(revision int64) string {
		v := fake.ClusterView(3, 0, 0)
		v.Admin.Snapshot = &view.Saved{Path: "s.db", Revision: revision}
		saved := plan.Step{Act: plan.SaveSnapshot{}, Until: func(view.View) error { return nil }}
		res := engine.Result{View: v, Plan: plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{saved}}}}}
		return output.Ending{Procedure: backup.Snapshot{File: "s.db"}, Result: res}.Text()
	}
	require.Contains(t, ending(0), "Warning: restore will reject s.db: it contains no keys: none was ever written\n  with the v3 API")
	require.NotContains(t, ending(2), "Warning")
}

func TestResolutionDoesNotRepeatTheRefusal(t *testing.T) {
	t.Parallel()
	ending := output.Ending{
		Procedure: planned{},
		Err:       &plan.Refusal{Safeguard: "no-alarm", Found: "NOSPACE is raised", Hint: advice.Say("free space")},
		Result:    engine.Result{View: fake.ClusterView(3, 0, 0)},
	}
	require.Equal(t, 1, strings.Count(ending.Text(), "no-alarm"))
	require.NotContains(t, ending.ResolutionText(), "no-alarm")
	require.NotContains(t, ending.ResolutionText(), "NOSPACE")
	require.Contains(t, ending.ResolutionText(), "  instead  free space\n")
}
