package snapshotfile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

const proofSuffix = ".proof"

// A Throwaway restores a plain snapshot into a member that nothing else can reach, starts it, and deletes it.
// It returns that member's revision, and its hash of the keys.
type Throwaway func(ctx context.Context, snapshot string) (revision int64, hash uint32, err error)

// A Proof is the result of a trial restore. It is stored beside the backup.
type Proof struct {
	Time     time.Time `json:"time"`
	Passed   bool      `json:"passed"`
	Problem  string    `json:"problem,omitempty"`
	SHA256   string    `json:"sha256,omitempty"` // of the snapshot that it is about, as in its record
	Revision int64     `json:"revision,omitempty"`
	Hash     uint32    `json:"hash,omitempty"`
	// HasSourceHash is set if Hash was compared with the source member's. Otherwise only the SHA-256 that this
	// member has computed vouches for the content.
	HasSourceHash bool `json:"compared_with_source_hash"`
	// ComparedWith are the hosts of the other voters that had the same keys when the snapshot was taken.
	ComparedWith []string `json:"compared_with,omitempty"`
}

func (p Proof) String() string {
	text := fmt.Sprintf("proven: a restored member has revision %d, and the file has the source's SHA-256", p.Revision)
	if p.HasSourceHash {
		text = fmt.Sprintf("proven: a restored member has the source's revision %d and hash %d", p.Revision, p.Hash)
	}
	if len(p.ComparedWith) == 0 {
		return text + "; no other voter has been compared with it, so a value that was wrong on the source would not show"
	}
	return text + "; the keys are the same on " + strings.Join(p.ComparedWith, ", ")
}

// Prove restores a backup, compares the result with its source, and records that beside it. An error of the
// admin host, such as a full disk, says nothing about the backup, and is not recorded.
func Prove(ctx context.Context, backup string, restore Throwaway, now time.Time) (Proof, error) {
	proof, err := tryRestore(ctx, backup, restore)
	if err != nil && !errors.Is(err, ErrSnapshot) {
		return Proof{}, err
	}
	proof.Time = now.UTC()
	proof.Passed = err == nil
	if err != nil {
		proof.Problem = err.Error()
		if record, unreadable := ReadRecord(backup); unreadable == nil {
			proof.SHA256 = record.SHA256
		}
	}
	if unwritten := writeProof(backup, proof); unwritten != nil {
		err = errors.Join(err, fmt.Errorf("record the result beside the file: %w", unwritten))
	}
	return proof, err
}

func tryRestore(ctx context.Context, backup string, restore Throwaway) (Proof, error) {
	saved, err := ReadSnapshot(backup)
	if err != nil {
		return Proof{}, err
	}
	if saved.NoChecksum {
		return Proof{}, fmt.Errorf("%w: it has no checksum, so damage to it cannot be detected", ErrSnapshot)
	}
	if dispute := saved.Comparison.Dispute(); dispute != "" {
		return Proof{}, fmt.Errorf("%w: %s", ErrSnapshot, dispute)
	}
	plain, _, remove, err := plainSnapshot(ctx, backup)
	if err != nil {
		return Proof{}, err
	}
	defer remove()
	p := Proof{SHA256: saved.SHA256, HasSourceHash: saved.SourceHash != nil, ComparedWith: saved.Comparison.Agree}
	p.Revision, p.Hash, err = restore(ctx, plain)
	switch {
	case err != nil:
		return p, fmt.Errorf("restore it in %s (set TMPDIR to use another directory): %w", os.TempDir(), err)
	case p.Revision != saved.StoreRevision():
		return p, fmt.Errorf("%w: a restored member has revision %d, but the source had %d", ErrSnapshot, p.Revision, saved.StoreRevision())
	case p.HasSourceHash && p.Hash != *saved.SourceHash:
		return p, fmt.Errorf("%w: a restored member has the hash %d, but the source had %d", ErrSnapshot, p.Hash, *saved.SourceHash)
	}
	return p, nil
}

// writeProof replaces a symbolic link, and does not follow it.
func writeProof(backup string, p Proof) error {
	content, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	staged, err := atomicfile.Stage(backup+proofSuffix, append(content, '\n'), func(*os.File) error { return nil })
	if err != nil {
		return err
	}
	return atomicfile.Commit(staged, backup+proofSuffix)
}

// ProofOf returns the last proof of a snapshot. One of an earlier file with that name does not count.
func ProofOf(saved view.Saved) (p Proof, found bool) {
	content, err := os.ReadFile(saved.Path + proofSuffix)
	if err != nil || json.Unmarshal(content, &p) != nil || p.SHA256 != saved.SHA256 {
		return Proof{}, false
	}
	return p, true
}

// RemoveRecords removes the proof and the record beside a snapshot.
func RemoveRecords(snapshot string) error {
	for _, suffix := range []string{proofSuffix, ".json"} {
		if err := os.Remove(snapshot + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
