// Package remedy builds the commands that repair a failure: rebuilding a member, choosing the data
// that survives, restoring it, shrinking a database. Each command has the waivers that it needs.
//
// It reads only a View. It does not find failures: the rules of package diagnose do, and then call it.
package remedy
