package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An outageCause says why a cluster does not serve.
type outageCause int

// The causes, in the order in which ClassifyOutage tests them.
const (
	noOutage outageCause = iota // it serves, or may serve others while it rejects the admin host
	OutageRestoreUnfinished
	OutageMoved // it has left the inventory's hosts
	OutageSplitBrain
	OutageCreateUnfinished
	OutageNeverStarted
	OutageNeverCreated
	OutageStopped // by stopCluster
	OutageAddressesChanged
	OutageVotersSlow
	OutageMembersUnreachable
	OutageVotersNotInInventory
	OutageVotersSilent // a majority runs, and may serve the connections that it has
	OutageVotersDown   // a majority still has its data
	OutageMembersRunUnseen
	OutageHostsNotRead // they are up, and SSH or sudo refuses
	OutageDataDirUnknown
	OutageDataUnreadable // without root
	outageDataLost
)

// The classes of outages. They are also the IDs of their diagnoses.
const (
	ProcedureInterrupted = "procedure-interrupted"
	ClusterMoved         = "cluster-moved"
	NoCluster            = "no-cluster"
	ClusterStopped       = "cluster-stopped"
	ClusterUnreachable   = "cluster-unreachable"
	SplitCluster         = "split-cluster"
	AddressesChanged     = "addresses-changed"
	QuorumLost           = "quorum-lost"
	MajorityLost         = "majority-lost"
)

// An Outage is the classification of a cluster that does not serve. It holds no advice.
type Outage struct {
	Cause     outageCause
	Down      []view.MemberState // voters that do not answer
	Unlocated []view.MemberState // hosts whose data directory is unknown
	// These count the voters that are down.
	away    int // the host cannot be reached
	silent  int // see mayServeUnseen
	intact  int // the host can be reached, and has the data
	exiting int // those of intact whose etcd exits with an error
	removed int // the data is of a member that was removed
	joining int // see onlyJoining
}

// ID returns the class of the outage, or "" if there is none.
func (o Outage) ID() string {
	switch o.Cause {
	case OutageRestoreUnfinished, OutageCreateUnfinished:
		return ProcedureInterrupted
	case OutageMoved:
		return ClusterMoved
	case OutageStopped:
		return ClusterStopped
	case OutageSplitBrain:
		return SplitCluster
	case OutageAddressesChanged:
		return AddressesChanged
	case OutageNeverStarted, OutageNeverCreated:
		return NoCluster
	case OutageMembersUnreachable, OutageVotersNotInInventory, OutageVotersSilent, OutageMembersRunUnseen:
		return ClusterUnreachable
	case OutageVotersSlow, OutageVotersDown, OutageHostsNotRead, OutageDataDirUnknown:
		return QuorumLost
	case OutageDataUnreadable, outageDataLost:
		return MajorityLost
	}
	return ""
}

// ClassifyOutage says why the cluster does not serve. The first cause that applies is the result.
func ClassifyOutage(v view.View) Outage {
	switch _, restoring := UnfinishedRestore(v); {
	case restoring:
		return Outage{Cause: OutageRestoreUnfinished}
	case HasMoved(v):
		return Outage{Cause: OutageMoved}
	case HasSplitBrain(v) && (v.Linear || hasUsableCopy(v)):
		return Outage{Cause: OutageSplitBrain}
	case v.Linear || AdminHostLockedOut(v):
		return Outage{}
	}
	o := countVotersDown(v)
	switch {
	case firstCreateUnfinished(v):
		o.Cause = OutageCreateUnfinished
	case o.firstStartFails(v):
		o.Cause = OutageNeverStarted
	case o.noSignOfCluster(v):
		o.Cause = OutageNeverCreated
	case o.isPlanned(v):
		o.Cause = OutageStopped
	case TooManyMoved(v):
		o.Cause = OutageAddressesChanged
	case quorumIfSlowKeptUp(v):
		o.Cause = OutageVotersSlow
	case o.onlyAdminHostCutOff(v):
		o.Cause = OutageMembersUnreachable
	case o.onlyNonVotersLeft(v):
		o.Cause = OutageVotersNotInInventory
	case o.votersAreOnlySilent(v):
		o.Cause = OutageVotersSilent
	case o.quorumCanStart(v):
		o.Cause = OutageVotersDown
	case o.unseenMembersMatter(v):
		o.Cause = OutageMembersRunUnseen
	case len(v.RefusingHosts()) > 0:
		o.Cause = OutageHostsNotRead
	case len(o.Unlocated) > 0:
		o.Cause = OutageDataDirUnknown
	case StoppedDataHidden(v):
		o.Cause = OutageDataUnreadable
	default:
		o.Cause = outageDataLost
	}
	return o
}

// HasMoved reports whether the cluster has left the inventory's hosts, and may still exist.
func HasMoved(v view.View) bool {
	_, hasMoved := view.MoveOf(v)
	return hasMoved
}

// countVotersDown returns an outage without its cause.
func countVotersDown(v view.View) Outage {
	down := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Alive && shouldVote(v, s) })
	count := func(is func(view.MemberState) bool) int {
		return len(slices.DeleteFunc(slices.Clone(down), func(s view.MemberState) bool { return !is(s) }))
	}
	return Outage{
		Down:      down,
		Unlocated: v.MemberStatesWhere(func(s view.MemberState) bool { return dataUnlocated(v, s) }),
		away:      count(func(s view.MemberState) bool { return !s.Reachable }),
		silent:    count(mayServeUnseen),
		intact:    count(func(s view.MemberState) bool { return s.Reachable && !s.HasLostData() }),
		exiting:   count(func(s view.MemberState) bool { return s.Crash.Line != "" && !s.HasLostData() }),
		removed:   count(func(s view.MemberState) bool { return s.Data == view.DataRemoved }),
		joining:   count(func(s view.MemberState) bool { return onlyJoining(v, s.Host) }),
	}
}

// mayServeUnseen reports whether a member that does not answer runs with its data, and may have a leader.
func mayServeUnseen(s view.MemberState) bool {
	return s.Unit.Active == "active" && !s.HasLostData() && !s.ReportsOnlyNoLeader()
}

// shouldVote goes by the member list, or else by the one in a database, or else by the inventory.
func shouldVote(v view.View, s view.MemberState) bool {
	if stored := view.StoredVoterURLs(v); stored != nil {
		return slices.Contains(stored, v.PeerURL(s.Host))
	}
	return s.IsExpected(v) && !s.Member.Learner
}

// UnfinishedRestore returns the snapshot file of a restore that was interrupted.
func UnfinishedRestore(v view.View) (file string, found bool) {
	r := v.Admin.Restoring
	if r == nil || r.Done {
		return "", false
	}
	if !RestoreMatchesHosts(*r, v) || !RestoreIsUnderWay(*r, v) {
		return "", false
	}
	for _, typed := range slices.Backward(v.Admin.Begun) {
		if file, ok := strings.CutPrefix(strings.TrimSuffix(typed, " -again"), "restore "); ok {
			return file, true
		}
	}
	return "", false
}

func hasUsableCopy(v view.View) bool {
	return slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool {
		c, exists := view.CopyOn(v, h)
		return exists && c.Usable()
	})
}

// firstCreateUnfinished reports whether the creation of a cluster that never served was interrupted.
func firstCreateUnfinished(v view.View) bool {
	return v.Admin.ClusterID == 0 && CreateUnfinished(v) && !MayHaveServed(v)
}

// StoppedDataHidden reports whether only root could read the data of a member that does not answer.
func StoppedDataHidden(v view.View) bool {
	return slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool {
		return DataNeedsRoot(v, h) && !view.MemberStateOn(v, h).Alive
	})
}

// noSignOfCluster reports whether nothing suggests that the hosts should have a cluster.
func (o Outage) noSignOfCluster(v view.View) bool {
	enabled := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Unit.Enabled == "enabled" })
	wiped := v.Admin.Snapshot != nil && len(enabled) > 0
	return NeverCreated(v) && len(o.Unlocated) == 0 && !wiped
}

// isPlanned reports whether stopCluster explains the outage, and a start may end it. A host that is off is
// expected to return with its data.
func (o Outage) isPlanned(v view.View) bool {
	if !stopIsRecorded(v) || TooManyMoved(v) {
		return false
	}
	quorum := view.Quorum(v.ClusterSize())
	running := v.MemberStatesWhere(func(s view.MemberState) bool {
		// systemd ends a member that has waited too long for the other hosts, and starts it again later.
		return s.Unit.Runs() && s.Unit.Sub != "auto-restart"
	})
	if len(running) >= quorum {
		return false
	}
	mayStart := len(v.LivingVoters()) + o.intact + o.away
	if o.quorumCanStart(v) { // otherwise the other diagnosis would give up the hosts that are off
		mayStart -= o.exiting
	}
	return mayStart >= quorum
}

// stopIsRecorded reports whether a majority may have the record of a planned stop. A host that was off
// during startCluster still has it, and says nothing about a later outage.
func stopIsRecorded(v view.View) bool {
	recorded := view.HostsWithStopRecord(v)
	away := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Reachable })
	return len(recorded) > 0 && len(recorded)+len(away) >= view.Quorum(v.ClusterSize())
}

// onlyAdminHostCutOff reports whether the network alone explains that no member answers.
func (o Outage) onlyAdminHostCutOff(v view.View) bool {
	isRepairable := func(s view.MemberState) bool { return IsRepairable(v, s) }
	if v.Exists() || !o.mayBeOutOfReach(v) {
		return false
	}
	return !slices.ContainsFunc(o.Down, isRepairable)
}

// mayBeOutOfReach reports whether no host answers, or a member runs that may have a quorum with those that do not.
func (o Outage) mayBeOutOfReach(v view.View) bool {
	allAway := o.away == len(o.Down)
	quorumMayRun := o.silent > 0 && o.silent+o.away >= view.Quorum(v.ClusterSize())
	return allAway || quorumMayRun
}

// QuorumMayServe reports whether no member answers the admin host, although a majority has a running
// process with its data. Nothing then shows whether they have a quorum.
func (o Outage) QuorumMayServe(v view.View) bool {
	running := slices.DeleteFunc(slices.Clone(o.Down), func(s view.MemberState) bool {
		return !mayServeUnseen(s) || MemberService(v, s).IsSuspended()
	})
	return !v.Exists() && len(running) >= view.Quorum(v.ClusterSize())
}

// votersAreOnlySilent reports whether the quorum may serve, and no host is known to have a fault that
// would prevent that.
func (o Outage) votersAreOnlySilent(v view.View) bool {
	hasOtherFault := func(s view.MemberState) bool {
		fault, _ := faultOf(v, s)
		return fault.ID != FaultUnresponsive || IsDisconnected(v, s.Host)
	}
	return o.QuorumMayServe(v) && len(StrayHosts(v)) == 0 && !slices.ContainsFunc(o.Down, hasOtherFault)
}

// onlyNonVotersLeft reports whether the inventory has only members that were removed or still
// joining, while their data names other hosts.
func (o Outage) onlyNonVotersLeft(v view.View) bool {
	nonVoters := o.intact+o.removed > 0 && o.intact == o.joining
	return !v.Exists() && nonVoters && len(HostsToAdd(v)) > 0
}

// quorumCanStart reports whether a majority has its data, and no member outside the inventory may
// have gone on without it.
func (o Outage) quorumCanStart(v view.View) bool {
	_, mayRun := RunningHiddenPeers(v)
	straysMayRun := mayRun > 0 && len(StrayHosts(v)) > 0
	return len(v.LivingVoters())+o.intact >= view.Quorum(v.ClusterSize()) && !straysMayRun
}

// unseenMembersMatter reports whether members that the admin host cannot reach may be part of a quorum.
func (o Outage) unseenMembersMatter(v view.View) bool {
	_, mayRun := RunningHiddenPeers(v)
	completeQuorum := len(v.LivingVoters())+o.intact+mayRun >= view.Quorum(v.ClusterSize())
	hostsUnknown := o.away > 0 || len(StrayHosts(v)) > 0
	mayMatter := completeQuorum || hostsUnknown
	return mayRun > 0 && mayMatter
}

// onlyJoining reports whether the member on a host is a learner, or was configured to join a
// cluster and has received nothing from it yet.
func onlyJoining(v view.View, name string) bool {
	if view.ReportOn(v, name).Learner {
		return true
	}
	conf, _ := view.InstallationOn(v, name).Configured() // one that cannot be read has no state
	c, _ := view.CopyOn(v, name)                         // one that does not exist is not Empty
	hasReceivedNothing := c.Empty && c.Last == 0
	return conf.State == config.StateExisting && hasReceivedNothing
}

// dataUnlocated reports whether a host seems to have no data only because the file that named its
// directory is gone.
func dataUnlocated(v view.View, s view.MemberState) bool {
	if s.Data != view.DataMissing {
		return false
	}
	if s.RunsWithDefaults(v) {
		return true
	}
	return s.Unit.Enabled == "enabled" && hasLostConfig(v, s.Host) && dataDirIsGuessed(v, s.Host)
}

// hasLostConfig reports whether a host's unit names a file that is gone, and nothing else describes its member.
func hasLostConfig(v view.View, name string) bool {
	found := v.DiscoveryOn(name)
	if found == nil || found.Own() {
		return false
	}
	return found.Conf != "" && !v.HostOrZero(name).Facts.Files[found.Conf].Exists
}

// dataDirIsGuessed reports whether the data directory is only a default that does not exist.
func dataDirIsGuessed(v view.View, name string) bool {
	spec := v.Spec(name)
	isInInventory := spec.IsSet(varname.Data) || spec.IsSet(varname.Seq)
	return !isInInventory && !v.HostOrZero(name).Facts.Dirs[spec.DataDir].Exists
}

// NeverCreated reports whether there is no cluster, and none is missing.
func NeverCreated(v view.View) bool {
	return !v.Exists() && v.Admin.ClusterID == 0 && len(guard.HostsWithEtcd(v)) == 0
}

// quorumIfSlowKeptUp reports whether there would be a quorum if the slow members kept up.
func quorumIfSlowKeptUp(v view.View) bool {
	up := v.MemberStatesWhere(func(s view.MemberState) bool {
		runs := s.Alive || isSlow(v, s)
		return runs && !s.Member.Learner
	})
	return len(v.SlowHosts) > 0 && len(up) >= view.Quorum(v.ClusterSize())
}

// HasSplitBrain reports whether the cluster that answers is not the recorded one, while a host
// still has data of the recorded one, or whether any other copy is a rival.
func HasSplitBrain(v view.View) bool {
	otherAnswers := v.Exists() && v.ClusterID() != v.Admin.ClusterID
	isReplaced := otherAnswers && slices.Contains(view.PresentClusters(v), v.Admin.ClusterID)
	return isReplaced || len(view.RivalCopies(v)) > 0 || len(view.LeadersSharingID(v)) > 0
}

// ServesOtherHistory reports whether the cluster that answers may not be the one that the user wants
// to keep: another copy is its rival, or it lacks writes that it once had.
func ServesOtherHistory(v view.View) bool {
	return HasSplitBrain(v) || v.LostHistoryEvidence() != ""
}

// RunningHiddenPeers describes the hidden peers that are running. If there is one, mayRun counts those
// that are not known to be stopped.
func RunningHiddenPeers(v view.View) (evidence string, mayRun int) {
	var links []string
	for _, p := range hiddenPeers(v) {
		if p.ReachableFrom != "" {
			links = append(links, p.ReachableFrom+" can connect to "+view.WithoutScheme(v.PeerURL(p.Host)))
		}
		if p.ReachableFrom != "" || !p.Refused {
			mayRun++
		}
	}
	if len(links) == 0 {
		return "", 0
	}
	return "etcd is running on hosts that the admin host cannot reach: " + strings.Join(links, ", "), mayRun
}

// IsRepairable reports whether a member has a fault that repairMember removes.
func IsRepairable(v view.View, s view.MemberState) bool {
	fault, found := faultOf(v, s)
	return found && fault.Repairable(v, s)
}

// faultOf returns the first fault of a member, which is the cause of any others.
func faultOf(v view.View, s view.MemberState) (memberFault, bool) {
	if !MemberCanBeJudged(v, s) {
		return memberFault{}, false
	}
	for _, fault := range MemberFaults() {
		if fault.Found(v, s) {
			return fault, true
		}
	}
	return memberFault{}, false
}

// VotersAnswering says how many voters answer.
func VotersAnswering(v view.View) string {
	answering := CountAnsweringVoters(v)
	if !v.Exists() && answering == 0 {
		return "no member answers"
	}
	return fmt.Sprintf("%d of %d voters answer", answering, v.ClusterSize())
}

// CountAnsweringVoters includes the voters that cannot complete a login without a quorum.
func CountAnsweringVoters(v view.View) int {
	return len(v.LivingVoters()) + len(v.MemberStatesWhere(view.MemberState.ReportsOnlyNoLeader))
}
