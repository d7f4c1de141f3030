package version

// The newest minor versions of etcd's clients whose behavior etcdrill knows.
const (
	NewestPatroni    = "5.0"
	NewestVIPManager = "5.1"
)
