package member

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// findData sets the directories. If the process and the configuration disagree, those
// that hold the data count. Those of a process with default settings come last.
func (in *Reading) findData(facts host.Facts, expected Installation, s Start, p host.Process) {
	var candidates []Installation
	add := func(data, wal string) {
		switch {
		case strings.HasPrefix(wal, data+"/"):
			wal = ""
		case wal != "" && wal == config.LogIn(expected.WALDir):
			wal = expected.WALDir
		case path.Base(wal) == "wal" && inventory.CheckDataDir(path.Dir(wal)) == nil && wal != expected.WALDir: // see config.LogIn
			beside := path.Dir(wal) + "/*"
			in.Needed.Globs = append(in.Needed.Globs, beside)
			other := func(file string) bool {
				return file != wal && path.Base(file) != "lost+found" && !strings.Contains(file, host.AsidePrefix)
			}
			if slices.Contains(facts.Globs[beside], wal) && !slices.ContainsFunc(facts.Globs[beside], other) {
				wal = path.Dir(wal)
			}
		}
		candidates = append(candidates, Installation{DataDir: data, WALDir: wal})
		in.Needed.Dirs = append(in.Needed.Dirs, nonEmpty(data, wal)...)
	}
	configured := func(dir string, v settings.Values) {
		data := Absolute(dir, cmp.Or(v["data-dir"], cmp.Or(v["name"], "default")+".etcd"))
		wal := cmp.Or(Absolute(dir, v["wal-dir"]), linkedWAL(data, facts.Dirs[data]))
		d, isInspected := facts.Dirs[data]
		if wal == "" && in.Origin == FromCopies && isInspected && !d.WAL { // a link may have been set aside
			wal = config.LogIn(expected.WALDir)
			if slices.ContainsFunc(facts.Dirs[expected.WALDir].Entries, isSegment) {
				wal = expected.WALDir
			}
		}
		add(data, wal)
	}
	if in.Origin == FromHost && in.Problem == nil {
		configured(s.Dir, in.Next.Values)
		in.NextDataDir, in.NextWALDir, candidates = candidates[0].DataDir, candidates[0].WALDir, nil
		if in.NextWALDir == "" && in.Next.Values["wal-dir"] != "" { // it is somewhere below the data directory
			in.Needed.Globs = append(in.Needed.Globs, nonEmpty(in.NextWALPattern())...)
		}
	}
	if in.Values != nil {
		configured(s.Dir, in.Values)
	}
	if in.Running != nil && in.Values != nil {
		configured(cmp.Or(p.Dir, s.Dir), in.Running.Values)
		if !in.RunsWithDefaults() || in.Running.Values["listen-client-urls"] != "" {
			slices.Reverse(candidates)
		}
	}
	// Open files have their links resolved, so they come after the names that the member uses.
	if data, wal := openDirs(p); data != "" {
		add(data, wal)
	}
	if len(candidates) == 0 {
		return
	}
	if expected.Own() { // its process may have stopped since
		add(expected.DataDir, expected.WALDir)
	}
	at := slices.IndexFunc(candidates, func(c Installation) bool { return c.HasData(facts) })
	if at < 0 && expected.Own() && in.Origin == FromCopies {
		at = len(candidates) - 1
	}
	in.DataDir, in.WALDir = candidates[max(at, 0)].DataDir, candidates[max(at, 0)].WALDir
}

// linkedWAL returns the directory outside a data directory to which its member/wal leads, or "". etcd
// uses it if wal-dir is not set.
func linkedWAL(data string, d host.Dir) string {
	isInside := strings.HasPrefix(d.WALLink, cmp.Or(d.Real, data)+"/")
	if isInside || inventory.CheckDataDir(d.WALLink) != nil {
		return ""
	}
	return d.WALLink
}

// NextWALPattern matches the WAL segments that the next start reads. It is empty if they are unknown.
func (in Installation) NextWALPattern() string {
	dir := cmp.Or(in.Next.Values["wal-dir"], path.Join(in.NextDataDir, "member/wal"))
	if !path.IsAbs(dir) || strings.ContainsAny(dir, `*?[\`) {
		return ""
	}
	return path.Join(dir, "*.wal")
}

func isSegment(name string) bool { return path.Ext(name) == ".wal" }

func openDirs(p host.Process) (data, wal string) {
	for _, file := range p.Open {
		if dir, ok := strings.CutSuffix(file, "/member/snap/db"); ok {
			data = dir
		} else if path.Ext(file) == ".wal" {
			wal = path.Dir(file)
		}
	}
	return data, wal
}

// HasData reports whether the directories hold etcd data, or cannot be read.
func (in Installation) HasData(facts host.Facts) bool {
	return slices.ContainsFunc(in.DataDirs(), func(dir string) bool { return HoldsData(facts.Dirs[dir]) || facts.Dirs[dir].Problem != "" })
}

// HoldsData reports whether a directory has a member's data, whole or in part.
func HoldsData(d host.Dir) bool { return d.WAL || slices.Contains(d.Entries, "member") }

// ownEntries match what etcd, a filesystem, useradd or an administrator's backup of the
// data leaves in a data directory.
var ownEntries = []string{"member", renamedData, "wal", "wal.*", "*.wal", "*.wal.broken", "[01].tmp", ".touch", "fixtures", "lost+found", ".bash*", ".profile"}

// renamedData matches the names that people give etcd's directory to get it out of the way.
const renamedData = `member[._\-]*`

// RenamedData returns such entries of a data directory.
func RenamedData(d host.Dir) []string {
	return slices.DeleteFunc(slices.Clone(d.Entries), func(entry string) bool { ok, _ := path.Match(renamedData, entry); return !ok })
}

// OtherFiles returns the entries of a data directory that are not etcd's.
func OtherFiles(d host.Dir) []string {
	return slices.DeleteFunc(slices.Clone(d.Entries), func(entry string) bool {
		return slices.ContainsFunc(ownEntries, func(pattern string) bool { ok, _ := path.Match(pattern, entry); return ok })
	})
}
