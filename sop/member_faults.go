package sop

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A memberFaultID names a memberFault. It is also the ID of its diagnosis.
type memberFaultID string

const (
	faultBinaryUnusable       memberFaultID = "member-binary-unusable"
	faultPeerURLWrong         memberFaultID = "peer-url-wrong"
	faultClientURLWrong       memberFaultID = "client-url-wrong"
	faultConfigUnusable       memberFaultID = "config-unusable"
	faultTLSFileMissing       memberFaultID = "tls-file-missing"
	faultTLSKeyMismatch       memberFaultID = "tls-key-mismatch"
	faultTLSUnknownAuthority  memberFaultID = "tls-unknown-authority"
	faultTLSExpired           memberFaultID = "tls-expired"
	faultTLSWrongName         memberFaultID = "tls-wrong-name"
	faultTLSWrongUsage        memberFaultID = "tls-wrong-usage"
	faultTLSUntrustedPeers    memberFaultID = "tls-untrusted-peers"
	faultDiskFull             memberFaultID = "member-disk-full"
	faultPortTaken            memberFaultID = "member-port-taken"
	faultPermissionDenied     memberFaultID = "member-permission-denied"
	faultCrashLoop            memberFaultID = "member-crash-loop"
	faultStopped              memberFaultID = "member-stopped"
	faultSlow                 memberFaultID = "member-slow"
	faultClientURLUnreachable memberFaultID = "client-url-unreachable"
	faultUnresponsive         memberFaultID = "member-unresponsive"
	faultPartitioned          memberFaultID = "member-partitioned"
	faultHostUnreachable      memberFaultID = "member-host-unreachable"
	faultForeign              memberFaultID = "member-foreign"
	faultWiped                memberFaultID = "member-wiped"
	faultDataDamaged          memberFaultID = "member-data-damaged"
)

// A memberFault is one way in which a member can fail. It holds no advice.
type memberFault struct {
	id    memberFaultID
	found memberTest
	// repairable reports whether repairMember removes a fault that was found.
	repairable memberTest
}

type memberTest func(View, memberState) bool

// memberFaults lists causes before symptoms: the first that is found on a host is its fault.
func memberFaults() []memberFault {
	always := func(View, memberState) bool { return true }
	never := func(View, memberState) bool { return false }
	caIsValid := func(v View, _ memberState) bool { return !caExpired(v) }
	// intact is for faults that are repaired in place.
	intact := func(found memberTest) memberTest {
		return func(v View, s memberState) bool {
			return !s.dataLost() && s.reachable && s.look.Denied == "" && found(v, s)
		}
	}
	has := func(problem func(View, memberState) string) memberTest {
		return func(v View, s memberState) bool { return problem(v, s) != "" }
	}
	crashesWith := func(kind crashKind) memberTest {
		return func(_ View, s memberState) bool { return s.crash.kind == kind }
	}
	return []memberFault{
		{faultBinaryUnusable, hasUnusableBinary, binaryCanBeCopied},
		{faultPeerURLWrong, intact(hasWrongPeerURL), peerURLCanBeUpdated},
		{faultClientURLWrong, intact(hasWrongClientURL), always},
		{faultConfigUnusable, intact(hasUnusableConfig), always},
		{faultTLSFileMissing, intact(has(tlsFileProblem)), caIsValid},
		{faultTLSKeyMismatch, intact(has(keyProblem)), caIsValid},
		{faultTLSUnknownAuthority, intact(has(authorityProblem)), caIsValid},
		{faultTLSExpired, intact(has(expiryProblem)), caIsValid},
		{faultTLSWrongName, intact(has(certNameProblem)), caIsValid},
		{faultTLSWrongUsage, intact(has(certUsageProblem)), caIsValid},
		{faultTLSUntrustedPeers, intact(has(peerTrustProblem)), caIsValid},
		{faultDiskFull, intact(crashesWith(crashDisk)), never},
		{faultPortTaken, intact(crashesWith(crashPort)), never},
		{faultPermissionDenied, intact(crashesWith(crashRights)), never},
		{faultCrashLoop, intact(keepsCrashing), never},
		{faultStopped, intact(isDownAndStopped), never},
		{faultSlow, isSlow, stallsAlone},
		{faultClientURLUnreachable, intact(answersOnlyLocally), never},
		{faultUnresponsive, intact(isUnresponsive), restartMayRevive},
		{faultPartitioned, isPartitioned, restartMayReconnect},
		{faultHostUnreachable, isGoneWithHost, never},
		{faultForeign, hasForeignData, never},
		{faultWiped, isWiped, never},
		{faultDataDamaged, crashesWith(crashDamaged), never},
	}
}

// memberCanBeJudged reports whether a host should have a member, and no failure of the whole
// cluster explains its state.
func memberCanBeJudged(v View, s memberState) bool {
	return s.expected(v) && !v.lockedOut() && !v.neverCreated() && !v.usurped()
}

// repairable reports whether a member has a fault that repairMember removes.
func (v View) repairable(s memberState) bool {
	if !memberCanBeJudged(v, s) {
		return false
	}
	for _, fault := range memberFaults() {
		if fault.found(v, s) {
			return fault.repairable(v, s)
		}
	}
	return false
}

func hasUnusableBinary(v View, s memberState) bool {
	return s.reachable && binaryProblem(v, s.host) != ""
}

func binaryCanBeCopied(v View, s memberState) bool {
	return !s.dataLost() && len(programSources(v, s.host)) > 0
}

// firstURLChange returns the first wrong setting of a host for its peer URL or its client URL.
func firstURLChange(v View, name string, peer bool) (config.URLChange, bool) {
	for _, c := range v.urlChanges(name) {
		if c.Peer == peer {
			return c, true
		}
	}
	return config.URLChange{}, false
}

func hasWrongPeerURL(v View, s memberState) bool {
	if s.wrongPeerURL(v) {
		return inventoryURLMismatch(v) == ""
	}
	_, misconfigured := firstURLChange(v, s.host, true)
	return misconfigured
}

// peerURLCanBeUpdated is false for a learner with a wrong URL in the member list, which is removed instead.
func peerURLCanBeUpdated(v View, s memberState) bool { return !s.wrongPeerURL(v) || !s.member.Learner }

func hasWrongClientURL(v View, s memberState) bool {
	_, misconfigured := firstURLChange(v, s.host, false)
	return misconfigured || len(s.unpublishedOn(v)) > 0 || advertisesWrongURL(v, s)
}

// advertisesWrongURL reports whether the member list has client URLs that clients cannot use.
func advertisesWrongURL(v View, s memberState) bool {
	confHidden := v.hiddenOn(s.host, v.layout(s.host).Conf) != nil
	usable := slices.ContainsFunc(s.member.ClientURLs, func(u string) bool { return !isHostLocal(u) || isHostLocal(v.ClientURL(s.host)) })
	return s.staleClientURL(v) || s.alive && confHidden && s.member.Started() && !usable
}

func hasUnusableConfig(v View, s memberState) bool {
	runsOutsideUnit := s.look.Answers() && !s.unit.Runs()
	return v.configProblem(s) != "" && !runsOutsideUnit
}

// certificateProblem finds one kind of fault in a member's certificate: in its file if that can
// be read, and otherwise in the error of our own connection.
func certificateProblem(v View, s memberState, kind error, failures ...connFailure) string {
	switch err := v.certProblem(s.host); {
	case errors.Is(err, kind):
		return err.Error()
	case err == nil && s.look.failedWith(failures...):
		return short(s.look.Problem)
	}
	return ""
}

func tlsFileProblem(v View, s memberState) string {
	for _, err := range []error{v.certProblem(s.host), v.trustProblem(s.host)} {
		if errors.Is(err, errTLSFileMissing) {
			return err.Error()
		}
	}
	return ""
}

func keyProblem(v View, s memberState) string {
	if s.crash.kind == crashKey {
		return s.crash.line
	}
	return certificateProblem(v, s, pki.ErrKeyMismatch)
}

func authorityProblem(v View, s memberState) string {
	return certificateProblem(v, s, pki.ErrUnknownAuthority, failedUnknownAuthority)
}

func expiryProblem(v View, s memberState) string {
	return certificateProblem(v, s, pki.ErrExpired, failedCertExpired)
}

func certNameProblem(v View, s memberState) string {
	return certificateProblem(v, s, pki.ErrNotValidFor, failedCertName)
}

func certUsageProblem(v View, s memberState) string {
	return certificateProblem(v, s, pki.ErrUsage, failedCertUsage)
}

func peerTrustProblem(v View, s memberState) string {
	if err := v.trustProblem(s.host); err != nil {
		return err.Error()
	}
	if s.look.failedWith(failedClientRejected) {
		return short(s.look.Problem)
	}
	return ""
}

func keepsCrashing(_ View, s memberState) bool {
	const killed = 9 // systemd reports the signal as the exit status
	failedSilently := s.crash.line == "" && s.unit.Active == "failed"
	onlyStopped := failedSilently && (s.unit.Exit == killed || s.data != dataUnknown)
	return s.crash.kind != crashNone && !onlyStopped
}

func isDownAndStopped(_ View, s memberState) bool { return !s.alive && !s.unit.Runs() }

func isSlow(v View, s memberState) bool { return slices.Contains(v.slow, s.host) }

// stallsAlone reports whether a slow member does not answer, while the others serve at full speed.
func stallsAlone(v View, s memberState) bool {
	return !s.alive && v.Linear && !slices.ContainsFunc(v.slow, func(h string) bool { return h != s.host })
}

func answersOnlyLocally(v View, s memberState) bool {
	reply, asked := v.hostView(s.host).Facts.HTTP[v.versionURL(s.host)]
	// A member that demands a client certificate answers with a TLS alert.
	answered := reply.Status != 0 || hostFailedWith(reply.Problem, failedTLSAlert)
	return !s.alive && asked && answered
}

func isUnresponsive(v View, s memberState) bool { return !s.alive && (v.Linear || !s.waitsForQuorum()) }

func restartMayRevive(v View, s memberState) bool {
	return !mayBeBetweenCrashes(v, s) && !waitsForBlockedPeers(v, s)
}

// mayBeBetweenCrashes reports whether only root could distinguish a slow start from a crash loop.
func mayBeBetweenCrashes(v View, s memberState) bool {
	return s.unit.Active != "active" && dataHidden(v, s.host) && !disconnected(v, s.host)
}

func waitsForBlockedPeers(v View, s memberState) bool {
	return s.unit.Active != "active" && v.blockedPeers(s.host) != ""
}

func isPartitioned(v View, s memberState) bool {
	if !s.alive || s.look.Leader != 0 {
		return false
	}
	justHadLeader := v.Before != nil && v.Before.LookOf(s.member.ID).Leader != 0
	return v.blockedPeers(s.host) != "" || v.Linear && !justHadLeader
}

// restartMayReconnect reports whether all links of a member were checked, and none is blocked.
func restartMayReconnect(v View, s memberState) bool {
	return v.blockedPeers(s.host) == "" && len(v.strayHosts()) == 0
}

func isGoneWithHost(v View, s memberState) bool {
	answers := s.alive || s.look.Answers() || s.look.Denied != ""
	return v.Exists() && !s.reachable && !answers
}

func hasForeignData(_ View, s memberState) bool { return s.data == dataForeign }

func isWiped(_ View, s memberState) bool {
	return s.data == dataMissing || s.data == dataRemoved || s.crash.kind == crashLostLog
}

// blockedPeers says which connections to and from a host's peer port fail.
func (v View) blockedPeers(name string) string {
	var all []string
	for _, other := range v.LivingVoters() {
		all = append(all, link{v.HostOf(other), name}.blocked(v)...)
	}
	return strings.Join(all, ", ")
}

// disconnected reports whether a host can connect to the peer port of no other host, although
// some of them are up. A connection that is refused shows only that etcd is stopped.
func disconnected(v View, name string) (seen bool) {
	for _, h := range v.Wanted.Hosts {
		problem, asked := v.hostView(name).Facts.Dials[dialable(v.PeerURL(h.Name))]
		if !asked || h.Name == name {
			continue
		}
		if !hostFailedWith(problem, failedNoAnswer) {
			return false
		}
		seen = seen || v.hostView(h.Name).Reachable()
	}
	return seen
}
