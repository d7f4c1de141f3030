// Package workload generates the client load under which procedures are tested, and
// records what the clients saw.
//
// A Load is a set of clients. Each has one request in flight, writes unique values, and
// uses one endpoint at a time. By default a client sends its next request as soon as the
// last has returned (a closed loop). With a rate in the Profile, requests arrive on a
// schedule instead (an open loop). A Profile also sets the mix of puts, gets, deletes and
// transactions, and the number of lease clients and watchers. Everything uses them all.
//
//	log, err := workload.CreateLog("history.jsonl")
//	load, err := workload.Start(ctx, workload.Spec{
//		Seed:      1,
//		Prefix:    "/etcdrill/load/",
//		Endpoints: workload.Fixed("https://10.10.10.10:2379"),
//		Dial:      workload.Dialer{TLS: config}.Dial,
//	}, log)
//	load.Mark("promote to voter")
//	...
//	history, err := load.Stop()
//
// # Outcomes
//
// Every call has one of three outcomes. The checkers depend on this distinction:
//
//	ok       etcd acknowledged it
//	fail     it cannot have taken effect: it was never sent, or was rejected
//	         before it was proposed
//	unknown  everything else: it may have taken effect, may do so later, or never
//
// When in doubt, the outcome is unknown. For example, a member returns NOSPACE both when it
// rejects a write and when it has just applied one.
//
// # The history file
//
// A call is written to the file before it is sent, so the history of a killed load has
// every call. Those that were in flight have an unknown outcome. An unfinished last line
// means that the writer died (ErrTruncated). Any other invalid line is ErrCorrupt.
//
// Every write asks for the value that it replaces. This reveals a lost write even after a
// later write has overwritten its key.
//
// # Write gaps
//
// WriteGap, the longest time between two acknowledged writes, measures how a procedure
// affects clients. It must measure etcd and not the client's connection backoff. So the
// clients of a Dialer fail at once when a connection is refused, and try the next endpoint.
package workload
