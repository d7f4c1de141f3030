package ssh

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A host reads, hashes or runs a file again only if its fingerprint has changed: its inode, size,
// owner, mode and ctime. The host compares the fingerprints itself, so a change costs no further
// round trip.

// A cache holds what earlier questions have read. It belongs to a session, so it ends at a reboot.
type cache struct {
	files     fileCache[[]byte]
	sums      fileCache[string]
	versions  fileCache[string]
	smallDirs map[string]bool // their listing needs no limit
	starts    unitStarts
}

func newCache() cache {
	return cache{
		files:     fileCache[[]byte]{},
		sums:      fileCache[string]{},
		versions:  fileCache[string]{},
		smallDirs: map[string]bool{},
		starts:    unitStarts{},
	}
}

// A fileCache holds one value for each path.
type fileCache[T any] map[string]cacheEntry[T]

type cacheEntry[T any] struct {
	fingerprint string
	value       T
}

func (c fileCache[T]) put(name string, st fileStat, value T) {
	c[name] = cacheEntry[T]{st.fingerprint, value}
}

// get returns the value for a file that the host has reported as unchanged.
func (c fileCache[T]) get(name string, stats map[string]fileStat) (T, error) {
	entry, ok := c[name]
	if !ok || entry.fingerprint != stats[name].fingerprint {
		delete(c, name)
		return entry.value, fmt.Errorf("%w: %s", errChanged, name)
	}
	return entry.value, nil
}

// withFingerprints returns each path followed by its fingerprint, which is empty if it is not cached.
func (c fileCache[T]) withFingerprints(names []string) (words []string) {
	for _, name := range names {
		words = append(words, name, c[name].fingerprint)
	}
	return words
}

// maxListing is the most bytes of a listing of directories.
const maxListing = 16 << 20

// listingLimit returns the first argument of the function dirs. A limit costs three processes.
func (c cache) listingLimit(dirs []string) string {
	if slices.ContainsFunc(dirs, func(d string) bool { return !c.smallDirs[d] }) {
		return fmt.Sprint(maxListing)
	}
	return ""
}

// updateCache keeps the parts of a complete answer that stay valid as long as their fingerprint.
func (a *reading) updateCache() {
	for _, i := range a.files {
		if name := a.q.Files[i]; a.facts.Files[name].Problem == "" && a.isSettled(name) {
			a.known.files.put(name, a.stats[name], bytes.Clone(a.facts.Files[name].Content))
		}
	}
	for name, sum := range a.facts.Sums {
		if sum != "" && a.isSettled(name) {
			a.known.sums.put(name, a.stats[name], sum)
		}
	}
	for _, dir := range a.q.Dirs {
		a.known.smallDirs[dir] = a.listingBytes < maxListing/16
	}
}

// isSettled reports whether any further change of a file will show in its fingerprint. A file that
// has just changed could change again and keep its ctime.
func (a *reading) isSettled(name string) bool {
	st, exists := a.stats[name]
	granularity := 100 * time.Millisecond // several ticks of the kernel's clock
	if st.changed.Nanosecond() == 0 {
		granularity = 2 * time.Second // of the coarsest file system
	}
	isVirtual := strings.HasPrefix(name, "/proc/") || strings.HasPrefix(name, "/sys/")
	return exists && !isVirtual && a.facts.Clock.Sub(st.changed) >= granularity+a.took
}
