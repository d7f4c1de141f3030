package diagnose

import (
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An EtcdUse says whether one Patroni can use etcd.
type EtcdUse int

// The values of EtcdUse.
const (
	UseUnknown     EtcdUse = iota // no Patroni of this etcd was found on the host
	UseUnanswered                 // Patroni did not report its state
	UseLost                       // it cannot use etcd
	UseLoopHangs                  // its loop has stopped running, so it does not try to
	UseNoKey                      // it has no key in this etcd
	UseUnconfirmed                // it shows neither that it uses etcd nor that it has lost it
	UseNotProbed                  // it reports no problem, but no request was made with its settings
	UseWorks
)

// EtcdUses judges the managed Patroni on each host. It leaves out those that use another store.
func EtcdUses(v view.View) map[string]EtcdUse {
	isDown, results := etcdIsDown(v), clientadvice.AccessByFile(v)
	uses := map[string]EtcdUse{}
	for _, r := range census.Instances(v) {
		h, access := v.HostOrZero(r.Host), results[clientadvice.ClientFile{Host: r.Host, Path: r.Config.Path}]
		// Before a restore onto other hosts, the inventory no longer has the members that Patroni lists.
		mayBeStranded := isDown && r.ListsUnknownMembers() && clientadvice.ReportedLoss(h, r.Status, access) != ""
		switch {
		case r.Config.Client != h.PatroniClient():
		case !r.MayUseCluster() && !mayBeStranded:
		case !r.Answer.IsPresent():
			uses[r.Host] = UseUnanswered
		case access != clientadvice.AccessFails && clientadvice.ReportedLoss(h, r.Status, access) != "" && v.LoopHangs(h, r.Config):
			uses[r.Host] = UseLoopHangs
		case isDown || access == clientadvice.AccessFails || clientadvice.ReportedLoss(h, r.Status, access) != "":
			uses[r.Host] = UseLost
		case !clientadvice.ConfirmsAccess(h, r.Status):
			uses[r.Host] = UseUnconfirmed
		case r.Key.IsAbsent():
			uses[r.Host] = UseNoKey
		case access == clientadvice.AccessNotChecked:
			uses[r.Host] = UseNotProbed
		default:
			uses[r.Host] = UseWorks
		}
	}
	return uses
}

// etcdIsDown reports whether the cluster serves nobody, and is not just out of the admin host's reach.
func etcdIsDown(v view.View) bool {
	if v.Linear {
		return false
	}
	outage := health.ClassifyOutage(v).ID()
	return outage != "" && outage != health.ClusterUnreachable
}
