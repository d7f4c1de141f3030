// Package journal defines the record of a run: what it is about to do, and the result. It writes
// and reads journal files, also those of the first release, and names runs.
//
// Package engine appends the records, and package output prints them. This package does not know
// where the state directory is, and does not connect to a host or to etcd.
package journal
