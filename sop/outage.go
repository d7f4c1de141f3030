package sop

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
)

// An outageCause says why a cluster does not serve.
type outageCause int

const (
	noOutage outageCause = iota // it serves, or may serve others while it rejects the admin host
	outageRestoreUnfinished
	outageSplitBrain
	outageCreateUnfinished
	outageNeverCreated
	outageVotersSlow
	outageMembersUnreachable
	outageVotersNotInInventory
	outageVotersDown // a majority still has its data
	outageMembersRunUnseen
	outageDataDirUnknown
	outageDataUnreadable // without root
	outageDataLost
)

// The classes of outages. They are also the IDs of their diagnoses.
const (
	procedureInterrupted = "procedure-interrupted"
	noCluster            = "no-cluster"
	clusterUnreachable   = "cluster-unreachable"
	splitCluster         = "split-cluster"
	quorumLost           = "quorum-lost"
	majorityLost         = "majority-lost"
)

// An outage is the classification of a cluster that does not serve. It holds no advice.
type outage struct {
	cause     outageCause
	down      []memberState // voters that do not answer
	unlocated []memberState // hosts whose data directory is unknown
	// These count the voters that are down.
	away    int // the host cannot be reached
	silent  int // etcd runs with its data
	intact  int // the host can be reached, and has the data
	removed int // the data is of a member that was removed
	joining int // see onlyJoining
}

// id returns the class of the outage, or "" if there is none.
func (o outage) id() string {
	switch o.cause {
	case outageRestoreUnfinished, outageCreateUnfinished:
		return procedureInterrupted
	case outageSplitBrain:
		return splitCluster
	case outageNeverCreated:
		return noCluster
	case outageMembersUnreachable, outageVotersNotInInventory, outageMembersRunUnseen:
		return clusterUnreachable
	case outageVotersSlow, outageVotersDown, outageDataDirUnknown:
		return quorumLost
	case outageDataUnreadable, outageDataLost:
		return majorityLost
	}
	return ""
}

// outage says why the cluster does not serve. The first cause that applies is the result.
func (v View) outage() outage {
	switch _, restoring := unfinishedRestore(v); {
	case restoring:
		return outage{cause: outageRestoreUnfinished}
	case v.usurped() && (v.Linear || hasUsableCopy(v)):
		return outage{cause: outageSplitBrain}
	case v.Linear || v.lockedOut():
		return outage{}
	}
	o := countVotersDown(v)
	switch {
	case firstCreateUnfinished(v):
		o.cause = outageCreateUnfinished
	case o.noSignOfCluster(v):
		o.cause = outageNeverCreated
	case slowQuorum(v):
		o.cause = outageVotersSlow
	case o.onlyAdminHostCutOff(v):
		o.cause = outageMembersUnreachable
	case o.onlyNonVotersLeft(v):
		o.cause = outageVotersNotInInventory
	case o.quorumCanStart(v):
		o.cause = outageVotersDown
	case o.unseenMembersMatter(v):
		o.cause = outageMembersRunUnseen
	case len(o.unlocated) > 0:
		o.cause = outageDataDirUnknown
	case stoppedDataHidden(v):
		o.cause = outageDataUnreadable
	default:
		o.cause = outageDataLost
	}
	return o
}

// countVotersDown returns an outage without its cause.
func countVotersDown(v View) outage {
	stored := storedVoters(v)
	down := v.statesWhere(func(s memberState) bool {
		votes := !s.member.Learner && (stored == nil || slices.Contains(stored, v.PeerURL(s.host)))
		return !s.alive && s.expected(v) && votes
	})
	count := func(is func(memberState) bool) int {
		return len(slices.DeleteFunc(slices.Clone(down), func(s memberState) bool { return !is(s) }))
	}
	return outage{
		down:      down,
		unlocated: v.statesWhere(func(s memberState) bool { return dataUnlocated(v, s) }),
		away:      count(func(s memberState) bool { return !s.reachable }),
		silent:    count(func(s memberState) bool { return s.unit.Active == "active" && !s.dataLost() }),
		intact:    count(func(s memberState) bool { return s.reachable && !s.dataLost() }),
		removed:   count(func(s memberState) bool { return s.data == dataRemoved }),
		joining:   count(func(s memberState) bool { return onlyJoining(v, s.host) }),
	}
}

// unfinishedRestore returns the snapshot file of a restore that was interrupted.
func unfinishedRestore(v View) (file string, found bool) {
	if r := v.Admin.Restoring; r == nil || r.Done || !r.isOf(v) {
		return "", false
	}
	for _, typed := range slices.Backward(v.Admin.Begun) {
		if file, ok := strings.CutPrefix(strings.TrimSuffix(typed, " -again"), "restore "); ok {
			return file, true
		}
	}
	return "", false
}

func hasUsableCopy(v View) bool {
	return slices.ContainsFunc(v.reachableNames(), func(h string) bool {
		c, exists := copyOn(v, h)
		return exists && c.Usable()
	})
}

// firstCreateUnfinished reports whether the creation of a cluster that never served was interrupted.
func firstCreateUnfinished(v View) bool {
	return v.Admin.ClusterID == 0 && v.cutOff() && !wasInUse(v)
}

// stoppedDataHidden reports whether only root could read the data of a member that does not answer.
func stoppedDataHidden(v View) bool {
	return slices.ContainsFunc(v.reachableNames(), func(h string) bool { return dataHidden(v, h) && !v.stateOf(h).alive })
}

// noSignOfCluster reports whether nothing suggests that the hosts should have a cluster.
func (o outage) noSignOfCluster(v View) bool {
	enabled := v.statesWhere(func(s memberState) bool { return s.unit.Enabled == "enabled" })
	wiped := v.Admin.Snapshot != nil && len(enabled) > 0
	return v.neverCreated() && len(o.unlocated) == 0 && !wiped
}

// onlyAdminHostCutOff reports whether the network alone explains that no member answers.
func (o outage) onlyAdminHostCutOff(v View) bool {
	allAway := o.away == len(o.down)
	quorumMayRun := o.silent > 0 && o.silent+o.away >= Quorum(v.size())
	return !v.Exists() && (allAway || quorumMayRun) && !slices.ContainsFunc(o.down, v.repairable)
}

// onlyNonVotersLeft reports whether the inventory has only members that were removed or still
// joining, while their data names other hosts.
func (o outage) onlyNonVotersLeft(v View) bool {
	nonVoters := o.intact+o.removed > 0 && o.intact == o.joining
	return !v.Exists() && nonVoters && len(v.strayHosts()) > 0
}

// quorumCanStart reports whether a majority has its data, and no member outside the inventory may
// have gone on without it.
func (o outage) quorumCanStart(v View) bool {
	_, mayRun := runningUnseen(v)
	straysMayRun := mayRun > 0 && len(v.strayHosts()) > 0
	return len(v.LivingVoters())+o.intact >= Quorum(v.size()) && !straysMayRun
}

// unseenMembersMatter reports whether members that the admin host cannot reach may be part of a quorum.
func (o outage) unseenMembersMatter(v View) bool {
	_, mayRun := runningUnseen(v)
	completeQuorum := len(v.LivingVoters())+o.intact+mayRun >= Quorum(v.size())
	hostsUnknown := o.away > 0 || len(v.strayHosts()) > 0
	return mayRun > 0 && (completeQuorum || hostsUnknown)
}

// onlyJoining reports whether the member on a host is a learner, or was configured to join a
// cluster and has received nothing from it yet.
func onlyJoining(v View, name string) bool {
	conf, err := v.installation(name).Configured()
	c, exists := copyOn(v, name)
	return answerOn(v, name).Learner || err == nil && conf.State == config.StateExisting && exists && c.Empty && c.Last == 0
}

// dataHidden reports whether only root could read the data directories of a host.
func dataHidden(v View, name string) bool { return v.hiddenOn(name, dataDirs(v.Spec(name))...) != nil }

// dataUnlocated reports whether a host seems to have no data only because the file that named its
// directory is gone.
func dataUnlocated(v View, s memberState) bool {
	hv, spec := v.hostView(s.host), v.Spec(s.host)
	return s.data == dataMissing && s.unit.Enabled == "enabled" && hv.found != nil && !hv.found.Own() && hv.found.Conf != "" && !hv.Facts.Files[hv.found.Conf].Exists &&
		!hv.Facts.Dirs[spec.DataDir].Exists && !spec.IsSet("etcd_data") && !spec.IsSet("etcd_seq")
}

// wasInUse reports whether a cluster that is configured like an unfinished createCluster may have
// served, and was not created from this admin host.
func wasInUse(v View) bool {
	used := v.Admin.Snapshot != nil || slices.ContainsFunc(v.reachableNames(), func(h string) bool {
		c, exists := copyOn(v, h)
		return exists && !c.Empty || dataHidden(v, h)
	})
	return used && !slices.ContainsFunc(v.Admin.Begun, func(typed string) bool { return strings.HasPrefix(typed, "createCluster") })
}

// neverCreated reports whether there is no cluster, and none is missing.
func (v View) neverCreated() bool {
	return !v.Exists() && v.Admin.ClusterID == 0 && len(v.hostsWithEtcd()) == 0
}

// strayHosts are the hosts outside the inventory that the member list or a member's
// configuration names.
func (v View) strayHosts() (names []string) {
	add := func(url string) {
		h := v.HostOf(Member{PeerURLs: []string{url}})
		_, wanted := v.Wanted.Host(h)
		if _, removed := v.Admin.Removed[h]; !wanted && !removed && !slices.Contains(names, h) {
			names = append(names, h)
		}
	}
	for _, m := range v.Members {
		for _, u := range m.PeerURLs {
			add(u)
		}
	}
	for _, u := range storedPeers(v) {
		add(u)
	}
	for _, h := range v.Hosts {
		conf, _ := v.installation(h.Name).Configured()
		for _, p := range conf.Initial {
			add(p.URL)
		}
	}
	return names
}

// slowQuorum reports whether there would be a quorum if the slow members kept up.
func slowQuorum(v View) bool {
	up := v.statesWhere(func(s memberState) bool { return !s.member.Learner && (s.alive || slices.Contains(v.slow, s.host)) })
	return len(v.slow) > 0 && len(up) >= Quorum(v.size())
}

// usurped reports whether the cluster that answers is not the recorded one, while a host
// still has data of the recorded one, or whether any other copy is a rival.
func (v View) usurped() bool {
	return v.Admin.ClusterID != 0 && v.Exists() && v.ClusterID() != v.Admin.ClusterID && slices.Contains(v.presentClusters(), v.Admin.ClusterID) ||
		len(rivals(v)) > 0
}
