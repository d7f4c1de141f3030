package sop

import (
	"fmt"
	"strings"
)

// memberSafeguards refuse when a member does not work.
func memberSafeguards(more ...string) []string {
	return append(more, "voters-answer", "votes", "one-cluster", "same-list", "voters-keep-up", "quorum", "member-data")
}

// memberRules has one rule for each of memberFaults, in their order.
func memberRules() (all []rule) {
	texts := memberFaultTexts()
	for _, fault := range memberFaults() {
		t := texts[fault.id]
		member := func(v View, s memberState) *finding {
			if !memberCanBeJudged(v, s) || !fault.found(v, s) {
				return nil
			}
			f := t.describe(v, s)
			if fault.repairable(v, s) {
				f.remedy = []advice{runTarget(targetRepairMember, s.host)}
			}
			return f
		}
		all = append(all, rule{id: string(fault.id), severity: SeverityError, cause: t.cause, explains: t.explains, member: member})
	}
	return all
}

// A memberFaultText is what status says about a memberFault.
type memberFaultText struct {
	// describe is called only if the fault was found. It leaves out the remedy repairMember.
	describe func(View, memberState) *finding
	cause    string
	explains []string
}

func memberFaultTexts() map[memberFaultID]memberFaultText {
	text := func(describe func(View, memberState) *finding, cause string, explains ...string) memberFaultText {
		return memberFaultText{describe, cause, memberSafeguards(explains...)}
	}
	tls := []string{"certificates", "ca"}
	return map[memberFaultID]memberFaultText{
		faultBinaryUnusable: text(binaryUnusable, "The etcd binary is missing or too old for the data, for example after a package rollback.", "installed"),
		faultPeerURLWrong:   text(peerURLWrong, "The member list, the member's configuration and the inventory do not agree on its peer URL, so the others cannot connect to it.", "inventory-agrees", "no-member", "nothing-pending"),
		faultClientURLWrong: text(clientURLWrong, "The member listens on or advertises a different client URL than the "+
			"inventory says, so clients cannot find it."),
		faultConfigUnusable:      text(configUnusable, "The member's configuration file is missing, malformed or has an invalid value, so etcd cannot start.", "own-references"),
		faultTLSFileMissing:      text(describeTLS(tlsFileProblem), "A certificate or key that the member's configuration names is missing or empty.", tls...),
		faultTLSKeyMismatch:      text(describeTLS(keyProblem), "The member's private key does not belong to its certificate.", tls...),
		faultTLSUnknownAuthority: text(describeTLS(authorityProblem), "The member's certificate was not signed by the cluster's CA.", tls...),
		faultTLSExpired:          text(describeTLS(expiryProblem), "The member's certificate has expired or is not valid yet.", tls...),
		faultTLSWrongName:        text(describeTLS(certNameProblem), "The member's certificate does not name its address.", tls...),
		faultTLSWrongUsage:       text(describeTLS(certUsageProblem), "The member's certificate may not be used for both server and client authentication.", tls...),
		faultTLSUntrustedPeers:   text(describeTLS(peerTrustProblem), "The member's CA file lacks the cluster's CA, so it rejects its peers and clients.", tls...),
		faultDiskFull:            text(diskFull, "The member cannot write its data because its disk is full."),
		faultPortTaken:           text(portTaken, "The member cannot listen, because another program uses its port or its address is not on the host."),
		faultPermissionDenied:    text(permissionDenied, "The user that runs etcd may not open one of the member's files."),
		faultCrashLoop:           text(crashLoop, "etcd exits each time that systemd starts it."),
		faultStopped:             text(memberStopped, "etcd is not running on the member's host."),
		faultSlow:                text(memberSlow, "etcd waits for its disk, or is overloaded. The network to the admin host works."),
		faultClientURLUnreachable: text(clientURLUnreachable, "The member answers on its own host, "+
			"but a firewall or a route blocks the admin host."),
		faultUnresponsive:    text(unresponsive, "etcd runs but does not answer: it is suspended, its disk hangs, or it cannot reach its peers."),
		faultPartitioned:     text(partitioned, "The member runs, but cannot exchange messages with the leader."),
		faultHostUnreachable: text(hostGone, "The member's host is down or disconnected from the network.", "reachable", "references-reachable", "unreachable"),
		faultForeign:         text(foreignData, "The host has data of another cluster (cluster ID mismatch), often because etcd was started with an empty directory and initial-cluster-state new.", "own-data", "nothing-pending"),
		faultWiped:           text(wiped, "The member has lost its data, and cannot rejoin under its old ID without putting acknowledged writes at risk.", "blank-host", "nothing-pending"),
		faultDataDamaged:     text(damaged, "The member's write-ahead log or database is damaged."),
	}
}

func starting(s memberState) []advice { return []advice{runTarget(targetStartMember, s.host)} }

// urlFinding reports the first wrong URL setting of one side.
func urlFinding(v View, s memberState, peer bool) *finding {
	c, _ := firstURLChange(v, s.host, peer)
	return &finding{message: fmt.Sprintf("%s on %s has %s %s, and the inventory says %s", v.layout(s.host).Conf, s.host, c.Key, c.Old, c.New)}
}

func peerURLWrong(v View, s memberState) *finding {
	if !s.wrongPeerURL(v) {
		return urlFinding(v, s, true)
	}
	f := &finding{message: fmt.Sprintf("member %s on %s is listed with the peer URL %s, and the inventory says %s", ID(s.member.ID), s.host, strings.Join(s.member.PeerURLs, ","), v.PeerURL(s.host))}
	switch {
	case s.member.Learner:
		f.remedy = []advice{v.removing(s.member)}
	case s.worksAsListed(v):
		f.manual = "The member works at the listed URL. If that is intended, correct the host's name or etcd_peer_port in " + v.Inventory.Path + " instead."
	}
	return f
}

func clientURLWrong(v View, s memberState) *finding {
	if on := s.unpublishedOn(v); len(on) > 0 {
		return &finding{message: fmt.Sprintf("the member list on %s has no client URL for the member on %s", strings.Join(on, ", "), s.host)}
	}
	if advertisesWrongURL(v, s) {
		return &finding{message: fmt.Sprintf("the member on %s advertises %s, and the inventory says %s", s.host, strings.Join(s.member.ClientURLs, ","), v.ClientURL(s.host))}
	}
	return urlFinding(v, s, false)
}

func configUnusable(v View, s memberState) *finding {
	return &finding{message: fmt.Sprintf("etcd on %s cannot start: %s", s.host, v.configProblem(s))}
}

func describeTLS(problem func(View, memberState) string) func(View, memberState) *finding {
	return func(v View, s memberState) *finding {
		f := &finding{message: "TLS fails on " + s.host + ": " + problem(v, s)}
		switch {
		case caExpired(v):
			f.manual = "The CA in files/pki has expired too. Renew it first: rotateCerts -ca=renew."
		case v.Admin.External && issued(s.host)(v) != nil:
			f.manual = fmt.Sprintf("The CA's key is not in files/pki. Have a certificate signed and put it in files/pki/etcd/%s.crt.", v.MemberName(s.host))
		}
		return f
	}
}

// exits says that a member's process exits, with the deciding line of its log.
func (s memberState) exits() string {
	return fmt.Sprintf("etcd on %s exits (%s, %s%s): %s", s.host, s.unit.Active, s.unit.Sub, exitOf(s.unit), s.crash)
}

func diskFull(v View, s memberState) *finding {
	return &finding{message: s.exits(), manual: fmt.Sprintf("Free space on the disk of %s on %s. Do not delete anything in its member subdirectory.", v.Spec(s.host).DataDir, s.host), remedy: starting(s)}
}

func portTaken(v View, s memberState) *finding {
	spec := v.Spec(s.host)
	return &finding{message: s.exits(), manual: fmt.Sprintf("Stop the program that listens on port %d or %d of %s (ss -ltnp shows it), or bring the address up.", spec.ClientPort, spec.PeerPort, s.host), remedy: starting(s)}
}

func permissionDenied(v View, s memberState) *finding {
	f := &finding{message: s.exits(), remedy: starting(s)}
	user, dirs := v.layout(s.host).User, dataDirs(v.Spec(s.host))
	if mentions(s.crash.line, dirs...) && mentions(s.crash.line, "permission denied") {
		f.remedy = append([]advice{runOnHost(s.host, quoteWords(append([]string{"chown", "-R", user + ":"}, dirs...)))}, f.remedy...)
	} else {
		f.manual = "Give user " + user + " access to that file."
	}
	return f
}

func crashLoop(v View, s memberState) *finding {
	f := &finding{message: s.exits(), manual: fmt.Sprintf("Remove the cause; journalctl -u %s on %s has the whole log.", v.unit(s.host), s.host), remedy: starting(s)}
	switch {
	case s.data == dataUnknown && s.crash.line == "":
		f.manual, f.remedy = "Only root can read its log and its data directory.", []advice{checkAgain().with(flagSudo)}
	case v.Linear && v.crashesUnexplained(s):
		f.manual = fmt.Sprintf("If you can remove the cause, do that and run startMember %s; journalctl -u %s there has the whole log. Otherwise the commands rebuild the member.", s.host, v.unit(s.host))
		f.remedy = v.rebuilding()
	}
	return f
}

func memberStopped(v View, s memberState) *finding {
	state := s.unit.Active + exitOf(s.unit)
	if s.unit.Load != "loaded" {
		state = s.unit.Load
	}
	f := &finding{message: fmt.Sprintf("the member on %s is down: %s is %s", s.host, v.unit(s.host), state), remedy: starting(s)}
	if s.data == dataUnknown && unpublished(s.member) {
		f.manual, f.remedy = "Do not start it yet. It has never served in this cluster, so its data may be of an earlier one, which only root can check.", []advice{checkAgain().with(flagSudo)}
	}
	if s.unit.Load == "not-found" {
		f.manual = "Install the unit again, or correct etcd_unit in the inventory."
	}
	return f
}

func clientURLUnreachable(v View, s memberState) *finding {
	return &finding{message: fmt.Sprintf("%s answers locally, but cannot be reached from the admin host: %s", v.ClientURL(s.host), short(s.look.Problem)),
		manual: fmt.Sprintf("Open port %d of %s to the admin host and to clients, or reach it through SSH with -tunnel.", v.Spec(s.host).ClientPort, s.host), remedy: []advice{checkAgain().with(flagTunnel)}}
}

func unresponsive(v View, s memberState) *finding {
	f := &finding{message: fmt.Sprintf("etcd on %s is %s but does not answer: %s", s.host, s.unit.Active, short(s.look.Problem)),
		manual: "If the member is starting or defragmenting, wait. Otherwise, the command restarts it."}
	if mayBeBetweenCrashes(v, s) {
		return new(askRoot(f.message))
	}
	if waitsForBlockedPeers(v, s) {
		f.message, f.manual = f.message+"; "+v.blockedPeers(s.host), "Open the peer ports between the members, in both directions."
	}
	return f
}

func partitioned(v View, s memberState) *finding {
	f := &finding{message: "the member on " + s.host + " answers, but has no leader"}
	switch blocked := v.blockedPeers(s.host); {
	case blocked != "":
		f.message, f.manual = f.message+": "+blocked, fmt.Sprintf("Open the peer port %d between the members, in both directions.", v.Spec(s.host).PeerPort)
	case len(v.strayHosts()) > 0:
		f.manual = "To have its links checked, add " + strings.Join(v.strayHosts(), ", ") + " to the inventory."
	default:
		f.manual = "Its peer port accepts connections. Check for packet loss between the members; the command restarts it."
	}
	return f
}

func hostGone(v View, s memberState) *finding {
	f := &finding{message: fmt.Sprintf("neither the member on %s nor its host answers: %s", s.host, v.unreachableBecause(s.host))}
	switch advice := v.hostView(s.host).accessAdvice(""); {
	case advice != "":
		f.message = fmt.Sprintf("the member on %s does not answer, and its host cannot be checked: %s", s.host, v.unreachableBecause(s.host))
		f.manual = "The host is up. To go on, " + advice + "."
	case v.reachedByPeers(s.host):
		f.manual = "The other members reach it, so it may be serving. Repair the network between the admin host and " + s.host + "."
	case v.Linear:
		f.manual = "If " + s.host + " can be brought back, do that: its member rejoins by itself. Run the commands only if the host is gone for good, and then add another one with addMember."
		if unpublished(s.member) {
			f.manual = "Its member has never served in this cluster, so " + s.host + " may have the only copy of an earlier one. If you bring the host back, keep etcd from " +
				"starting there and run status -sudo. Run the commands only if the host is gone for good."
		}
		for _, gone := range v.goneHosts() {
			if gone.listed && !v.reachedByPeers(gone.host) && v.hostView(gone.host).accessAdvice("") == "" {
				f.remedy = append(f.remedy, v.removing(gone.member))
			}
		}
	}
	return f
}
