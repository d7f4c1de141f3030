// Package check verifies the history that a load recorded, the final state of its
// cluster, and what the procedures did to that cluster.
//
//	evidence, err := check.Collect(ctx, check.Query{History: history, Log: true, ...})
//	for _, f := range check.Judge(ctx, evidence, check.For(evidence)...) {
//		fmt.Println(f.Checker, f.Verdict, f.Err)
//	}
//
// A checker passes, finds a violation, or is inconclusive. An inconclusive checker has
// not passed: its error wraps ErrUnknown and says what is missing. Checkers read only the
// Evidence, so a run can be checked again from its files. The tests make each checker fail
// on deliberately broken histories.
//
// # Linearizability without a search
//
// Every reply of etcd carries a revision, and revisions are the order in which writes
// took effect. So there is no need to search for an order. The checker only verifies that
// everything the clients saw is consistent with that one:
//
//	(a) No two writes created the same revision. Only the end of a lease
//	    deletes several keys at once.
//	(b) A request sent after a reply has at least that reply's revision, and
//	    a write has a higher one. A serializable get may be stale, but may
//	    not return a value from a later revision.
//	(c) A read of a key returns its latest change at that revision.
//	(d) An acknowledged write is the last write of its key, or a later one
//	    replaced it. NoAckedWriteLost checks this and lists the lost writes.
//
// A write with an unknown outcome has no revision in the history. The checker takes it from
// the event log (Log): every change of the load's keys, read from a member after the run.
// If that is missing or its start was compacted, the checker uses a watcher that received
// every event from the start. Failing that, it uses whatever observed the write: a get that
// read it, a write that replaced it, or the final state. A write that nothing observed is
// ignored. A delete that nothing observed makes the result inconclusive, unless its
// revision was compacted.
//
// The check takes O(n log n) time. A million operations need less than two seconds of one
// processor and less than a gigabyte.
//
// Every acknowledged write returns the value that it replaced, so it is also a read. The
// next write to a key therefore reveals a lost write, even if the final state does not.
//
// SecondOpinion is an independent, weaker check. It has porcupine search small windows of
// the same history without using revisions.
//
// # Runs of procedures
//
// An Operator is one run of a procedure: its command, exit status and journal, and
// optionally the files that changed on the hosts. The journals, in order, give the
// membership at each moment. These checkers use them:
//
//	votes-kept            one more voter could have crashed at any time
//	one-change-at-a-time  no membership change began while another was pending
//	safeguards            no data was moved or deleted on a possible member, and
//	                      every changed file is explained by a recorded action
//	refusals-harmless     a run that refused changed nothing and gave a reason
//	resumed               the rerun of a killed run reached the goal and repeated
//	                      no finished step
//	journal-truthful      every action was recorded before it was made, and the
//	                      journals match the final membership
//	available             no client waited longer than the budget, unless a fault
//	                      was active on a host
package check
