package snapshotfile

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WriteSeeded writes a verified backup, or an empty snapshot, to a file and adds the keys and the users of a
// seed. It returns the SHA-256 of the result.
func WriteSeeded(ctx context.Context, backup host.PutFile, seed view.Seed, file string) (sum string, err error) {
	if seed.Empty != nil {
		err = datadir.WriteEmptySnapshot(file, *seed.Empty)
	} else {
		err = UnpackSnapshot(ctx, backup.From, file)
	}
	isUnchanged := seed.Empty == nil && len(seed.Edits) == 0 && seed.Auth == nil && !seed.ClearsAlarms
	if err != nil || isUnchanged {
		return backup.SHA256, err
	}
	if sum, err = localfile.SHA256(file); err != nil {
		return "", err
	}
	if seed.Empty == nil && sum != backup.SHA256 {
		return "", fmt.Errorf("%s has changed since it was verified", backup.From)
	}
	if err := datadir.EditKeys(file, seed.Edits); err != nil {
		return "", fmt.Errorf("write Patroni's keys: %w", err)
	}
	if seed.Auth != nil {
		if err := datadir.ReplaceAuth(file, *seed.Auth); err != nil {
			return "", fmt.Errorf("write the users and roles: %w", err)
		}
	}
	if seed.ClearsAlarms {
		if err := datadir.ClearAlarms(file); err != nil {
			return "", fmt.Errorf("remove the old cluster's alarms: %w", err)
		}
	}
	saved, err := VerifySnapshot(file)
	return saved.FileSHA, err
}
