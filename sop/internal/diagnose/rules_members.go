package diagnose

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// memberSafeguards refuse when a member does not work.
func memberSafeguards(more ...string) []string {
	return append(more, "voters-answer", "votes", "one-cluster", "same-list", "voters-keep-up", "quorum", "member-data")
}

// memberRules has one rule for each of health.MemberFaults, in their order.
func memberRules() (all []Rule) {
	texts := memberFaultTexts()
	for _, fault := range health.MemberFaults() {
		t := texts[fault.ID]
		member := func(v view.View, s view.MemberState) *advice.Finding {
			if !health.MemberCanBeJudged(v, s) || !fault.Found(v, s) {
				return nil
			}
			f := t.describe(v, s)
			if fault.Repairable(v, s) {
				f.Remedy = []advice.Command{advice.Run(advice.TargetRepairMember, s.Host)}
			}
			return f
		}
		all = append(all, Rule{ID: string(fault.ID), Severity: advice.SeverityError, Cause: t.cause, explains: t.explains, member: member})
	}
	return all
}

// A memberFaultText is what status says about a health.memberFault.
type memberFaultText struct {
	// describe is called only if the fault was found. It leaves out the remedy repairMember.
	describe func(view.View, view.MemberState) *advice.Finding
	cause    string
	explains []string
}

func memberFaultTexts() map[health.MemberFaultID]memberFaultText {
	text := func(describe func(view.View, view.MemberState) *advice.Finding, cause string, explains ...string) memberFaultText {
		return memberFaultText{describe, cause, memberSafeguards(explains...)}
	}
	tls := []string{"certificates", "ca"}
	return map[health.MemberFaultID]memberFaultText{
		health.FaultBinaryUnusable: text(binaryUnusable, "The etcd binary is missing or too old for the data, for example after a package rollback.", "installed"),
		health.FaultPeerURLWrong:   text(peerURLWrong, "The member list, the member's configuration and the inventory do not agree on its peer URL, so the others cannot connect to it.", "inventory-agrees", "no-member", "nothing-pending"),
		health.FaultClientURLWrong: text(clientURLWrong, "The member listens on or advertises a different client URL than the "+
			"inventory says, so clients cannot find it."),
		health.FaultConfigUnusable:      text(configUnusable, "The member's configuration file is missing, malformed or has an invalid value, so etcd cannot start.", "own-references"),
		health.FaultTLSFileMissing:      text(describeTLS(health.TLSFileProblem), "A certificate or key that the member's configuration names is missing or empty.", tls...),
		health.FaultTLSKeyMismatch:      text(describeTLS(health.KeyProblem), "The member's private key does not belong to its certificate.", tls...),
		health.FaultTLSUnknownAuthority: text(describeTLS(health.AuthorityProblem), "The member's certificate was not signed by the cluster's CA.", tls...),
		health.FaultTLSExpired:          text(describeTLS(health.ExpiryProblem), "The member's certificate has expired or is not valid yet.", tls...),
		health.FaultTLSWrongName:        text(describeTLS(health.CertNameProblem), "The member's certificate does not name its address.", tls...),
		health.FaultTLSWrongUsage:       text(describeTLS(health.CertUsageProblem), "The member's certificate may not be used for both server and client authentication.", tls...),
		health.FaultTLSUntrustedPeers:   text(describeTLS(health.PeerTrustProblem), "The member's CA file lacks the cluster's CA, so it rejects its peers and clients.", tls...),
		health.FaultDiskFull:            text(diskFull, "The member cannot write its data because its disk is full."),
		health.FaultPortTaken:           text(portTaken, "The member cannot listen, because another program uses its port or its address is not on the host."),
		health.FaultPermissionDenied:    text(permissionDenied, "The user that runs etcd may not open one of the member's files."),
		health.FaultCrashLoop:           text(crashLoop, "etcd exits each time that systemd starts it."),
		health.FaultStopped:             text(memberStopped, "etcd is not running on the member's host."),
		health.FaultSlow:                text(memberSlow, "The cause is not known. The network to the admin host works."),
		health.FaultClientURLUnreachable: text(clientURLUnreachable, "The member answers on its own host, "+
			"but a firewall or a route blocks the admin host."),
		health.FaultUnresponsive:    text(unresponsive, unknownCause),
		health.FaultPartitioned:     text(partitioned, "The member runs, but cannot exchange messages with the leader."),
		health.FaultHostUnreachable: text(hostGone, unknownCause, "reachable", "references-reachable", "unreachable"),
		health.FaultForeign:         text(foreignData, "The host has data of another cluster (cluster ID mismatch).", "own-data", "nothing-pending"),
		health.FaultWiped:           text(dataMissing, "The member has lost its data, and cannot rejoin under its old ID without putting acknowledged writes at risk.", "blank-host", "nothing-pending"),
		health.FaultDataDamaged:     text(dataDamaged, "The member's write-ahead log or database is damaged."),
	}
}

func adviseStart(s view.MemberState) []advice.Command {
	return []advice.Command{advice.Run(advice.TargetStartMember, s.Host)}
}

// urlFinding reports the first wrong URL setting of one side.
func urlFinding(v view.View, s view.MemberState, peer bool) *advice.Finding {
	c, _ := health.FirstURLChange(v, s.Host, peer)
	return &advice.Finding{Message: fmt.Sprintf("%s on %s has %s %s, and the inventory says %s", view.LayoutOn(v, s.Host).Conf, s.Host, c.Key, c.Old, c.New)}
}

func peerURLWrong(v view.View, s view.MemberState) *advice.Finding {
	if !s.HasWrongPeerURL(v) {
		return urlFinding(v, s, true)
	}
	f := &advice.Finding{Message: fmt.Sprintf("member %s on %s is listed with the peer URL %s, and the inventory says %s", view.ID(s.Member.ID), s.Host, strings.Join(s.Member.PeerURLs, ","), v.PeerURL(s.Host))}
	switch {
	case s.Member.Learner:
		f.Remedy = []advice.Command{adviseRemoval(v, s.Member)}
	case s.WorksAsListed(v):
		f.Manual = "The member works at the listed URL. If that is intended, correct the host's name or etcd_peer_port in " + v.Inventory.Path + " instead."
	}
	return f
}

func clientURLWrong(v view.View, s view.MemberState) *advice.Finding {
	if on := s.VotersMissingClientURL(v); len(on) > 0 {
		return &advice.Finding{Message: fmt.Sprintf("the member list on %s has no client URL for the member on %s", strings.Join(on, ", "), s.Host)}
	}
	if health.AdvertisesWrongURL(v, s) {
		return &advice.Finding{Message: fmt.Sprintf("the member on %s advertises %s, and the inventory says %s", s.Host, strings.Join(s.Member.ClientURLs, ","), v.ClientURL(s.Host))}
	}
	return urlFinding(v, s, false)
}

func configUnusable(v view.View, s view.MemberState) *advice.Finding {
	return &advice.Finding{Message: fmt.Sprintf("etcd on %s cannot start: %s", s.Host, view.ConfigProblem(v, s))}
}

func describeTLS(problem func(view.View, view.MemberState) string) func(view.View, view.MemberState) *advice.Finding {
	return func(v view.View, s view.MemberState) *advice.Finding {
		f := &advice.Finding{Message: "TLS fails on " + s.Host + ": " + problem(v, s)}
		switch {
		case health.CAExpired(v):
			f.Manual = "The CA in files/pki has expired too. Renew it first: rotateCerts -ca=renew."
		case v.Admin.External && guard.CertsIssued(s.Host)(v) != nil:
			f.Manual = fmt.Sprintf("The CA's key is not in files/pki. Have a certificate signed and put it in files/pki/etcd/%s.crt.", v.MemberName(s.Host))
		}
		return f
	}
}

// exitMessage says that a member's process exits, with the deciding line of its log.
func exitMessage(s view.MemberState) string {
	return fmt.Sprintf("etcd on %s exits (%s, %s%s): %s", s.Host, s.Unit.Active, s.Unit.Sub, guard.ExitStatusSuffix(s.Unit), s.Crash)
}

func diskFull(v view.View, s view.MemberState) *advice.Finding {
	return &advice.Finding{Message: exitMessage(s), Manual: fmt.Sprintf("Free space on the disk of %s on %s. Do not delete anything in its member subdirectory.", v.Spec(s.Host).DataDir, s.Host), Remedy: adviseStart(s)}
}

func portTaken(v view.View, s view.MemberState) *advice.Finding {
	spec := v.Spec(s.Host)
	return &advice.Finding{Message: exitMessage(s), Manual: fmt.Sprintf("Stop the program that listens on port %d or %d of %s (ss -ltnp shows it), or bring the address up.", spec.ClientPort, spec.PeerPort, s.Host), Remedy: adviseStart(s)}
}

func permissionDenied(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: exitMessage(s), Remedy: adviseStart(s)}
	user, dirs := view.LayoutOn(v, s.Host).User, view.DataDirs(v.Spec(s.Host))
	if view.ContainsAny(s.Crash.Line, dirs...) && view.ContainsAny(s.Crash.Line, "permission denied") {
		f.Remedy = append([]advice.Command{advice.RunOnHost(s.Host, advice.QuoteWords(append([]string{"chown", "-R", user + ":"}, dirs...)))}, f.Remedy...)
	} else {
		f.Manual = "Give user " + user + " access to that file."
	}
	return f
}

func crashLoop(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: exitMessage(s), Manual: fmt.Sprintf("Remove the cause; journalctl -u %s on %s has the whole log.", view.UnitName(v, s.Host), s.Host), Remedy: adviseStart(s)}
	switch {
	case s.Data == view.DataUnknown && s.Crash.Line == "":
		f.Manual, f.Remedy = "Only root can read its log and its data directory.", []advice.Command{advice.CheckAgain().With(advice.FlagSudo)}
	case v.Linear && view.HasUnexplainedCrash(v, s):
		f.Manual = fmt.Sprintf("Remove the cause and run startMember %s; journalctl -u %s there has the whole log.", s.Host, view.UnitName(v, s.Host))
		f.OnlyIf, f.Remedy = "the cause is in the member's data directory, so that it has to be rebuilt", AdviseRebuildMembers(v, s.Host)
	}
	return f
}

func memberStopped(v view.View, s view.MemberState) *advice.Finding {
	state := s.Unit.Active + guard.ExitStatusSuffix(s.Unit)
	if s.Unit.Load != "loaded" {
		state = s.Unit.Load
	}
	f := &advice.Finding{Message: fmt.Sprintf("the member on %s is down: %s is %s", s.Host, view.UnitName(v, s.Host), state), Remedy: adviseStart(s)}
	if s.Data == view.DataUnknown && view.NeverServed(s.Member) {
		f.Manual, f.Remedy = "Do not start it yet. It has never served in this cluster, so its data may be of an earlier one, which only root can check.", []advice.Command{advice.CheckAgain().With(advice.FlagSudo)}
	}
	if s.Unit.Load == "not-found" {
		f.Manual = "Install the unit again, or correct etcd_unit in the inventory."
	}
	return f
}

func clientURLUnreachable(v view.View, s view.MemberState) *advice.Finding {
	return &advice.Finding{Message: fmt.Sprintf("%s answers locally, but cannot be reached from the admin host: %s", v.ClientURL(s.Host), view.FirstLine(s.Report.Problem)),
		Manual: fmt.Sprintf("Open port %d of %s to the admin host and to clients, or reach it through SSH with -tunnel.", v.Spec(s.Host).ClientPort, s.Host), Remedy: []advice.Command{advice.CheckAgain().With(advice.FlagTunnel)}}
}

func unresponsive(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("etcd on %s is %s but does not answer: %s", s.Host, s.Unit.Active, view.FirstLine(s.Report.Problem)),
		Manual: "If the member is starting or defragmenting, wait. Otherwise, the command restarts it."}
	if health.MayBeBetweenCrashes(v, s) {
		return new(needsRootFinding(f.Message))
	}
	if health.WaitsForBlockedPeers(v, s) {
		f.Cause = "The member waits for peers that it is not connected to."
		f.Message, f.Manual = f.Message+"; "+health.BlockedPeers(v, s.Host), "Open the peer ports between the members, in both directions."
	}
	return f
}

func partitioned(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: "the member on " + s.Host + " answers, but has no leader"}
	switch blocked := health.BlockedPeers(v, s.Host); {
	case blocked != "":
		f.Message, f.Manual = f.Message+": "+blocked, fmt.Sprintf("Open the peer port %d between the members, in both directions.", v.Spec(s.Host).PeerPort)
	case len(health.StrayHosts(v)) > 0:
		f.Manual = "To have its links checked, add " + strings.Join(health.StrayHosts(v), ", ") + " to the inventory."
	default:
		f.Cause = unknownCause
		f.Manual = "Its peer port accepts connections. Check for packet loss between the members; the command restarts it."
	}
	return f
}

func hostGone(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("neither the member on %s nor its host answers: %s", s.Host, unreachableBecause(v, s.Host))}
	switch advice := view.AccessAdvice(view.HostOrZero(v, s.Host), ""); {
	case advice != "":
		f.Message = fmt.Sprintf("the member on %s does not answer, and its host cannot be checked: %s", s.Host, unreachableBecause(v, s.Host))
		f.Manual = "The host is up. To go on, " + advice + "."
	case guard.IsReachableFromPeers(v, s.Host):
		f.Manual = "The other members reach it, so it may be serving. Repair the network between the admin host and " + s.Host + "."
	case v.Linear:
		f.Manual = "If " + s.Host + " is rebooting, wait. Otherwise bring it back: its member rejoins by itself. If it is gone for good, remove its member and add another host."
		if view.NeverServed(s.Member) {
			f.Manual = "Its member has never served in this cluster, so " + s.Host + " may have the only copy of an earlier one. If you bring the host back, keep etcd from " +
				"starting there and run status -sudo."
		}
		var names []string
		for _, gone := range observe.GoneHosts(v) {
			if gone.Listed && !guard.IsReachableFromPeers(v, gone.Host) && view.AccessAdvice(view.HostOrZero(v, gone.Host), "") == "" {
				f.Remedy, names = append(f.Remedy, adviseRemoval(v, gone.Member)), append(names, gone.Host)
			}
		}
		f.OnlyIf = strings.Join(names, " and ") + " will never come back"
	}
	return f
}

func binaryUnusable(v view.View, s view.MemberState) *advice.Finding {
	problem := view.BinaryProblem(v, s.Host)
	f := &advice.Finding{Message: "the member cannot start: " + problem,
		Manual: "The command copies another member's binary and keeps the data. If a package or a playbook installs etcd on this host, correct its version too."}
	if s.Alive {
		f.Message = "the member would not start again: " + problem
	}
	if !health.BinaryCanBeCopied(v, s) {
		f.Manual = "Install the version that the members run on " + s.Host + ", and correct etcd_version if the inventory sets it."
	}
	return f
}
