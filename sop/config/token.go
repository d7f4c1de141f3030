package config

import (
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"
)

// NewToken returns a unique initial-cluster-token: "etcd-20260102T150405Z-" followed by 16 hex
// digits.
//
// Cluster and member IDs are hashes of the peer URLs and this token. Two clusters on the same
// hosts with the same token have the same IDs, so a member of the old cluster that comes back
// is accepted into the new one, with its old data. etcd reads the token only at the first
// start, so using a new one has no drawback.
func NewToken(now time.Time, random io.Reader) (string, error) {
	return newToken("etcd-", now, random)
}

// NewRestoreToken returns a token for a restored cluster. Its format differs from NewToken's,
// so that a run that resumes an interrupted creation does not start empty members next to
// restored ones.
func NewRestoreToken(now time.Time, random io.Reader) (string, error) {
	return newToken("etcd-restore-", now, random)
}

func newToken(prefix string, now time.Time, random io.Reader) (string, error) {
	var b [8]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("read randomness for an initial-cluster-token: %w", err)
	}
	return prefix + now.UTC().Format("20060102T150405Z") + "-" + hex.EncodeToString(b[:]), nil
}

// IsToken reports whether a token has the format that NewToken returns. Pigsty uses the
// cluster name as the token, and that name may have the same prefix.
func IsToken(token string) bool {
	_, ok := TokenTime(token)
	return ok
}

// TokenTime returns the time at which NewToken created a token, to the second. It returns
// false for a token in another format.
func TokenTime(token string) (time.Time, bool) {
	stamp, random, ok := strings.Cut(strings.TrimPrefix(token, "etcd-"), "-")
	if !ok || !strings.HasPrefix(token, "etcd-") || random == "" || strings.Trim(random, "0123456789abcdef") != "" {
		return time.Time{}, false
	}
	made, err := time.Parse("20060102T150405Z", stamp)
	return made, err == nil
}
