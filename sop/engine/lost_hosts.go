package engine

import (
	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// recordLostHosts notes the hosts that a procedure gives up, so that status goes on looking for their members.
// The first record of a host stays, because it has the cluster whose data is there.
func recordLostHosts(state statedir.Dir, p plan.Procedure, v view.View) error {
	for _, name := range plan.TraitsOf(p).LostHosts(v) {
		if _, isRecorded := view.LostHostNamed(v, name); isRecorded {
			continue
		}
		h := view.LostHost{Name: name, ClientURL: v.ClientURL(name), Cluster: v.OwnClusterID()}
		if err := state.RecordLostHost(h); err != nil {
			return err
		}
	}
	return nil
}

// forgetReturnedHosts deletes the records of the hosts that have a working member again, or no data any more.
func forgetReturnedHosts(v view.View) {
	for _, h := range v.Admin.LostHosts {
		s := view.MemberStateOn(v, h.Name)
		isCleared := v.IsSubject(h.Name) && s.Reachable && s.Data == view.DataMissing && !s.Unit.Runs()
		if isCleared || (v.Linear && s.Alive) {
			_ = atomicfile.Remove(h.RecordPath) // one that stays only costs status another query
		}
	}
}
