// Package judge collects the facts of a run, and has them judged. An Evidence reads the lab and keeps what
// the run has recorded. Whether that passes is decided by functions of those records alone, in the packages
// rules, quorum, changes and lab/check.
//
//	check_table.go    all checks in their order, for the run and the manual; check_run.go runs them
//	records.go        the records of members and hosts that several rules take
//	invariants.go     at a step, while the procedure waits
//	goals.go          when a procedure exits with status 0
//	inspections*.go   at the end of a scenario; restart.go, client_urls.go and margins.go after a script
//	boot.go           starts-at-boot; jobs.go has what is scheduled for later
//	health*.go        cluster-recovers; writes.go has accepts-writes
//	diagnosis.go      the cause of a failure, from status; causes.go and failed_hosts.go from the logs
//	site_clients.go   clients: whether the site's own clients get in; unreached.go if the lab's do not
//	follow.go         where a script has left the cluster; one_cluster.go finds a second one
//	disaster.go       what a script finds; key_history.go and recovery.go what it has brought back
//	load.go           the clients' history, with package lab/check
//	gateway.go        lease-kept and gateway-works, with package gateway
//	quorum.go         quorum-kept
//	changes.go        what a run changed, with package changes
//	saved_run.go      scenario:check
//
// inherited_damage.go excuses what was already wrong with the original of a twin.
//
// Some checks are experiments: they write a key, restart a member, or ask until a rule passes. None knows a
// scenario or the injector of faults. A check that cannot run returns notRun or an undecided error, and never nil.
package judge
