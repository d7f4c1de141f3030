// Package member describes how etcd is installed on one host.
//
// The package does no I/O.
package member
