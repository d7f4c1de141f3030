package observe

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// isOnlyClient reports whether a host is only a client of etcd: it has no member, is not in the
// inventory's group, and is not about to be added.
func isOnlyClient(v view.View, name string, scope view.Scope, last view.View) bool {
	if _, wanted := v.Wanted.Host(name); wanted || slices.Contains(scope.Subjects, name) {
		return false
	}
	if slices.ContainsFunc(last.Members, func(m view.Member) bool { return last.HostOf(m) == name }) {
		return false
	}
	return v.Wanted.IsClient(name)
}

// addClientQueries adds the queries about a host's etcd clients to q. It reports whether q queries any
// programs.
func addClientQueries(q *host.Question, v view.View, spec inventory.Host, scope view.Scope, known view.HostView, last view.View) (programs bool) {
	full := scope.AllHosts || known.Facts.Clock.IsZero()
	_, wanted := v.Wanted.Host(spec.Name)
	infra := slices.Contains(plan.InfraHosts(v), spec.Name)
	if (infra || wanted) && !view.ToolsOnSubjectsOnly(scope) || slices.Contains(scope.Subjects, spec.Name) {
		if full || scope.Ports {
			q.Programs = append(q.Programs, config.EtcdctlPath)
		}
		if wanted && (full || scope.Ports) {
			q.Programs = append(q.Programs, ToolPath(v, spec.Name, "etcdutl"))
		}
	}
	known.Name = spec.Name
	if infra {
		if !slices.Contains(q.Files, config.EnvPath) {
			q.Files, q.Dirs = append(q.Files, config.EnvPath), append(q.Dirs, config.ConfDir)
		}
		q.Files = append(q.Files, config.PatronictlPath, config.PatronictlInfraPath)
		addTargetQueries(q, v, scope, known, last)
	}
	addClientSearch(q, v, known, needsClientSearch(scope, known))
	return len(q.Programs) > 0
}

// TargetGlob returns the pattern that matches the Prometheus target files in dir.
func TargetGlob(dir string) string { return path.Join(dir, "*.yml") }

// addTargetQueries adds the queries for the existing target files to q. The contents of a directory
// are known from the previous observation.
func addTargetQueries(q *host.Question, v view.View, scope view.Scope, known view.HostView, last view.View) {
	var names []string
	for _, h := range v.Wanted.Hosts {
		names = append(names, v.MemberName(h.Name))
	}
	for _, m := range last.Members {
		names = append(names, m.Name)
	}
	for _, h := range scope.Subjects {
		names = append(names, v.MemberName(h))
	}
	slices.Sort(names)
	for _, dir := range v.Wanted.TargetDirs {
		q.Globs, q.Dirs = append(q.Globs, TargetGlob(dir)), append(q.Dirs, dir)
		paths := known.Facts.Globs[TargetGlob(dir)]
		for _, n := range slices.Compact(slices.Clone(names)) {
			if p := path.Join(dir, n+".yml"); n != "" && !slices.Contains(paths, p) {
				paths = append(slices.Clone(paths), p)
			}
		}
		q.Files = append(q.Files, paths...)
	}
}

// VIPManagerPaths returns the possible paths of the program. vip-manager2 is from Debian's package
// of version 2 and newer.
func VIPManagerPaths(h view.HostView) []string {
	usual := []string{config.VIPManagerBin, config.VIPManagerBin + "2"}
	// The program is run as root, so only the unit may name it, and not a process.
	if args := h.Facts.Units[plan.VIPManagerClient(h).Unit].Args; len(args) > 0 && path.IsAbs(args[0]) && strings.HasPrefix(path.Base(args[0]), "vip-manager") {
		return append([]string{args[0]}, usual...)
	}
	return usual
}

// VIPFileChangedExternally reports whether vip-manager's file was changed while it was running: by hand,
// by a playbook, or by etcdrill on another admin host.
func VIPFileChangedExternally(h view.HostView) bool {
	u := h.Facts.Units[plan.VIPManagerClient(h).Unit]
	return u.PID != 0 && !u.Since.IsZero() && h.Facts.Files[plan.VIPManagerClient(h).Path].Changed.After(u.Since)
}

// addTrustQueries adds the TLS files of a host's clients to q. It takes their paths from the previous
// observation.
func addTrustQueries(q *host.Question, known view.HostView) {
	for _, a := range plan.ClientTLSConfigs(known) {
		f := known.Facts.Files[plan.RefreshPath(a)]
		if !f.Exists || f.Problem != "" {
			continue
		}
		c, _ := plan.ClientTLSOf(known, a)
		for _, p := range []string{c.CA, c.Cert} {
			if p != "" && !slices.Contains(q.Files, p) {
				q.Files = append(q.Files, p)
			}
		}
	}
}

// UsesCluster reports whether a client's file lists this cluster, or may do so.
func UsesCluster(v view.View, a plan.Refresh) bool {
	s, _ := plan.ListStatusOf(v, a)
	return s != plan.ListAbsent && s != plan.ListForeign
}
