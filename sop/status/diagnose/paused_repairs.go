package diagnose

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hasLeaderlessCluster leaves out a cluster whose Patronis were all stopped on purpose, unless that was for a repair.
func hasLeaderlessCluster(v view.View) bool {
	s := clientadvice.ClientsOf(v)
	return slices.ContainsFunc(s.Rows, func(r census.Instance) bool {
		c := s.WithFile(r.Host, r.Config.Path)
		isInUse := r.Process.IsPresent() || c.Host.Facts.Units[c.Unit].Active == "failed" || c.IsHeld()
		return isInUse && s.IsInLeaderlessCluster(c)
	})
}

// pauseDuringOutage adds the two commands to the first diagnosis with which a person may end an outage of etcd.
func pauseDuringOutage(v view.View, all []Diagnosed) {
	if recovery.AcceptsWrites(v) || health.AdminHostLockedOut(v) || mayBeInPlannedOutage(v) {
		return
	}
	at := slices.IndexFunc(all, Diagnosed.isRepairOfEtcdByHand)
	if at < 0 {
		return
	}
	d := &all[at]
	for _, scope := range clientadvice.ClientsOf(v).ScopesWithSilentInstance() {
		if d.Condition() == "" {
			d.Advise(d.Remedy().Afterwards())
		}
		d.Add(scope+" has no primary under Patroni, and may promote a replica that lacks rows as soon as etcd is back. "+
			"So before you change anything, run %s; after the repair, run %s", clientadvice.PausePatroni(scope), clientadvice.StartCluster())
	}
}

func (d Diagnosed) isRepairOfEtcdByHand() bool {
	replacesCluster := advice.CallsAny(d.Commands(), advice.TargetRestore, advice.TargetCreateCluster)
	if !d.needsAction() || d.Depends.On != "" || d.Client.File != "" {
		return false
	}
	isShell := func(c advice.Command) bool { return !c.IsCall() }
	isByHand := d.NeedsPerson() || slices.ContainsFunc(d.Commands(), isShell)
	return isByHand && (!replacesCluster || d.Condition() != "")
}
