package ask

import (
	"path"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// --- reading a log ---

// WalGlobs returns the glob patterns of a host's WAL files. Members that other tools created
// may have them directly in the WAL directory.
func WalGlobs(h inventory.Host) []string {
	if h.WALDir != "" {
		return []string{path.Join(config.LogIn(h.WALDir), "*.wal"), path.Join(h.WALDir, "*.wal")}
	}
	return []string{path.Join(h.DataDir, "member/wal/*.wal")}
}
