package sop

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// hostQuestion returns what an observation asks one host. client is set if the host only has
// clients of etcd. The other results are those of askClients.
func (s *Site) hostQuestion(v View, spec inventory.Host, scope Scope, client bool, known HostView, last View) (q host.Question, shakes []host.Handshake, programs bool) {
	if !client {
		q = memberQuestion(v, spec, scope, known)
		askData(&q, v, spec, scope, last)
	}
	shakes, programs = askClients(&q, v, spec, scope, known, last)
	if (scope.Auth || v.rootSecret() != "") && slices.Contains(q.Dirs, config.ConfDir) {
		q.Sums = append(q.Sums, config.PassPath)
	}
	if scope.Trust {
		askTrust(&q, spec.Name, known)
	}
	if client {
		return q, shakes, programs
	}
	s.askPrograms(&q, v, scope, known)
	q.Globs = append(q.Globs, toolsGlob(v, spec.Name))
	if scope.Reach || scope.links {
		askPeerPorts(&q, v, spec, scope)
	}
	askSettings(&q, v, spec.Name, scope, last)
	askCerts(&q, spec.Name, last)
	return q, shakes, programs
}

// memberQuestion asks how etcd is installed on a host, and whether it runs.
func memberQuestion(v View, spec inventory.Host, scope Scope, known HostView) host.Question {
	l := v.layout(spec.Name)
	q := host.Question{Files: []string{kubeadmManifest, config.EnvPath}, Processes: []string{member.Program}}
	member.Extend(&q, installationQuestion(v.installation(spec.Name)))
	if known.found != nil {
		member.Extend(&q, known.found.paths)
	}
	if l.TLS && v.Admin.CA == "" { // only needed before a CA is created
		q.Files = append(q.Files, config.InfraCAPath)
	}
	// Facts that are expensive to collect, and that no step changes, are usually reused from
	// the last observation.
	if scope.AllHosts || scope.Ports || known.Facts.Clock.IsZero() || misasked(v, known) {
		q.Ports, q.Users, q.Etcd = []int{spec.ClientPort, spec.PeerPort}, []string{l.User}, l.Binary
		q.Addrs, q.System = true, true
	}
	if scope.Trust || slices.Contains(scope.Also, spec.Name) { // expensive: the kernel scans a table whose size grows with its memory
		q.Callers = []int{spec.ClientPort}
	}
	if spec.DataDir == kubeadmDataDir {
		q.Units = append(q.Units, kubeletUnit)
	}
	if u := known.Facts.Units[l.Unit]; scope.AllHosts && (u.Active == "failed" || u.Active == "activating") {
		q.Journals = []string{l.Unit} // the log shows why etcd exits
	}
	return q
}

// askData asks for the files in a member's data directories.
func askData(q *host.Question, v View, spec inventory.Host, scope Scope, last View) {
	if r := v.Admin.Restoring; r != nil && !r.Done {
		for _, d := range dataDirs(spec) {
			q.Dirs = append(q.Dirs, r.work(d))
		}
	}
	if m, ok := memberAt(last.Members, v.PeerURL(spec.Name)); ok && m.Learner {
		q.Globs = append(q.Globs, snapFiles(spec))
	}
	q.Globs = append(q.Globs, databaseIn(spec.DataDir))
	if scope.Logs {
		q.Globs, q.Dirs = append(q.Globs, walFiles(spec)...), append(q.Dirs, replayDir(spec))
	}
}

// askPeerPorts has a host connect to the other hosts and to the subjects of a procedure.
func askPeerPorts(q *host.Question, v View, spec inventory.Host, scope Scope) {
	for _, other := range v.Wanted.Hosts {
		if other.Name != spec.Name {
			q.Dial = append(q.Dial, dialable(v.PeerURL(other.Name)))
		}
	}
	for _, h := range scope.Subjects {
		if u := dialable(v.PeerURL(h)); h != spec.Name && !slices.Contains(q.Dial, u) {
			q.Dial = append(q.Dial, u)
		}
	}
}
