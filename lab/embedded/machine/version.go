package machine

import "go.etcd.io/etcd/api/v3/version"

// EmbeddedVersion is the version of etcd that this binary can be a member of
// without any other file.
func EmbeddedVersion() string { return version.Version }
