package backupdir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// Newest returns the backup that a restore of a cluster should use; own is zero if the cluster's ID is not known.
// It skips a backup that has failed its proof, and an empty one. It does not guess between two clusters, or
// between the backups from before and after a loss of data.
func Newest(dir string, own uint64) (Backup, error) {
	all, err := List(dir)
	if err != nil {
		return Backup{}, err
	}
	all = slices.DeleteFunc(all, func(b Backup) bool { return b.HasFailedProof || b.Keys == 0 })
	if ours := OfCluster(all, own); len(ours) > 0 {
		all = ours
	}
	candidates := newestOfEachCluster(all)
	why := "it has backups of several clusters"
	switch len(candidates) {
	case 0:
		return Backup{}, fmt.Errorf("%s has no backup with keys that etcdrill has saved there; name a file", dir)
	case 1:
		before := Unreplaced(all)
		if len(before) == 0 {
			return candidates[0], nil
		}
		candidates = append(candidates, before[len(before)-1])
		why = "the newest one lacks data that an earlier one has"
	}
	var lines []string
	for _, b := range candidates {
		lines = append(lines, fmt.Sprintf("%s (cluster %s, revision %d, %d keys)", b.Path, view.ID(b.ClusterID), b.Revision, b.Keys))
	}
	return Backup{}, fmt.Errorf("no backup in %s is chosen, because %s; name one of these files:\n  %s", dir, why, strings.Join(lines, "\n  "))
}

func newestOfEachCluster(all []Backup) (newest []Backup) {
	for _, b := range slices.Backward(all) {
		if len(OfCluster(newest, b.ClusterID)) == 0 {
			newest = append(newest, b)
		}
	}
	return newest
}
