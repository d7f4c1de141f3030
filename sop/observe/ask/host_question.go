package ask

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MemberQuestion asks how etcd is installed on a host, and whether it runs.
func MemberQuestion(v view.View, spec inventory.Host, scope view.Scope, known view.HostView) host.Question {
	l := v.LayoutOn(spec.Name)
	q := host.Question{Files: []string{view.KubeadmManifest, config.EnvPath}, Processes: []string{member.Program}}
	member.Extend(&q, InstallationQuestion(view.InstallationOn(v, spec.Name)))
	if known.FoundInstallation != nil {
		member.Extend(&q, known.FoundInstallation.NeededPaths)
	}
	q.Mounts = len(view.InstallationOn(v, spec.Name).Wanted.Moves) > 0
	if v.Wanted.Name == view.AutobaseGroup {
		q.Files = append(q.Files, view.Passwd)
	}
	if l.TLS && v.Admin.CA == "" { // only needed before a CA is created
		q.Files = append(q.Files, config.InfraCAPath)
	}
	q.Ports = WithPorts([]int{spec.ClientPort, spec.PeerPort}, v.RolloutClientPorts(spec.Name), v.RolloutPeerPorts(spec.Name))
	q.Users = []string{l.User}
	q.Etcd = l.Binary
	q.Addrs = true
	q.System = true
	if scope.Trust || slices.Contains(scope.OtherHosts, spec.Name) { // expensive: the kernel scans a table whose size grows with its memory
		q.Callers = WithPorts([]int{spec.ClientPort}, v.RolloutClientPorts(spec.Name))
	}
	if spec.DataDir == view.KubeadmDataDir {
		q.Units = append(q.Units, view.KubeletUnit)
	}
	if u := known.Facts.Units[l.Unit]; scope.AllHosts && (u.Active == "failed" || u.Active == "activating") {
		q.Journals = []string{l.Unit} // the log shows why etcd exits
	}
	return q
}

// WithPorts adds the ports that a list does not have yet.
func WithPorts(ports []int, more ...[]int) []int {
	for _, port := range slices.Concat(more...) {
		if !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// AskData asks for the files in a member's data directories.
func AskData(q *host.Question, v view.View, spec inventory.Host, scope view.Scope, last view.View) {
	if r := v.Admin.Restoring; r != nil && !r.Done {
		for _, d := range view.DataDirs(spec) {
			q.Dirs = append(q.Dirs, view.RestoreWorkDir(*r, d))
		}
	}
	if seed := v.Admin.LastSeed; seed != nil && seed.Empty != nil && v.ReadsPostgresData {
		for _, d := range view.DataDirs(spec) {
			q.Dirs = append(q.Dirs, view.RestoreWorkDir(view.Restoring{Stamp: seed.Stamp}, d))
		}
	}
	if m, ok := view.MemberByPeerURL(last.Members, v.PeerURL(spec.Name)); ok && m.Learner {
		q.Globs = append(q.Globs, guard.SnapshotFilePattern(spec))
	}
	q.Globs = slices.Concat(q.Globs, WalGlobs(spec), []string{view.BackendPath(spec.DataDir)})
	if scope.RaftLogs {
		q.Dirs = append(q.Dirs, view.ReplayDir(spec))
	}
}

// searchedForEndpoints are the places of configuration files, scripts and root's environment.
var searchedForEndpoints = []string{
	"/etc", "/usr/local/etc", "/usr/local/bin", "/usr/local/sbin", "/var/spool/cron",
	"/root/.bashrc", "/root/.bash_profile", "/root/.profile",
}

// AskClientPorts has a host try the client ports that are being changed, and search its files for the old ones.
func AskClientPorts(q *host.Question, v view.View, spec inventory.Host, scope view.Scope) {
	if old := view.OldEndpointsOn(v, spec.Name); len(old) > 0 && scope.AllHosts {
		q.Search = host.Search{Paths: searchedForEndpoints, Words: old}
	}
	for _, h := range v.Wanted.Hosts {
		if in := view.InstallationOn(v, h.Name); scope.PeerPorts && in.ClientURL != in.Wanted.ClientURL {
			q.Dial = append(q.Dial, view.WithoutScheme(in.ClientURL), view.WithoutScheme(in.Wanted.ClientURL))
		}
	}
}

// AskPeerPorts has a host connect to the other hosts and to the subjects of a procedure.
func AskPeerPorts(q *host.Question, v view.View, spec inventory.Host, scope view.Scope) {
	for _, other := range v.Wanted.Hosts {
		if other.Name != spec.Name {
			in := view.InstallationOn(v, other.Name)
			for _, u := range slices.Compact([]string{in.PeerURL, in.Wanted.PeerURL}) {
				q.Dial = append(q.Dial, view.WithoutScheme(u))
			}
		}
	}
	for _, h := range scope.Subjects {
		if u := view.WithoutScheme(v.PeerURL(h)); h != spec.Name && !slices.Contains(q.Dial, u) {
			q.Dial = append(q.Dial, u)
		}
	}
}
