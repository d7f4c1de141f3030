// Package observe reads the members, the hosts and the inventory, and builds a View from them.
//
// A Site is what the user has configured. An Observer has the Connections that a Site leads to, and
// the caches of earlier observations. During a run, the engine gives it a RunState.
//
// An observation must not change a member, or the data or configuration on a host. The package does
// not plan or execute steps, and knows no concrete procedure. Queries that need only a View are in
// the packages view, plan, guard and health.
package observe
