// Package dcs decodes what Patroni says: its keys in etcd, which Patroni calls the DCS, its dynamic
// configuration, and the replies of its REST API. No other package decodes any of them.
//
// An absent key and one that cannot be decoded are different results. The first is the zero value, and the
// second is a KeyError. A caller must not read an error as "there is no such key": a damaged key "history"
// may hide a failover, for example.
//
// The package does no I/O. Package activity says what the decoded values mean for an instance.
package dcs
