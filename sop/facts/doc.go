// Package facts answers questions about a site that both its observation and the rules ask, such as how a client
// reaches etcd. Each function reads a View, and contacts no host.
package facts
