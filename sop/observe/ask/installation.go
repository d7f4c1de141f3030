package ask

import (
	"path"
	"reflect"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlacementOf returns where a member has its files, and which URLs it has.
func PlacementOf(in *member.Installation) view.Placement {
	return view.Placement{Layout: in.Layout, DataDir: in.DataDir, WALDir: in.WALDir, PeerURL: in.PeerURL, ClientURL: in.ClientURL}
}

// InstallationQuestion asks for the files of an installation and for their kept copies.
func InstallationQuestion(in *member.Installation) host.Question {
	q := host.Question{
		Units: []string{in.Unit},
		Files: append([]string{in.JoinDropInPath(), in.PackagedUnitPath(), view.StopRecordBeside(in.UnitPath())}, in.Template.Optional...),
		Globs: member.UnitPatterns(),
		Dirs:  slices.Concat(in.DataDirs(), []string{config.ConfDir, in.JoinDropInDir()}, view.InstallationDirs(in)),
	}
	files := []string{in.Conf, in.UnitPath()}
	for _, f := range in.Template.Files {
		files = append(files, f.Path)
	}
	for _, file := range files {
		if file != "" {
			q.Files, q.Globs = append(q.Files, file, config.KeptPath(file)), append(q.Globs, view.EarlierCopiesGlob(file))
		}
	}
	if in.Conf != "" {
		q.Files = append(q.Files, member.RolloutPath(in.Layout))
	}
	for _, m := range slices.Concat(in.Rollout.Moves, in.Wanted.Moves) {
		q.Dirs = append(q.Dirs, m.From.Dir, m.From.Path, m.To.Dir, m.To.Path)
		if parent := path.Dir(m.To.Path); view.IsWithin(parent, m.To.Dir) {
			q.Dirs = append(q.Dirs, parent)
		}
	}
	if in.WALDir != "" { // it is to be a link
		q.Dirs = append(q.Dirs, member.DefaultWALDir(in.DataDir))
	}
	if len(in.Wanted.Moves) > 0 {
		q.Files, q.Globs = append(q.Files, view.Fstab), append(q.Globs, view.EnabledMountUnits)
	}
	q.Dirs = append(q.Dirs, in.Rollout.OldCopies...)
	if in.TLS {
		q.Files, q.Sums = append(q.Files, in.CA, in.Cert), []string{in.Key}
	}
	if in.Form == config.Env || in.Form == config.Flags {
		q.Files = append(q.Files, member.StartBlock(in.Layout))
	}
	if dir := view.WorkingDir(in); dir != "" {
		q.Globs = append(append(q.Globs, dir), view.WorkingDirGlobs(dir)...)
	}
	if in.PeerURL != "" && view.IsHostName(view.HostOfURL(in.PeerURL)) {
		q.Files = append(q.Files, view.HostsFile)
	}
	return q
}

// DiscoverInstallation reads the installation in some facts. known is the last discovery, or nil.
func DiscoverInstallation(v view.View, spec inventory.Host, facts host.Facts, known *view.Discovery) *view.Discovery {
	expected := view.InstallationOn(v, spec.Name)
	var peerURLs []string
	if _, isInGroup := v.Wanted.Host(spec.Name); !isInGroup && !spec.IsSet(varname.PeerPort) {
		peerURLs = v.WantedPeerURLs()
	}
	reading := member.Read(spec.Name, facts, *expected, spec.IsSet(varname.SystemdUnit), peerURLs...)
	d := &view.Discovery{Reading: reading, Facts: facts, Assumed: PlacementOf(expected)}
	if known != nil {
		d.NeededPaths = known.NeededPaths
	}
	for _, q := range []host.Question{InstallationQuestion(expected), d.Needed, InstallationQuestion(&d.Installation), settingsQuestion(v, spec.Name, d.Values)} {
		member.Extend(&d.NeededPaths, q)
	}
	member.Extend(&d.NeededPaths, sharedPathsQuestion(reading))
	return d
}

// sharedPathsQuestion asks where the paths of the members on a shared host lead, because two names can be
// one file, as /bin/etcd and /usr/bin/etcd are. Dirs resolves the links of a file without reading it.
func sharedPathsQuestion(r member.Reading) (q host.Question) {
	if len(r.OtherMembers) == 0 {
		return q
	}
	q.Dirs = append(r.Paths(), config.BinaryPath) // where a package installs etcd
	for _, other := range r.OtherMembers {
		q.Dirs = append(q.Dirs, other.Paths()...)
	}
	return q
}

// SameQuestion compares two questions, apart from the order of their paths.
func SameQuestion(a, b host.Question) bool {
	for _, q := range []*host.Question{&a, &b} {
		for _, list := range []*[]string{&q.Units, &q.Files, &q.Sums, &q.Dirs, &q.Globs, &q.Programs} {
			*list = slices.Compact(slices.Sorted(slices.Values(*list)))
		}
	}
	return reflect.DeepEqual(a, b)
}
