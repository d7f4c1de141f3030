package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
)

// quorumRules are about a cluster that does not serve. At most one of them applies.
func quorumRules() []rule {
	explains := []string{"quorum", "votes", "voters-answer", "one-cluster", "member-data", "data-quorum", "last-copy", "second-cluster"}
	critical := func(id, cause string, more ...string) rule {
		return rule{id: id, severity: SeverityCritical, explains: append(more, explains...), cause: cause, detect: func(v View) []finding {
			if o := v.outage(); o.id() == id {
				return []finding{outageFinding(v, o)}
			}
			return nil
		}}
	}
	return []rule{
		critical(procedureInterrupted, "A procedure that builds the cluster was interrupted."),
		critical(noCluster, "No cluster was created on these hosts, or it was destroyed."),
		critical(clusterUnreachable, "The members may be serving, but the admin host cannot connect to them."),
		critical(splitCluster, "Members that lost their data, or were recovered one by one, have formed another cluster (split brain).",
			"remembered-cluster", "inventory-agrees", "same-hash", "same-list", "no-alarm"),
		critical(quorumLost, "Fewer than a majority of the voters are connected, but a majority still has its data."),
		critical(majorityLost, "A majority of the voters has lost its host or its data, so the quorum cannot come back by itself."),
	}
}

// outageFinding describes an outage, with its remedy.
func outageFinding(v View, o outage) finding {
	const mayBeServing = "Do not restore a snapshot: the cluster may be serving."
	switch o.cause {
	case outageRestoreUnfinished:
		file, _ := unfinishedRestore(v)
		return finding{message: "the restore of " + file + " was not finished", loses: v.Admin.Restoring.lost(), remedy: v.restoring(file)}
	case outageSplitBrain:
		return splitFinding(v)
	case outageCreateUnfinished:
		return finding{message: "createCluster was not finished", remedy: []advice{runTarget(targetCreateCluster)}}
	case outageNeverCreated:
		return finding{message: "no host of the inventory runs etcd or has its data", remedy: []advice{runTarget(targetCreateCluster)}}
	case outageVotersSlow:
		return finding{message: "no quorum was confirmed in time: a majority of the voters can be reached, but some are too slow",
			manual: "Repair member-slow. Do not restore a snapshot: the cluster may still accept writes, and recovers by itself.", remedy: startingStopped(v)}
	case outageMembersUnreachable:
		f := finding{message: "no member answers the admin host" + because(v.silence()), manual: "Check the network and the firewall between the admin host and the members, and SSH."}
		if o.silent > 0 {
			f.manual, f.remedy = "Open the client port to the admin host, or reach it through SSH with -tunnel.", []advice{checkAgain().with(flagTunnel)}
		}
		return f
	case outageVotersNotInInventory:
		return finding{message: "no member answers, and the hosts have only data of members that were removed or still joining",
			manual: "To go on, add " + strings.Join(v.strayHosts(), ", ") + " to the inventory. " + mayBeServing}
	case outageVotersDown:
		return v.revive(o.down)
	case outageMembersRunUnseen:
		unseen, mayRun := runningUnseen(v)
		f := finding{message: unseen, manual: "To go on, " + reachUnseen(v) + ". " + mayBeServing}
		// A member outside the inventory may have removed these, and a quorum out of sight may overwrite them.
		if len(v.strayHosts()) == 0 && mayRun < Quorum(v.size()) {
			f.remedy = v.revive(o.down).remedy
		}
		return f
	case outageDataDirUnknown:
		h := o.unlocated[0].host
		return finding{host: h, message: "no quorum: the configuration on " + h + " is missing, so its data directory is unknown",
			manual: "Do not restore a snapshot: the data may be intact. Set etcd_data in the inventory, or copy " + v.hostView(h).found.Conf + " from a backup."}
	case outageDataUnreadable:
		return askRoot("no quorum: " + v.votersAnswering())
	}
	return withRenamedData(v, v.rebuildCluster())
}

// askRoot is a finding whose remedy depends on data that is hidden.
func askRoot(message string) finding {
	return finding{message: message, manual: "The remedy depends on the members' data, which only root can read.", remedy: []advice{checkAgain().with(flagSudo)}}
}

// votersAnswering says how many voters answer.
func (v View) votersAnswering() string {
	if !v.Exists() {
		return "no member answers"
	}
	return fmt.Sprintf("%d of %d voters answer", len(v.LivingVoters()), len(v.Voters()))
}

// revive starts or repairs the voters that still have their data.
func (v View) revive(down []memberState) finding {
	f := finding{message: fmt.Sprintf("no quorum: %s, and %d are needed", v.votersAnswering(), Quorum(v.size()))}
	if len(v.LivingVoters()) >= Quorum(v.size()) {
		f.message = fmt.Sprintf("no quorum: %s, but they have no leader", v.votersAnswering())
	}
	start := slices.DeleteFunc(slices.Clone(down), func(s memberState) bool {
		return !s.reachable || s.dataLost() || s.unit.Runs() && s.crash.kind == crashNone || disconnected(v, s.host)
	})
	repair := v.statesWhere(func(s memberState) bool { return v.repairable(s) && !disconnected(v, s.host) })
	cutOff := v.statesWhere(func(s memberState) bool { return disconnected(v, s.host) })
	usable := v.statesWhere(func(s memberState) bool {
		return (s.alive || s.reachable && s.expected(v) && !s.dataLost()) && !s.member.Learner && !disconnected(v, s.host)
	})
	const reconnect = "Restore the connections between the members' peer ports. Do not restore a snapshot: the cluster comes back by itself."
	switch {
	case len(cutOff) > 0 && len(usable) < Quorum(v.size()):
		f.message, f.manual = f.message+"; "+hostList(cutOff)+" cannot connect to the other hosts", reconnect
	case len(v.ended()) == len(v.Wanted.Hosts) && v.wouldRefuse(runTarget(targetRotateCerts)) == nil && len(start) == 0:
		f.message, f.remedy = f.message+": their certificates have expired", []advice{runTarget(targetRotateCerts)}
	case len(repair) > 0:
		both := v.statesWhere(func(s memberState) bool {
			return slices.ContainsFunc(slices.Concat(start, repair), func(o memberState) bool { return o.host == s.host })
		})
		f.remedy = []advice{runTarget(targetRepairMember, hostList(both))}
	case len(start) > 0:
		f.remedy = []advice{runTarget(targetStartMember, hostList(start))}
	case len(cutOff) == 0 && slices.ContainsFunc(down, func(s memberState) bool { return s.reachable && dataHidden(v, s.host) }):
		return askRoot(f.message)
	default:
		f.manual = reconnect
	}
	return f
}

// rebuildCluster makes a new cluster from the best data that is left.
func (v View) rebuildCluster() finding {
	var gone, lost []string // hosts; hosts whose data cannot be used
	var survivors int
	var candidates []copies.Copy
	for _, s := range v.memberStates() {
		c, exists := copyOn(v, s.host)
		if exists && s.data != dataForeign {
			candidates = append(candidates, c)
		}
		switch {
		case !s.reachable && !s.alive:
			gone, lost = append(gone, s.host), append(lost, s.host)
		case s.data == dataMissing || s.data == dataForeign || c.Kind == copies.Database || exists && c.Kind != copies.Running && !c.Usable():
			lost = append(lost, s.host)
		default:
			survivors++
		}
	}
	f := finding{message: fmt.Sprintf("no quorum: %s, and the others cannot be started", v.votersAnswering())}
	if len(lost) > 0 {
		f.message = fmt.Sprintf("no quorum: %s, and the host or the data of %s is missing or damaged", v.votersAnswering(), strings.Join(lost, ", "))
		f.manual = "If you can bring back the host or mount the data disk of " + strings.Join(lost, " or ") + ", do that and run status again: nothing is lost then. " +
			"Run the commands only if they are gone for good; they build a new cluster."
	}
	if len(gone) > 0 {
		f.manual += " A host that does not answer may still run etcd: make sure that etcd is stopped on " + strings.Join(gone, ", ") + ", and never starts there again."
	}
	saved := v.Admin.Snapshot
	ours := saved != nil && saved.ClusterID == v.ownID()
	backups := ownBackups(v)
	if slices.ContainsFunc(candidates, copies.Copy.Usable) { // what was set aside may have a history that was given up
		backups = slices.DeleteFunc(backups, func(c copies.Copy) bool { return c.Kind == copies.SetAside })
	}
	best, usable := copies.Best(slices.Concat(candidates, backups))
	unread := survivors > 0 && !slices.ContainsFunc(candidates, copies.Copy.Usable)
	switch {
	case survivors > 0 && ours && saved.Survivor && v.untouchedSince(saved.Taken):
		f.remedy = v.restoring(saved.Path)
	case usable && !unread && (best.Kind == copies.Database || best.Kind == copies.SetAside || best.Kind == copies.Running && lostAtRestart(v, best.Host) != ""):
		f.message += "; the best copy is " + best.String()
		f.loses, f.remedy = "writes that are not in that database, such as those in a WAL that etcd cannot replay", restoringFrom(v, best, majorityLost)
		if ours && !best.Verified {
			f.manual += " If that database turns out to be damaged, restore " + saved.Path + "."
		}
		return f
	case survivors > 0 && (unread || best.Kind != copies.Snapshot):
		file := rescueFile(v, "survivors")
		waivers := perHost("survivors", slices.Concat(lost, v.strayHosts(), onlyInMemory(v, v.reachableNames())))
		if withLog := slices.DeleteFunc(candidates, func(c copies.Copy) bool { return c.WALDamage != "" }); max(survivors, len(withLog)) >= Quorum(min(v.size(), len(v.Wanted.Hosts))) {
			waivers = append(waivers, "data-quorum")
		}
		// A member that runs does not apply the end of its log, which may have been acknowledged.
		f.remedy = slices.Concat(v.stopping(), []advice{runTarget(targetSnapshot, file).with(flagSurvivors).waiving(majorityLost, waivers...)}, v.restoring(file))
	case best.Kind == copies.Snapshot:
		f.loses = fmt.Sprintf("every write after revision %d, which was saved at %s", saved.Revision, saved.Taken.UTC().Format(time.RFC3339))
		if left := slices.DeleteFunc(candidates, func(c copies.Copy) bool { return !c.Usable() }); len(left) > 0 {
			f.loses += "; the data on " + strings.Join(hostsOfCopies(left), ", ") + " has a lower raft index and is set aside, with any writes of a later cluster that had the same ID"
		}
		f.remedy = slices.Concat(v.stopping(), v.restoring(saved.Path))
		return f
	default:
		f.manual += " No snapshot is known here. If you have a backup, run restore with that file instead. If the cluster was moved, correct the inventory."
		f.loses = "all data: the new cluster is empty"
		create := runTarget(targetCreateCluster).withValue(flagClean, "true")
		// A cluster that was moved away leaves no enabled unit behind.
		if v.Admin.ClusterID != 0 && !slices.ContainsFunc(v.reachableNames(), v.hasEtcd) && len(v.statesWhere(func(s memberState) bool { return s.unit.Enabled == "enabled" })) > 0 {
			create = create.waiving(majorityLost, "moved-away")
		}
		if len(gone)+len(v.strayHosts()) > 0 && len(candidates) > 0 {
			create = create.waiving(majorityLost, "absent-peers")
		}
		f.remedy = append(v.forgetting(), create)
	}
	if survivors > 0 {
		var losses []string
		if len(lost) > 0 {
			losses = append(losses, "writes that reached only "+strings.Join(lost, " and "))
		}
		if more := unconfirmedLoss(v); more != "" {
			losses = append(losses, more)
		}
		f.loses = cmp.Or(strings.Join(losses, "; also "), "nothing that the remaining members have")
	}
	return f
}

// onlyInMemory returns those of some hosts whose members lose their data when they stop.
func onlyInMemory(v View, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(h string) bool { return lostAtRestart(v, h) == "" })
}

// stopping stops every member that runs on a host that can be reached. It first saves the data
// that would not outlast that.
func (v View) stopping() (remedy []advice) {
	volatile := onlyInMemory(v, v.reachableNames())
	stop := func(running []memberState) {
		var foreign []string
		for _, s := range running {
			if s.data == dataForeign {
				foreign = append(foreign, s.host)
			}
		}
		if len(running) > 0 {
			remedy = append(remedy, despiteRecord(v, runTarget(targetStopMember, hostList(running)).waiving(majorityLost, perHost("own-data", foreign)...), majorityLost))
		}
	}
	// Those without data stop first: they could found a cluster once the others are silent.
	first := v.statesWhere(func(s memberState) bool { return s.unit.Runs() && s.dataLost() && !slices.Contains(volatile, s.host) })
	if len(volatile) > 0 {
		stop(first)
		first = nil
	}
	for _, h := range volatile {
		remedy = append(remedy, runTarget(targetSnapshot, rescueFile(v, "copy-"+h)).withValue(flagFrom, h), despiteRecord(v, runTarget(targetStopMember, h), majorityLost))
	}
	stop(append(first, v.statesWhere(func(s memberState) bool { return s.unit.Runs() && !s.dataLost() && !slices.Contains(volatile, s.host) })...))
	return remedy
}

// goneHosts are the hosts of the inventory that answer neither SSH nor as a member.
func (v View) goneHosts() []memberState {
	return v.statesWhere(func(s memberState) bool { return !s.reachable && !s.look.Answers() })
}

func (v View) forgetting() []advice {
	if gone := v.goneHosts(); len(gone) > 0 {
		return []advice{runTarget(targetForgetHost, hostList(gone))}
	}
	return nil
}

// restoring restores a snapshot on the hosts that are left.
func (v View) restoring(file string) []advice {
	unfenced := v.strayHosts()
	for _, s := range v.goneHosts() {
		unfenced = append(unfenced, s.host)
	}
	var peers []string
	if saved := v.Admin.Snapshot; saved != nil && saved.Path == file {
		peers = saved.PeerURLs
	}
	strays := v.strayHosts()
	for _, l := range v.Looks { // after a split brain, another list may have a member that never started
		for _, m := range l.Members {
			if _, wanted := v.Wanted.Host(v.HostOf(m)); !wanted && !m.Started() && !slices.Contains(strays, v.HostOf(m)) {
				strays, peers = append(strays, v.HostOf(m)), slices.Concat(peers, m.PeerURLs)
			}
		}
	}
	for _, u := range peers {
		if _, wanted := v.Wanted.Host(hostPart(u)); !wanted && !slices.Contains(unfenced, hostPart(u)) {
			unfenced = append(unfenced, hostPart(u))
		}
	}
	restore := runTarget(targetRestore, file)
	if v.Linear && (!v.usurped() || len(v.reachableNames()) >= Quorum(len(v.Wanted.Hosts))) { // the hosts that are left can form the new cluster
		return []advice{restore.waiving(majorityLost, append(perHost("unreachable", unfenced), perHost("unfenced", strays)...)...)}
	}
	return append(v.forgetting(), restore.waiving(majorityLost, perHost("unfenced", unfenced)...))
}
