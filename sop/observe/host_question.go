package observe

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hostQuestion returns what an observation asks one host. client is set if the host only has
// clients of etcd. The other result is that of addClientQueries.
func (s *Observer) hostQuestion(v view.View, spec inventory.Host, scope view.Scope, client bool, known view.HostView, last view.View) (q host.Question, programs bool) {
	if !client {
		q = ask.MemberQuestion(v, spec, scope, known)
		ask.AskData(&q, v, spec, scope, last)
	}
	programs = ask.AddClientQueries(&q, v, spec, scope, known, last)
	if (scope.Auth || v.RootPassword() != "") && slices.Contains(q.Dirs, config.ConfDir) {
		q.Sums = append(q.Sums, config.PassPath)
	}
	if scope.Trust || s.run.CreatesCluster { // a rebuild judges the clients by their certificates
		ask.AddTrustQueries(&q, known)
	}
	ask.AskClientPorts(&q, v, spec, scope)
	q.Files = textfmt.AppendNew(q.Files, s.run.Files...)
	if scope.AllHosts && s.run.Lock.Load() != nil {
		q.Files = append(q.Files, host.LockPath) // another run may have locked the host
	}
	if client {
		if ask.NeedsClientSearch(scope, known) {
			member.Extend(&q, member.UseQuestion()) // see FindOldMembers
		}
		return q, programs
	}
	s.addUpgradeQueries(&q, v, scope, known)
	mayDifferFromPackage := s.run.TargetVersion != "" || v.Wanted.BinaryFrom != "" || scope.ProbesLinks
	q.EtcdPackage = scope.AllHosts && mayDifferFromPackage
	q.Globs = append(q.Globs, v.ToolsGlob(spec.Name))
	if scope.PeerPorts || scope.ProbesLinks {
		ask.AskPeerPorts(&q, v, spec, scope)
	}
	s.askAboutSilentMembers(&q, v, last, spec.Name)
	ask.AddSettingsQueries(&q, v, spec.Name, scope, last)
	addCertQueries(&q, spec.Name, last)
	return q, programs
}
