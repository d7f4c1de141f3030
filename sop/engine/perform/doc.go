// Package perform carries out one action: it resolves the action against a View, and calls etcd, a host or the admin host.
// Execute in actions.go is the dispatch. Package engine decides whether and when an action runs, and records it.
package perform
