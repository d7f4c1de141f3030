// Package etcdutl runs etcd's own restore code in this process.
//
// It is the etcdutl of the embedded lab. It is also the value for sop.Site.Etcdutl, with which
// restore makes the data for hosts that have no etcdutl. Package sop cannot import it, because
// it links etcd's server.
package etcdutl
