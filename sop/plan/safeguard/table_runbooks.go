package safeguard

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/show"
)

// ofRunbooks declares the safeguards that only package runbook uses. They follow those of table.go.
var ofRunbooks = []Declaration{{
	Name: "runbook-record",
	Checks: "refuses to continue an unfinished runbook with other arguments or other steps, on another cluster, " +
		"with a host gone that a remaining step needs, " +
		"from another admin host, after more than a day, or at a step that must not be repeated. " +
		"The refusal says which value of `-resume` resolves it",
	Show: advice.Status(),
}, {
	Name:   "stays-stopped",
	Checks: "refuses a step that needs a stopped member, if something has started that member",
	ByHand: show.OnHost("systemctl status %s", show.Unit()),
}, {
	Name:   "keys-in-use",
	Checks: "refuses to delete or overwrite keys of which one has a lease, because a running client keeps such a key",
	Risk:   "a running client loses its keys; Patroni may then demote its primary, or promote a replica that lacks rows",
	ByHand: show.Shell("etcdctl lease list"),
}, {
	Name: "login-in-use",
	Checks: "refuses to delete the user that a running Patroni or vip-manager logs in as, or a role of that user, or to " +
		"take write access from such a role. It also refuses while a database host cannot be reached",
	Risk:   "that client is locked out; if it is Patroni, its PostgreSQL stops accepting writes",
	ByHand: show.Shell("etcdctl user list"),
}, {
	Name:   "known-account",
	Checks: "refuses `GrantRole` and `GrantPrefix` for a user or a role that does not exist, unless an earlier step adds it",
	ByHand: show.Shell("etcdctl user list; etcdctl role list"),
}}
