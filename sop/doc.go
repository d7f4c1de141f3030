// Package sop implements etcd's standard operating procedures.
//
// Every procedure follows the same cycle: observe, plan, check, act, wait, record.
//
//   - A View is one observation of a cluster: the report of each member, the state
//     of the hosts, and the inventory.
//   - A Procedure turns a View into a Plan. This is a pure function, and an empty
//     Plan means that the goal is reached.
//   - A Plan is a list of stages, and a stage is a list of steps. A Step makes at
//     most one change in one place. Its action (Act) is a value, so the dry run, the
//     journal and the change itself all come from the same description.
//   - A Condition checks a View, and its error says what is missing. Safeguards
//     (preflight checks), waits and skips are all Conditions.
//   - A Runner observes the cluster again before each step. It skips the step if its
//     Until condition already holds, and refuses if a safeguard fails. Otherwise it
//     records the action in the Journal, executes it, and polls until the condition
//     holds. After the last step it plans again and requires an empty plan.
//
// Procedures are idempotent, and there is no automatic rollback. After an interrupted
// run, the same command plans the remaining steps. A change that cannot be finished is
// rolled back by another procedure, for example AddMember by RemoveMember.
//
// # Guarantees
//
//   - There is one membership change at a time.
//   - A new member joins as a learner. It is promoted only if it answers and is at
//     most MaxLag entries behind the leader.
//   - The leadership is transferred before the leader is stopped or removed.
//   - Members are matched by peer URL and ID, never by name.
//   - The outcome of a membership call that timed out is read from the member list.
//   - Old data is set aside. Only PurgeHost and PurgeCluster delete it.
//   - A safeguard refuses before the change that it protects.
//
// # Endpoint lists
//
// Clients such as Patroni, vip-manager and etcdctl keep lists of the members, which
// the code calls references. Each kind of client has its own way to update its list;
// see references.go. These updates are ordinary steps that are planned from a View.
// So is the rollback for a client that fails with its new list.
//
// # Files
//
//	procedure*.go     Procedure, Plan, Step, Safeguard, and a procedure's optional interfaces
//	step_id.go        the table of step IDs
//	step_builders.go  steps that several procedures share
//	conditions.go     conditions that end a step
//	safeguards_*.go   shared safeguards, by what they protect
//	act*.go           actions: their types, kinds, traits and execution
//	plan_*.go         a plan as text and as JSON
//	run*.go           the Runner: lock, safeguards, steps, waits and the final summary
//	journal*.go       the journal, and what is read from earlier runs
//	site.go, view.go  the Site that is observed and the View that results
//	installation*.go  each member's unit, paths, name and URLs, and the files of a new one
//	observe_*.go      how the admin host, inventory, hosts and members are observed
//	etcd*.go          connections to etcd, the meaning of its errors, and etcdutl
//	references*.go    endpoint lists of etcdctl, Patroni, vip-manager and monitoring
//	capture_*.go      Site.Capture: a description of the cluster for a twin
//	outage.go         why a cluster does not serve, without advice
//	advice_call.go    a call of etcdrill as a value
//	diagnose*.go      the rules of status: known failures, their causes and remedies
//	member_*.go       the state, faults and log of one member, for diagnoses and repairs
//	snapshot*.go      snapshots: choosing the member, downloading, verifying and keeping them
//
// Each procedure has a file named for it, such as add_member.go or upgrade.go.
//
// # Adding a procedure
//
// Create a file verb_noun.go with a struct for the parameters. Build the Plan from the
// shared steps, conditions and safeguards, give each new kind of step an ID in
// step_id.go, and add transcripts of the plans to testdata/plan. If the Runner must know
// more about it, declare its traits; see procedure_traits.go. A plan's safeguards are
// checked before its first change, and a step's safeguards just before that step, in a
// fresh View. No safeguard relies on a check by etcd.
package sop
