package machine

import "go.etcd.io/etcd/api/v3/version"

// EmbeddedVersion returns the version of etcd that is linked into this binary. Members of this
// version need no other file.
func EmbeddedVersion() string { return version.Version }
