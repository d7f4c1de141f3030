package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// memberSafeguards refuse when a member does not work.
func memberSafeguards(more ...string) []string {
	return append(more, "voters-answer", "votes", "one-cluster", "same-list", "voters-keep-up", "quorum", "member-data")
}

// memberRules are about one member each. The first that applies to a host is its diagnosis,
// so causes come before symptoms. Those that keep the member's data are in this file.
func memberRules() []rule {
	failure := func(id string, detect func(View, memberState) *finding, cause string, explains ...string) rule {
		return rule{id: id, severity: SeverityError, cause: cause, explains: memberSafeguards(explains...), member: func(v View, s memberState) *finding {
			if !s.expected(v) || v.lockedOut() || v.neverCreated() || v.usurped() {
				return nil
			}
			return detect(v, s)
		}}
	}
	// intact is for failures that are repaired in place.
	intact := func(detect func(View, memberState) *finding) func(View, memberState) *finding {
		return func(v View, s memberState) *finding {
			if s.dataLost() || !s.reachable || s.look.Denied != "" {
				return nil
			}
			return detect(v, s)
		}
	}
	tls := []string{"certificates", "ca"}
	return []rule{
		failure("member-binary-unusable", binaryUnusable, "The etcd binary is missing or too old for the data, for example after a package rollback.", "installed"),
		failure("peer-url-wrong", intact(peerURLWrong), "The member list, the member's configuration and the inventory do not agree on its peer URL, so the others cannot connect to it.", "inventory-agrees", "no-member", "nothing-pending"),
		failure("client-url-wrong", intact(clientURLWrong), "The member listens on or advertises a different client URL than the "+
			"inventory says, so clients cannot find it."),
		failure("config-unusable", intact(configUnusable), "The member's configuration file is missing, malformed or has an invalid value, so etcd cannot start.", "own-references"),
		failure("tls-file-missing", intact(certificate(errTLSFileMissing, "")), "A certificate or key that the member's configuration names is missing or empty.", tls...),
		failure("tls-key-mismatch", intact(keyMismatch), "The member's private key does not belong to its certificate.", tls...),
		failure("tls-unknown-authority", intact(certificate(pki.ErrUnknownAuthority, "certificate signed by unknown authority")), "The member's certificate was not signed by the cluster's CA.", tls...),
		failure("tls-expired", intact(certificate(pki.ErrExpired, "certificate has expired or is not yet valid")), "The member's certificate has expired or is not valid yet.", tls...),
		failure("tls-wrong-name", intact(certificate(pki.ErrNotValidFor, "certificate is valid for", "cannot validate certificate for")), "The member's certificate does not name its address.", tls...),
		failure("tls-wrong-usage", intact(certificate(pki.ErrUsage, "incompatible key usage")), "The member's certificate may not be used for both server and client authentication.", tls...),
		failure("tls-untrusted-peers", intact(untrustedPeers), "The member's CA file lacks the cluster's CA, so it rejects its peers and clients.", tls...),
		failure("member-disk-full", intact(diskFull), "The member cannot write its data because its disk is full."),
		failure("member-port-taken", intact(portTaken), "The member cannot listen, because another program uses its port or its address is not on the host."),
		failure("member-permission-denied", intact(permissionDenied), "The user that runs etcd may not open one of the member's files."),
		failure("member-crash-loop", intact(crashLoop), "etcd exits each time that systemd starts it."),
		failure("member-stopped", intact(memberStopped), "etcd is not running on the member's host."),
		failure("member-slow", memberSlow, "etcd waits for its disk, or is overloaded. The network to the admin host works."),
		failure("client-url-unreachable", intact(clientURLUnreachable), "The member answers on its own host, "+
			"but a firewall or a route blocks the admin host."),
		failure("member-unresponsive", intact(unresponsive), "etcd runs but does not answer: it is suspended, its disk hangs, or it cannot reach its peers."),
		failure("member-partitioned", partitioned, "The member runs, but cannot exchange messages with the leader."),
		failure("member-host-unreachable", hostGone, "The member's host is down or disconnected from the network.", "reachable", "references-reachable", "unreachable"),
		failure("member-foreign", foreignData, "The host has data of another cluster (cluster ID mismatch), often because etcd was started with an empty directory and initial-cluster-state new.", "own-data", "nothing-pending"),
		failure("member-wiped", wiped, "The member has lost its data, and cannot rejoin under its old ID without putting acknowledged writes at risk.", "blank-host", "nothing-pending"),
		failure("member-data-damaged", damaged, "The member's write-ahead log or database is damaged."),
	}
}

func repairing(s memberState) []advice { return []advice{runTarget("repairMember", s.host)} }
func starting(s memberState) []advice  { return []advice{runTarget("startMember", s.host)} }

// urlFinding reports the first wrong URL setting of one side.
func urlFinding(v View, s memberState, peer bool) *finding {
	changes := v.urlChanges(s.host)
	i := slices.IndexFunc(changes, func(c config.URLChange) bool { return c.Peer == peer })
	if i < 0 {
		return nil
	}
	c := changes[i]
	return &finding{message: fmt.Sprintf("%s on %s has %s %s, and the inventory says %s", v.layout(s.host).Conf, s.host, c.Key, c.Old, c.New), remedy: repairing(s)}
}

func peerURLWrong(v View, s memberState) *finding {
	if !s.wrongPeerURL(v) {
		return urlFinding(v, s, true)
	}
	if len(inventoryURLsWrong(v)) > 0 {
		return nil
	}
	f := &finding{message: fmt.Sprintf("member %s on %s is listed with the peer URL %s, and the inventory says %s", ID(s.member.ID), s.host, strings.Join(s.member.PeerURLs, ","), v.PeerURL(s.host)), remedy: repairing(s)}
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
		return &finding{message: fmt.Sprintf("the member list on %s has no client URL for the member on %s", strings.Join(on, ", "), s.host), remedy: repairing(s)}
	}
	if s.staleClientURL(v) || s.alive && v.hiddenOn(s.host, v.layout(s.host).Conf) != nil && s.member.Started() && !slices.ContainsFunc(s.member.ClientURLs, func(u string) bool { return !localOnly(u) || localOnly(v.ClientURL(s.host)) }) {
		return &finding{message: fmt.Sprintf("the member on %s advertises %s, and the inventory says %s", s.host, strings.Join(s.member.ClientURLs, ","), v.ClientURL(s.host)), remedy: repairing(s)}
	}
	return urlFinding(v, s, false)
}

func configUnusable(v View, s memberState) *finding {
	problem := v.configProblem(s)
	if problem == "" || s.look.Answers() && !s.unit.Runs() { // etcd runs outside the unit
		return nil
	}
	return &finding{message: fmt.Sprintf("etcd on %s cannot start: %s", s.host, problem), remedy: repairing(s)}
}

// certificate detects one kind of fault in a member's certificate: in its file if that can
// be read, and otherwise in the error of our own connection.
func certificate(kind error, texts ...string) func(View, memberState) *finding {
	return func(v View, s memberState) *finding {
		err := v.certProblem(s.host)
		if errors.Is(kind, errTLSFileMissing) && !errors.Is(err, kind) {
			err = v.trustProblem(s.host)
		}
		switch {
		case errors.Is(err, kind):
			return v.tlsFinding(s, err.Error())
		case err == nil && texts[0] != "" && mentions(s.look.Problem, texts...):
			return v.tlsFinding(s, short(s.look.Problem))
		}
		return nil
	}
}

func (v View) tlsFinding(s memberState, problem string) *finding {
	f := &finding{message: "TLS fails on " + s.host + ": " + problem, remedy: repairing(s)}
	switch {
	case caExpired(v):
		f.manual, f.remedy = "The CA in files/pki has expired too. Renew it first: rotateCerts -ca=renew.", nil
	case v.Admin.External && issued(s.host)(v) != nil:
		f.manual = fmt.Sprintf("The CA's key is not in files/pki. Have a certificate signed and put it in files/pki/etcd/%s.crt.", v.MemberName(s.host))
	}
	return f
}

func keyMismatch(v View, s memberState) *finding {
	if s.crash.kind == crashKey {
		return v.tlsFinding(s, s.crash.line)
	}
	return certificate(pki.ErrKeyMismatch, "")(v, s)
}

func untrustedPeers(v View, s memberState) *finding {
	if err := v.trustProblem(s.host); err != nil {
		return v.tlsFinding(s, err.Error())
	}
	if mentions(s.look.Problem, rejectsOurCertificate...) {
		return v.tlsFinding(s, short(s.look.Problem))
	}
	return nil
}

// exits says that a member's process exits, with the deciding line of its log.
func (s memberState) exits() string {
	return fmt.Sprintf("etcd on %s exits (%s, %s%s): %s", s.host, s.unit.Active, s.unit.Sub, exitOf(s.unit), s.crash)
}

func diskFull(v View, s memberState) *finding {
	if s.crash.kind != crashDisk {
		return nil
	}
	return &finding{message: s.exits(), manual: fmt.Sprintf("Free space on the disk of %s on %s. Do not delete anything in its member subdirectory.", v.Spec(s.host).DataDir, s.host), remedy: starting(s)}
}

func portTaken(v View, s memberState) *finding {
	if s.crash.kind != crashPort {
		return nil
	}
	spec := v.Spec(s.host)
	return &finding{message: s.exits(), manual: fmt.Sprintf("Stop the program that listens on port %d or %d of %s (ss -ltnp shows it), or bring the address up.", spec.ClientPort, spec.PeerPort, s.host), remedy: starting(s)}
}

func permissionDenied(v View, s memberState) *finding {
	if s.crash.kind != crashRights {
		return nil
	}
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
	const killed = 9 // systemd reports the signal as the exit status
	if s.crash.kind == crashNone || s.crash.line == "" && s.unit.Active == "failed" && (s.unit.Exit == killed || s.data != dataUnknown) {
		return nil
	}
	f := &finding{message: s.exits(), manual: fmt.Sprintf("Remove the cause; journalctl -u %s on %s has the whole log.", v.unit(s.host), s.host), remedy: starting(s)}
	switch {
	case s.data == dataUnknown && s.crash.line == "":
		f.manual, f.remedy = "Only root can read its log and its data directory.", []advice{checkAgain("-sudo")}
	case v.Linear && v.crashesUnexplained(s):
		f.manual = fmt.Sprintf("If you can remove the cause, do that and run startMember %s; journalctl -u %s there has the whole log. Otherwise the commands rebuild the member.", s.host, v.unit(s.host))
		f.remedy = v.rebuilding()
	}
	return f
}

func memberStopped(v View, s memberState) *finding {
	if s.alive || s.unit.Runs() {
		return nil
	}
	state := s.unit.Active + exitOf(s.unit)
	if s.unit.Load != "loaded" {
		state = s.unit.Load
	}
	f := &finding{message: fmt.Sprintf("the member on %s is down: %s is %s", s.host, v.unit(s.host), state), remedy: starting(s)}
	if s.data == dataUnknown && unpublished(s.member) {
		f.manual, f.remedy = "Do not start it yet. It has never served in this cluster, so its data may be of an earlier one, which only root can check.", []advice{checkAgain("-sudo")}
	}
	if s.unit.Load == "not-found" {
		f.manual = "Install the unit again, or correct etcd_unit in the inventory."
	}
	return f
}

func clientURLUnreachable(v View, s memberState) *finding {
	reply, asked := v.hostView(s.host).Facts.HTTP[v.versionURL(s.host)]
	// A member that demands a client certificate answers with a TLS alert.
	if s.alive || !asked || reply.Status == 0 && !mentions(strings.ToLower(reply.Problem), "alert", "remote error") {
		return nil
	}
	return &finding{message: fmt.Sprintf("%s answers locally, but cannot be reached from the admin host: %s", v.ClientURL(s.host), short(s.look.Problem)),
		manual: fmt.Sprintf("Open port %d of %s to the admin host and to clients, or reach it through SSH with -tunnel.", v.Spec(s.host).ClientPort, s.host), remedy: []advice{checkAgain("-tunnel")}}
}

func unresponsive(v View, s memberState) *finding {
	if s.alive || s.waitsForQuorum() && !v.Linear {
		return nil
	}
	f := &finding{message: fmt.Sprintf("etcd on %s is %s but does not answer: %s", s.host, s.unit.Active, short(s.look.Problem)),
		manual: "If the member is starting or defragmenting, wait. Otherwise, the command restarts it.", remedy: repairing(s)}
	if s.unit.Active != "active" && dataHidden(v, s.host) && !disconnected(v, s.host) { // it may be between two crashes
		return new(askRoot(f.message))
	}
	if blocked := v.blockedPeers(s.host); blocked != "" && s.unit.Active != "active" {
		f.message, f.manual, f.remedy = f.message+"; "+blocked, "Open the peer ports between the members, in both directions.", nil
	}
	return f
}

// blockedPeers says which connections to and from a host's peer port fail.
func (v View) blockedPeers(name string) string {
	var all []string
	for _, other := range v.LivingVoters() {
		all = append(all, link{v.HostOf(other), name}.blocked(v)...)
	}
	return strings.Join(all, ", ")
}

func partitioned(v View, s memberState) *finding {
	if !s.alive || s.look.Leader != 0 {
		return nil
	}
	f := &finding{message: "the member on " + s.host + " answers, but has no leader"}
	switch blocked := v.blockedPeers(s.host); {
	case blocked != "":
		f.message, f.manual = f.message+": "+blocked, fmt.Sprintf("Open the peer port %d between the members, in both directions.", v.Spec(s.host).PeerPort)
	case !v.Linear || v.Before != nil && v.Before.LookOf(s.member.ID).Leader != 0:
		return nil
	case len(v.strayHosts()) > 0:
		f.manual = "To have its links checked, add " + strings.Join(v.strayHosts(), ", ") + " to the inventory."
	default:
		f.manual, f.remedy = "Its peer port accepts connections. Check for packet loss between the members; the command restarts it.", repairing(s)
	}
	return f
}

func hostGone(v View, s memberState) *finding {
	if s.reachable || s.alive || s.look.Answers() || s.look.Denied != "" || !v.Exists() {
		return nil
	}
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
