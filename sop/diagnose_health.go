package sop

import (
	"fmt"
	"slices"
	"strings"
)

// healthRules are about what a cluster needs in order to keep serving.
func healthRules() []rule {
	return []rule{
		{id: "peer-link-down", severity: SeverityError, detect: linksDown,
			cause: "Two voters cannot exchange messages, so the cluster may not be able to elect another leader."},
		{id: "disk-nearly-full", severity: SeverityWarning, detect: disksNearlyFull,
			cause: "etcd exits when it cannot allocate its next WAL segment or grow its database."},
	}
}

// A link is the connection between the members on two hosts.
type link [2]string

// inactive reports whether the member at one end of a link, 0 or 1, says that it is down.
func (l link) inactive(v View, end int) bool {
	h := v.LookAt(l[end]).health
	return h != nil && !slices.Contains(h.Peers, v.LookAt(l[1-end]).MemberID)
}

// dialed returns the error of the TCP connection from one end of a link, if it could be tried.
func (l link) dialed(v View, end int) (problem string, tried bool) {
	problem, tried = v.hostView(l[end]).Facts.Dials[dialable(v.PeerURL(l[1-end]))]
	return problem, tried && !hostFailedWith(problem, failedNoDialTool)
}

// blocked lists the TCP connections of a link that were seen to fail.
func (l link) blocked(v View) (all []string) {
	for end, from := range l {
		if problem, tried := l.dialed(v, end); tried && problem != "" {
			all = append(all, from+" cannot connect to "+dialable(v.PeerURL(l[1-end])))
		}
	}
	return all
}

// voterLinks returns the links between the working voters of an examined cluster.
func voterLinks(v View) (all []link) {
	if !v.examined {
		return nil
	}
	voters := v.statesWhere(func(s memberState) bool {
		return s.alive && !s.member.Learner && v.counts(s.member) && !s.wrongPeerURL(v) && v.LookAt(s.host).MemberID == s.member.ID
	})
	for i, a := range voters {
		for _, b := range voters[i+1:] {
			all = append(all, link{a.host, b.host})
		}
	}
	return all
}

// suspectLinks returns the links with any sign of a failure. Both kinds of evidence are needed:
// etcd keeps a peer active while a firewall drops its packets, and TCP shows no TLS error.
func suspectLinks(v View) []link {
	return slices.DeleteFunc(voterLinks(v), func(l link) bool { return !l.inactive(v, 0) && !l.inactive(v, 1) && len(l.blocked(v)) == 0 })
}

// brokenLinks returns the suspect links that the other end or a failed connection confirms. One
// failed request can leave a peer marked as inactive while its streams work.
func brokenLinks(v View) []link {
	return slices.DeleteFunc(suspectLinks(v), func(l link) bool { return l.inactive(v, 0) != l.inactive(v, 1) && len(l.blocked(v)) == 0 })
}

// tolerance returns how many voters may fail, whichever they are, so that one of the rest
// still reaches a quorum. It is negative if none does now.
func tolerance(voters []string, broken []link, quorum int) int {
	spare := len(voters) - quorum
	if len(broken) == 0 || spare < 0 {
		return spare
	}
	if !slices.ContainsFunc(voters, func(h string) bool { return canLead(h, voters, broken, quorum) }) {
		return -1
	}
	for i := range voters {
		spare = min(spare, 1+tolerance(slices.Concat(voters[:i], voters[i+1:]), broken, quorum))
	}
	return spare
}

func linksDown(v View) (all []finding) {
	if !v.Linear {
		return nil
	}
	for _, l := range brokenLinks(v) {
		f := finding{message: fmt.Sprintf("the members on %s and %s are not connected to each other", l[0], l[1]),
			manual: "Check for packet loss between the two hosts, and for rejected peer certificates in etcd's log."}
		if blocked := l.blocked(v); len(blocked) > 0 {
			f.message, f.manual = f.message+": "+strings.Join(blocked, ", "), "Open the peer port between the two hosts, in both directions."
		}
		f.manual += " Do not stop or restart another member until the link works."
		all = append(all, f)
	}
	return all
}

func disksNearlyFull(v View) (all []finding) {
	for _, s := range v.statesWhere(func(s memberState) bool { return s.alive }) {
		for _, dir := range dataDirs(v.Spec(s.host)) {
			if free, known := freeSpace(v, s.host, dir); known && free < walRoom {
				all = append(all, finding{host: s.host, message: fmt.Sprintf("only %s are free for %s on %s, and two WAL segments need %s", Bytes(free), dir, s.host, Bytes(walRoom)),
					manual: "Free space on that disk, or enlarge it. Do not delete etcd's own files, and do not defragment: that needs more space."})
			}
		}
	}
	return all
}

func freeSpace(v View, h, dir string) (bytes int64, known bool) {
	d := v.hostView(h).Facts.Dirs[dir]
	return d.FreeBytes, d.FreeBytes > 0 || d.Exists && d.Problem == ""
}

// uncheckedHealth says what healthRules could not check.
func uncheckedHealth(v View) (all []string) {
	var noMetrics, noSpace []string
	for _, s := range v.statesWhere(func(s memberState) bool { return v.examined && s.alive && !s.member.Learner }) {
		if s.look.health == nil {
			noMetrics = append(noMetrics, s.host)
		}
		if slices.ContainsFunc(dataDirs(v.Spec(s.host)), func(dir string) bool { _, known := freeSpace(v, s.host, dir); return !known }) {
			noSpace = append(noSpace, s.host)
		}
	}
	var untried []string
	for _, l := range voterLinks(v) {
		for end, from := range l {
			if _, tried := l.dialed(v, end); !tried && !slices.Contains(untried, from) {
				untried = append(untried, from)
			}
		}
	}
	if len(untried) > 0 {
		all = append(all, "connections from "+strings.Join(untried, ", ")+" to the peer ports were not tested: that needs SSH, and bash or curl")
	}
	if len(noMetrics) > 0 {
		all = append(all, "the active peers and the disk latency of "+strings.Join(noMetrics, ", ")+" were not checked: /metrics could not be read on the client port")
	}
	if len(noSpace) > 0 {
		all = append(all, "the free disk space on "+strings.Join(noSpace, ", ")+" is not known")
	}
	return all
}

const relieveSlowMember = "Check the disk (iostat -x 1, and \"slow fdatasync\" in etcd's log), the CPU and the memory. If a defragmentation is running, wait."

func memberSlow(v View, s memberState) *finding {
	f := &finding{message: "the member on " + s.host + " can be reached, but answers too slowly; the usual cause is a slow disk", manual: relieveSlowMember}
	if h := s.look.health; h != nil && h.Stalls > 0 {
		f.message += fmt.Sprintf(", and %s took more than a second since it started", counted(h.Stalls, "WAL fsync"))
	}
	if stallsAlone(v, s) {
		f.manual += " If the host is fine, the command restarts the member."
	}
	return f
}

// startingStopped starts the members that could take the place of a slow one in the quorum.
func startingStopped(v View) []advice {
	stopped := v.statesWhere(func(s memberState) bool {
		return s.expected(v) && s.reachable && !s.alive && !s.unit.Runs() && !s.dataLost()
	})
	if len(stopped) == 0 {
		return nil
	}
	return []advice{runTarget(targetStartMember, hostList(stopped))}
}
