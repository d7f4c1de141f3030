// Package reconcile is the decision behind the target apply. [Compare] turns a View into the built-in commands that
// make the cluster match the inventory, and [Safeguards] refuses an inventory that may be wrong.
//
// It contacts no host and no member, and has no steps. Package runbook runs the commands.
package reconcile
