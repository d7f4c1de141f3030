package ask

import (
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// IsOnlyClient reports whether a host is only a client of etcd: it has no member, is not in the
// inventory's group, and is not about to be added.
func IsOnlyClient(v view.View, name string, scope view.Scope, last view.View) bool {
	if _, wanted := v.Wanted.Host(name); wanted || slices.Contains(scope.Subjects, name) {
		return false
	}
	if slices.ContainsFunc(last.Members, func(m view.Member) bool { return last.HostOf(m) == name }) {
		return false
	}
	return v.Wanted.IsClient(name)
}

// AddClientQueries adds the queries about a host's etcd clients to q. It reports whether q queries any
// programs.
func AddClientQueries(q *host.Question, v view.View, spec inventory.Host, scope view.Scope, known view.HostView, last view.View) (programs bool) {
	full := scope.AllHosts || known.Facts.Clock.IsZero()
	_, wanted := v.Wanted.Host(spec.Name)
	infra := slices.Contains(plan.InfraHosts(v), spec.Name)
	if (infra || wanted) && !scope.ToolsOnSubjectsOnly || slices.Contains(scope.Subjects, spec.Name) {
		if full || scope.Tools {
			q.Programs = append(q.Programs, config.EtcdctlPath)
		}
		if wanted && (full || scope.Tools) {
			q.Programs = append(q.Programs, v.ToolPath(spec.Name, "etcdutl"))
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
	if wanted {
		member.Extend(q, BlockQuestion(known))
	}
	AddClientSearch(q, v, known, NeedsClientSearch(scope, known))
	return len(q.Programs) > 0
}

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
		q.Globs, q.Dirs = append(q.Globs, view.TargetGlob(dir)), append(q.Dirs, dir)
		paths := known.Facts.Globs[view.TargetGlob(dir)]
		for _, n := range slices.Compact(slices.Clone(names)) {
			if p := path.Join(dir, n+".yml"); n != "" && !slices.Contains(paths, p) {
				paths = append(slices.Clone(paths), p)
			}
		}
		q.Files = append(q.Files, paths...)
	}
}

// AddTrustQueries adds the TLS files of a host's clients to q. It takes their paths from the previous
// observation.
func AddTrustQueries(q *host.Question, known view.HostView) {
	for _, a := range plan.ClientTLSConfigs(known) {
		f := known.Facts.Files[plan.RefreshPath(a)]
		if !f.Exists || f.Problem != "" {
			continue
		}
		c, _ := plan.ClientTLSOf(known, a)
		for _, p := range []string{c.CA, c.Cert} {
			q.Files = textfmt.AppendNew(q.Files, p)
		}
	}
}
