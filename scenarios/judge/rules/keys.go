package rules

import (
	"crypto/sha256"
	"strings"
)

// HarnessPrefix has the keys of the load, the checks and etcdrill's lock.
const HarnessPrefix = "/etcdrill/"

// LoadPrefix is the prefix of the load's keys.
const LoadPrefix = HarnessPrefix + "load/"

// MarkerPrefix has a key for each step of the set-up. So even the backup of an idle cluster can be
// distinguished from an empty cluster, and from a later backup.
const MarkerPrefix = HarnessPrefix + "before/"

// A KeyChange is a put or a deletion.
type KeyChange struct {
	Key             string
	Revision        int64
	Sum             [sha256.Size]byte
	Deleted, Leased bool
}

func (c KeyChange) isMarker() bool  { return strings.HasPrefix(c.Key, MarkerPrefix) }
func (c KeyChange) isOfLoad() bool  { return strings.HasPrefix(c.Key, LoadPrefix) }
func (c KeyChange) isOfUsers() bool { return !strings.HasPrefix(c.Key, HarnessPrefix) }
