// Package sop implements etcd's standard operating procedures.
//
// # Writing a procedure
//
// An author needs these names:
//
//   - [Target] declares a procedure as a command, for Mage and for the lab.
//   - [Procedure] turns a View into a Plan.
//   - [View] is one observation of the cluster and its hosts.
//   - [Plan] and [Stage] list the steps that are still needed.
//   - [Step] has at most one action, and a [Condition] that shows when it has taken effect.
//   - [Act] is an action, such as [MoveLeader], or [On] for a change on a host.
//   - [Safeguard] must hold before a change. A [Refusal] says why a run must not go on.
//
// For example, this step moves the leadership away from a host:
//
//	sop.Step{
//		ID: "hand-over", Title: "hand over the leadership", Patience: sop.Electing,
//		Act: sop.MoveLeader{From: host},
//		Until: func(v sop.View) error {
//			if leader, ok := v.Leader(); !ok || v.HostOf(leader) == host {
//				return errors.New("no other member is the leader")
//			}
//			return nil
//		},
//	}
//
// The Runner observes again before each step, and skips a step whose condition holds. After the
// last step it plans again and requires an empty plan. See the example of [Procedure], and
// docs/lab/runbooks.md for a whole target. A list of steps is simpler to write with package sop/runbook.
//
// # Running a procedure
//
// A [Site] says where the inventory is and how hosts and members are reached. A [Runner] runs a
// procedure on it, such as [AddMember]; the folders of sop/procedure have the others. See
// the example of Runner.Do. Package sop/status/diagnose finds what the command status prints.
//
// Procedures are idempotent. After an interrupted run, the same procedure plans the remaining
// steps. A change that cannot be finished is rolled back by another procedure, for example
// AddMember by RemoveMember.
//
//   - There is one membership change at a time.
//   - A new member joins as a learner, and is promoted only when it has caught up.
//   - The leadership is transferred before the leader is stopped or removed.
//   - Members are matched by peer URL and ID, never by name.
//   - The outcome of a membership call that timed out is read from the member list.
//   - Old data is set aside. Only PurgeHost and PurgeCluster delete it.
//   - A safeguard refuses before the change that it protects.
//
// # Finding the fields of a type
//
// This package has the names that the manual shows, and those keep working. Most are aliases. The packages
// behind them describe the fields and methods, and may change in every other respect:
//
//	go doc github.com/etcdrill/etcdrill/sop/view.View
package sop
