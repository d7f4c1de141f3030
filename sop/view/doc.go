// Package view defines View, one observation of a cluster, its hosts and the admin host,
// and the queries on it: who the members are, whether they have a quorum, where their data is.
//
// A query does not connect to a host or to etcd, and it changes nothing.
// Package observe fills in a View. This package is the lowest layer: it knows no action,
// safeguard or procedure.
package view
