package guard

import (
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NotElsewhere refuses to found a cluster on the hosts of former members, while the cluster that has left them
// has members elsewhere, or may have.
func NotElsewhere() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.MovedAway, func(v view.View) error {
		m, hasMoved := view.MoveOf(v)
		if !hasMoved {
			return nil
		}
		return &plan.Refusal{
			Found:  DescribeMove(m),
			Needed: "a cluster that no longer exists",
			Hint:   advice.Say(MoveHint(v, m) + "; if that cluster is gone, or these hosts are to get a second one: -waive=moved-away"),
		}
	}))
}

// DescribeMove says where a cluster went, and what was found there.
func DescribeMove(m view.Move) string {
	moved := "the cluster has moved to " + strings.Join(m.Hosts, ", ") + " (from " + m.From + ")"
	problem := ColonSuffix(textfmt.FirstLine(m.Problem))
	switch m.State {
	case view.MoveSilent:
		return moved + ", where etcd is installed but does not answer" + problem
	case view.MoveUnknown:
		return moved + ", which cannot be asked" + problem
	}
	return moved + ", where it answers"
}

// MoveHint says how to bring the inventory up to date.
func MoveHint(v view.View, m view.Move) string {
	return "use the current inventory, or make " + strings.Join(m.Hosts, ", ") + " the hosts of group " + v.Wanted.Name +
		" in " + v.Inventory.Path
}
