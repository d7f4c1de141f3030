package snapshotfile

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WriteSeeded writes a verified backup, or an empty snapshot, to a file and adds the keys of a
// seed. It returns the SHA-256 of the result.
func WriteSeeded(ctx context.Context, backup host.PutFile, seed view.Seed, file string) (sum string, err error) {
	if seed.Empty != nil {
		err = datadir.WriteEmptySnapshot(file, *seed.Empty)
	} else {
		err = UnpackSnapshot(ctx, backup.From, file)
	}
	if err != nil || seed.Empty == nil && len(seed.Edits) == 0 {
		return backup.SHA256, err
	}
	if sum, err = FileSHA256(file); err != nil {
		return "", err
	}
	if seed.Empty == nil && sum != backup.SHA256 {
		return "", fmt.Errorf("%s has changed since it was verified", backup.From)
	}
	if err := datadir.EditKeys(file, seed.Edits); err != nil {
		return "", fmt.Errorf("write Patroni's keys: %w", err)
	}
	saved, err := VerifySnapshot(file)
	return saved.FileSHA, err
}

// FileSHA256 returns the SHA-256 of a file, in hex.
func FileSHA256(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}
