package view

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// VersionedPath is the path at which a version of a program is kept next to the one in use.
func VersionedPath(program, version string) string {
	return path.Join(path.Dir(program), path.Base(program)+"-"+version)
}

// ToolPath returns the path of etcdctl or etcdutl on a host. They are beside etcd.
func (v View) ToolPath(h, tool string) string {
	return path.Join(path.Dir(v.LayoutOn(h).Binary), tool)
}

// ToolsGlob matches the tools on a host. Listing them starts no program there.
func (v View) ToolsGlob(h string) string { return v.ToolPath(h, "etcd?tl") }

// ReplayDir is the directory for the copy of a member's data. It is among the set-aside
// directories, so that it is not mistaken for live data.
func ReplayDir(h inventory.Host) string { return host.AsidePath(h.DataDir, "replay") }

// TargetGlob returns the pattern that matches the Prometheus target files in dir.
func TargetGlob(dir string) string { return path.Join(dir, "*.yml") }

// EarlierCopiesGlob is the pattern of the copies that later ones have displaced.
func EarlierCopiesGlob(file string) string { return config.KeptPath(file) + ".*" }

// WorkingDir returns the working directory of the template's unit, if it is a further one.
func WorkingDir(in *member.Installation) string {
	u, _ := config.ParseUnit(in.Template.Unit.Content) // without a unit there is none
	if dir := path.Clean(u.DataDir); path.IsAbs(dir) && !strings.ContainsAny(dir, "%*?") && !strings.HasPrefix(in.DataDir+"/", strings.TrimSuffix(dir, "/")+"/") {
		return dir
	}
	return ""
}

// InstallationDirs returns the directories of an installation's files, parents first.
func InstallationDirs(in *member.Installation) []string {
	all := append(in.Dirs(), in.OwnDir())
	for _, f := range in.Template.Files {
		all = append(all, path.Dir(f.Path))
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(d string) bool { return d == "" || slices.Contains(systemDirs, d) })
}

// systemDirs exist on every host, and are too large to list.
var systemDirs = []string{".", "/", "/etc", "/opt", "/srv", "/data", "/root", "/etc/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system"}

// LogDirs are the directories of the log files in some settings.
func LogDirs(values settings.Values) []string {
	var all []string
	for _, output := range textfmt.Items(values["log-outputs"]) {
		if dir := path.Dir(output); path.IsAbs(output) && dir != "/dev" && !slices.Contains(all, dir) {
			all = append(all, dir)
		}
	}
	return all
}
