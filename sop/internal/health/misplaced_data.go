package health

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MisplacedData describes a directory that has a member's data, and that the member does not use.
// Nothing shows whether that is its latest data or an older copy.
func MisplacedData(v view.View, s view.MemberState) string {
	dirs := v.HostOrZero(s.Host).Facts.Dirs
	unused := UnusedDataDirs(v, s, dirs)
	if len(unused) == 0 {
		return ""
	}
	dir := unused[0]
	who, _ := view.Identify(dirs[dir].WALHead) // UnusedDataDirs has checked it
	return fmt.Sprintf("%s on %s has data of member %s, last written at %s, but data-dir and wal-dir in %s lead to %s",
		dir, s.Host, view.ID(who.Member), dirs[dir].Changed.UTC().Format(time.RFC3339),
		SettingFile(v, s.Host, "data-dir"), strings.Join(view.DataDirs(v.Spec(s.Host)), " and "))
}

// UnusedDataDirs returns those of some directories that have a member's WAL, and that it does not use.
func UnusedDataDirs(v view.View, s view.MemberState, dirs map[string]host.Dir) (unused []string) {
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if mayBeItsData(v, s, dirs[dir]) && !isInUse(v, s.Host, dir) {
			unused = append(unused, dir)
		}
	}
	return unused
}

// mayBeItsData reports whether a directory has a WAL that is not known to be of another cluster or member.
func mayBeItsData(v view.View, s view.MemberState, dir host.Dir) bool {
	who, err := view.Identify(dir.WALHead)
	if err != nil {
		return false
	}
	cluster := cmp.Or(v.Admin.ClusterID, v.OwnClusterID())
	if cluster != 0 && who.Cluster != cluster {
		return false
	}
	knowsMemberID := s.Listed && v.ClusterID() == cluster
	return !knowsMemberID || who.Member == s.Member.ID
}

// isInUse reports whether a member has its WAL in a directory, possibly behind a symbolic link.
func isInUse(v view.View, name, dir string) bool {
	facts, used := v.HostOrZero(name).Facts, guard.WALParentDir(v.Spec(name))
	isAlias := facts.Dirs[used].WAL && facts.Dirs[used].Changed.Equal(facts.Dirs[dir].Changed)
	leadsThere := view.IsWithin(cmp.Or(facts.Dirs[dir].WALLink, v.RealPath(name, dir)), used)
	isNamed := dir == used || dir == path.Join(used, "member", "wal")
	if isNamed || isAlias || leadsThere {
		return true
	}
	isSegment := func(file string) bool { return path.Ext(file) == ".wal" && strings.HasPrefix(file, dir+"/") }
	writesThere := func(p host.Process) bool { return slices.ContainsFunc(p.Open, isSegment) }
	return slices.ContainsFunc(facts.Processes[member.Program], writesThere)
}

// DataMayBeElsewhere reports whether a member may only seem to have lost its data, because a disk is not
// mounted or its configuration names the wrong directory.
func DataMayBeElsewhere(v view.View, s view.MemberState) bool {
	startedEmpty := s.Data == view.DataMissing || s.Crash.Kind == view.CrashLostLog
	if startedEmpty && !dataDirWasEmptied(v, s) {
		return true
	}
	return s.HasLostData() && MisplacedData(v, s) != ""
}

// dataDirWasEmptied reports whether there is evidence that the directory without data is the member's own,
// and not the mount point of a missing disk.
func dataDirWasEmptied(v view.View, s view.MemberState) bool {
	in, facts := view.InstallationOn(v, s.Host), v.HostOrZero(s.Host).Facts
	dir := facts.Dirs[in.DataDir]
	wasRead := dir.Exists && dir.Problem == ""
	hasOtherPlace := in.Next.Values["wal-dir"] != "" || len(member.RenamedData(dir)) > 0
	if !wasRead || hasOtherPlace {
		return false
	}
	if dir.Owner != in.User || dataDirDiffersFromOthers(v, s.Host) {
		return false
	}
	if v.Linear && in.User != "root" { // a mistake loses nothing while a quorum has all data
		return true
	}
	// A mount point is older than the configuration, and changes only if etcd starts in it.
	hasChanged := dir.Modified.After(facts.Files[in.Conf].Changed) && facts.Clock.Sub(dir.Modified) < 24*time.Hour
	return hasChanged && !slices.Contains(dir.Entries, "member")
}

// dataDirDiffersFromOthers reports whether another host has its data at another path, or on a mounted
// disk that this host lacks.
func dataDirDiffersFromOthers(v view.View, name string) bool {
	dir := view.InstallationOn(v, name).DataDir
	isMounted := func(on string) bool { return v.HostOrZero(on).Facts.Dirs[dir].Mount }
	return slices.ContainsFunc(guard.ReachableHostNames(v), func(other string) bool {
		lacksDisk := isMounted(other) && !isMounted(name)
		return view.InstallationOn(v, other).DataDir != dir || lacksDisk
	})
}
