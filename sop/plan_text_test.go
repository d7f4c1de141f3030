package sop_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
)

func TestPlanWithAFailingSafeguard(t *testing.T) {
	v, plan := cluster(3, 0, 0), add("10.10.10.13")
	plan.Needs = []sop.Safeguard{{Name: "voters-answer", Risk: "some", Holds: func(sop.View) error {
		return errors.New("no answer: rpc error: code = Unavailable desc = dial tcp 10.10.10.12:2379: connect: connection refused")
	}}}
	t.Run("the summary names a waiver that takes effect", func(t *testing.T) {
		require.NotContains(t, plan.Summary(v, "spare"), "waived")
		require.Contains(t, plan.Summary(v, "voters-answer", "spare"), "  waived    failing, but skipped by -waive: voters-answer\n")
	})
	t.Run("the text has no raw gRPC error", func(t *testing.T) {
		require.Contains(t, plan.Text(v), "! voters-answer would refuse now: no answer: connection refused\n")
	})
}
