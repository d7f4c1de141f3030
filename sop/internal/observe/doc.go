// Package observe reads the members, the hosts and the inventory, and builds a View from them.
// A Site holds the connections. The package also owns the state on the admin host: the journals,
// the records that later runs read, and the snapshots directory.
//
// It may write that state. An observation must not change a member, or the data or configuration
// on a host. The package does not plan or execute steps, and knows no concrete procedure.
package observe
