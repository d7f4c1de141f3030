package etcdutl

import (
	"fmt"
	"strconv"
	"strings"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Run executes "snapshot restore FILE" with the flags of host.RestoreData.Args. etcd 3.5 to
// 3.7 start from the result, if the snapshot is of their version.
func Run(args []string) (err error) {
	if len(args) < 3 || args[0] != "snapshot" || args[1] != "restore" {
		return fmt.Errorf("the built-in etcdutl supports only snapshot restore FILE, not %s", strings.Join(args, " "))
	}
	c := snapshot.RestoreConfig{SnapshotPath: args[2]}
	for _, arg := range args[3:] {
		name, value, _ := strings.Cut(arg, "=")
		switch name {
		case "--data-dir":
			c.OutputDataDir = value
		case "--wal-dir":
			c.OutputWALDir = value
		case "--name":
			c.Name = value
		case "--initial-cluster":
			c.InitialCluster = value
		case "--initial-cluster-token":
			c.InitialClusterToken = value
		case "--initial-advertise-peer-urls":
			c.PeerURLs = strings.Split(value, ",")
		case "--bump-revision":
			if c.RevisionBump, err = strconv.ParseUint(value, 10, 64); err != nil {
				return err
			}
		case "--mark-compacted":
			c.MarkCompacted = true
		default:
			return fmt.Errorf("unknown flag: %s", name)
		}
	}
	// etcd reports a failed write, such as on a full disk, with a fatal log entry.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("etcdutl: %v", cause)
		}
	}()
	return snapshot.NewV3(zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))).Restore(c)
}
