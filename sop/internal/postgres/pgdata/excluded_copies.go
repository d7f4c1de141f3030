package pgdata

import (
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// ExcludedCopyPrefix begins the path of each of the ExcludedCopies.
func (l Location) ExcludedCopyPrefix() string { return path.Clean(l.DataDir) + ".excluded-" }

// ExcludedCopies returns the directories beside a data directory into which its data was moved after an exclusion.
// The facts must answer Question.
func ExcludedCopies(facts host.Facts, l Location) (dirs []string) {
	for _, match := range facts.Globs[itself(l.DataDir)] {
		if strings.HasPrefix(match, l.ExcludedCopyPrefix()) {
			dirs = append(dirs, match)
		}
	}
	return dirs
}
