package plan_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestPlanWithAFailingSafeguard(t *testing.T) {
	v, p := fake.ClusterView(3, 0, 0), fake.Add("10.10.10.13")
	p.Needs = []plan.Safeguard{{Name: "voters-answer", Risk: "some", Holds: func(view.View) error {
		return errors.New("no answer: rpc error: code = Unavailable desc = dial tcp 10.10.10.12:2379: connect: connection refused")
	}}}
	t.Run("the summary names a waiver that takes effect", func(t *testing.T) {
		require.NotContains(t, p.Summary(v, "spare"), "waived")
		require.Contains(t, p.Summary(v, "voters-answer", "spare"), "! voters-answer fails, and is waived: ")
	})
	t.Run("the text has no raw gRPC error", func(t *testing.T) {
		require.Contains(t, p.Text(v), "! voters-answer would refuse now: no answer: connection refused\n")
	})
}
