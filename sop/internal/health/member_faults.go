package health

import (
	"bytes"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A MemberFaultID names a memberFault. It is also the ID of its diagnosis.
type MemberFaultID string

// The faults of a member. MemberFaults has the test for each.
const (
	FaultBinaryUnusable       MemberFaultID = "member-binary-unusable"
	FaultPeerURLWrong         MemberFaultID = "peer-url-wrong"
	FaultClientURLWrong       MemberFaultID = "client-url-wrong"
	FaultConfigUnusable       MemberFaultID = "config-unusable"
	FaultTLSFileMissing       MemberFaultID = "tls-file-missing"
	FaultTLSKeyMismatch       MemberFaultID = "tls-key-mismatch"
	FaultTLSUnknownAuthority  MemberFaultID = "tls-unknown-authority"
	FaultTLSExpired           MemberFaultID = "tls-expired"
	FaultTLSWrongName         MemberFaultID = "tls-wrong-name"
	FaultTLSWrongUsage        MemberFaultID = "tls-wrong-usage"
	FaultTLSUntrustedPeers    MemberFaultID = "tls-untrusted-peers"
	FaultDiskFull             MemberFaultID = "member-disk-full"
	FaultPortTaken            MemberFaultID = "member-port-taken"
	FaultPermissionDenied     MemberFaultID = "member-permission-denied"
	FaultCrashLoop            MemberFaultID = "member-crash-loop"
	FaultStopped              MemberFaultID = "member-stopped"
	FaultSlow                 MemberFaultID = "member-slow"
	FaultClientURLUnreachable MemberFaultID = "client-url-unreachable"
	FaultUnresponsive         MemberFaultID = "member-unresponsive"
	FaultPartitioned          MemberFaultID = "member-partitioned"
	FaultHostUnreachable      MemberFaultID = "member-host-unreachable"
	FaultForeign              MemberFaultID = "member-foreign"
	FaultWiped                MemberFaultID = "member-wiped"
	FaultDataDamaged          MemberFaultID = "member-data-damaged"
)

// A memberFault is one way in which a member can fail. It holds no advice.
type memberFault struct {
	ID    MemberFaultID
	Found memberTest
	// Repairable reports whether repairMember removes a fault that was found.
	Repairable memberTest
}

type memberTest func(view.View, view.MemberState) bool

// MemberFaults lists causes before symptoms: the first that is found on a host is its fault.
func MemberFaults() []memberFault {
	always := func(view.View, view.MemberState) bool { return true }
	never := func(view.View, view.MemberState) bool { return false }
	caIsValid := func(v view.View, _ view.MemberState) bool { return !CAExpired(v) }
	// intact is for faults that are repaired in place.
	intact := func(found memberTest) memberTest {
		return func(v view.View, s view.MemberState) bool {
			return canBeRepairedInPlace(s) && found(v, s)
		}
	}
	has := func(problem func(view.View, view.MemberState) string) memberTest {
		return func(v view.View, s view.MemberState) bool { return problem(v, s) != "" }
	}
	crashesWith := func(kind view.CrashKind) memberTest {
		return func(_ view.View, s view.MemberState) bool { return s.Crash.Kind == kind }
	}
	wrong := func(p Property, sources ...Source) memberTest {
		return func(v view.View, s view.MemberState) bool { return Compare(v, s, p).IsWrongIn(sources...) }
	}
	return []memberFault{
		{FaultBinaryUnusable, hasUnusableBinary, BinaryCanBeCopied},
		{FaultPeerURLWrong, intact(hasOwnWrongPeerURL), peerURLCanBeUpdated},
		{FaultClientURLWrong, intact(wrong(ClientURL, InConfig, InMemberList)), always},
		{FaultConfigUnusable, func(v view.View, s view.MemberState) bool {
			return s.RunsWithDefaults(v) || intact(hasUnusableConfig)(v, s) // the data of such a process proves nothing
		}, configCanBeWritten},
		{FaultTLSFileMissing, intact(has(TLSFileProblem)), caIsValid},
		{FaultTLSKeyMismatch, intact(has(KeyProblem)), caIsValid},
		{FaultTLSUnknownAuthority, intact(has(AuthorityProblem)), caIsValid},
		{FaultTLSExpired, intact(has(ExpiryProblem)), caIsValid},
		{FaultTLSWrongName, intact(has(CertNameProblem)), caIsValid},
		{FaultTLSWrongUsage, intact(has(CertUsageProblem)), caIsValid},
		{FaultTLSUntrustedPeers, intact(has(PeerTrustProblem)), trustCanBeRepaired},
		{FaultDiskFull, intact(crashesWith(view.CrashDiskFull)), never},
		{FaultPortTaken, intact(crashesWith(view.CrashPort)), never},
		{FaultPermissionDenied, intact(crashesWith(view.CrashPermission)), never},
		{FaultCrashLoop, intact(keepsCrashing), never},
		{FaultStopped, intact(isDownAndStopped), never},
		{FaultSlow, isSlow, StallsAlone},
		{FaultClientURLUnreachable, intact(answersOnlyLocally), never},
		{FaultUnresponsive, intact(isUnresponsive), restartMayRevive},
		{FaultPartitioned, isPartitioned, restartMayReconnect},
		{FaultHostUnreachable, isGoneWithHost, never},
		{FaultForeign, wrong(ClusterID, InData), never},
		{FaultWiped, wrong(MemberID, InData), never},
		{FaultDataDamaged, crashesWith(view.CrashDamaged), never},
	}
}

func canBeRepairedInPlace(s view.MemberState) bool {
	return !s.HasLostData() && s.Reachable && s.Report.Denied == ""
}

// MemberCanBeJudged reports whether a host should have a member, and no failure of the whole
// cluster explains its state.
func MemberCanBeJudged(v view.View, s view.MemberState) bool {
	if !s.IsExpected(v) || HasNotJoined(v, s) || HasMoved(v) {
		return false
	}
	if hasNewAddress(v, s) && TooManyMoved(v) {
		return false
	}
	return !AdminHostLockedOut(v) && !NeverCreated(v) && !HasSplitBrain(v)
}

func hasUnusableBinary(v view.View, s view.MemberState) bool {
	return view.BinaryProblem(v, s.Host) != ""
}

// BinaryCanBeCopied reports whether a member has not lost its data, and another host can supply the
// etcd binary.
func BinaryCanBeCopied(v view.View, s view.MemberState) bool {
	return !s.HasLostData() && len(guard.ProgramSources(v, s.Host)) > 0
}

// hasOwnWrongPeerURL leaves out an entry of the member list that is wrong only because the inventory is.
func hasOwnWrongPeerURL(v view.View, s view.MemberState) bool {
	c := Compare(v, s, PeerURL)
	if c.IsWrongIn(InMemberList) {
		return InventoryURLMismatch(v) == ""
	}
	return c.IsWrongIn(InConfig)
}

// peerURLCanBeUpdated is false for a learner with a wrong URL in the member list, which is removed instead.
func peerURLCanBeUpdated(v view.View, s view.MemberState) bool {
	return !s.HasWrongPeerURL(v) || !s.Member.Learner
}

func hasUnusableConfig(v view.View, s view.MemberState) bool {
	runsOutsideUnit := s.Report.Answers() && !s.Unit.Runs()
	return view.ConfigProblem(v, s) != "" && !runsOutsideUnit
}

func configCanBeWritten(v view.View, s view.MemberState) bool {
	return !s.HasLostData() && IgnoredConfig(v, s.Host) == ""
}

// IgnoredConfig returns the path at which the other members have their configuration, if a host has its own
// there too, and its unit names a file that does not exist. The mistake is then in the unit.
func IgnoredConfig(v view.View, name string) string {
	files, usual := v.HostOrZero(name).Facts.Files, v.LayoutOn(view.AnyHost).Conf
	named, asked := files[v.LayoutOn(name).Conf]
	namedIsMissing := asked && !named.Exists
	if namedIsMissing && bytes.Contains(files[usual].Content, []byte(v.PeerURL(name))) {
		return usual
	}
	return ""
}

// certificateProblem finds one kind of fault in a member's certificate: in its file if that can
// be read, and otherwise in the error of our own connection.
func certificateProblem(v view.View, s view.MemberState, kind error, failures ...view.ConnFailure) string {
	switch err := view.CertProblem(v, s.Host); {
	case errors.Is(err, kind):
		return err.Error()
	case err == nil && s.Report.FailedWith(failures...):
		return textfmt.FirstLine(s.Report.Problem)
	}
	return ""
}

// TLSFileProblem says which certificate or CA file of a member is missing, or returns "".
func TLSFileProblem(v view.View, s view.MemberState) string {
	for _, err := range []error{view.CertProblem(v, s.Host), view.TrustProblem(v, s.Host)} {
		if errors.Is(err, view.ErrTLSFileMissing) {
			return err.Error()
		}
	}
	return ""
}

// KeyProblem says that a member's private key does not match its certificate, or returns "".
func KeyProblem(v view.View, s view.MemberState) string {
	if s.Crash.Kind == view.CrashKeyMismatch {
		return s.Crash.Line
	}
	return certificateProblem(v, s, pki.ErrKeyMismatch)
}

// AuthorityProblem says that a member's certificate is signed by an unknown CA, or returns "".
func AuthorityProblem(v view.View, s view.MemberState) string {
	return certificateProblem(v, s, pki.ErrUnknownAuthority, view.FailedUnknownAuthority)
}

// ExpiryProblem says that a member's certificate has expired, or returns "".
func ExpiryProblem(v view.View, s view.MemberState) string {
	return certificateProblem(v, s, pki.ErrExpired, view.FailedCertExpired)
}

// CertNameProblem says that a member's certificate is not valid for its name or address, or returns
// "".
func CertNameProblem(v view.View, s view.MemberState) string {
	return certificateProblem(v, s, pki.ErrNotValidFor, view.FailedCertName)
}

// CertUsageProblem says that a member's certificate lacks a required key usage, or returns "".
func CertUsageProblem(v view.View, s view.MemberState) string {
	return certificateProblem(v, s, pki.ErrUsage, view.FailedCertUsage)
}

// PeerTrustProblem says why a member rejects the certificates of its peers or of the admin host, or
// returns "".
func PeerTrustProblem(v view.View, s view.MemberState) string {
	if err := view.TrustProblem(v, s.Host); err != nil {
		return err.Error()
	}
	if s.Report.FailedWith(view.FailedClientRejected) {
		return textfmt.FirstLine(s.Report.Problem)
	}
	return ""
}

func trustCanBeRepaired(v view.View, s view.MemberState) bool {
	return !CAExpired(v) && ClockProblem(v, s) == ""
}

func keepsCrashing(v view.View, s view.MemberState) bool {
	if isBetweenKills(v, s) {
		return true
	}
	return s.Crash.Kind != view.CrashNone && !hasOnlyStopped(s)
}

// hasOnlyStopped reports whether a unit has failed without an error. Unless it was killed, that needs
// root, who could have read the error.
func hasOnlyStopped(s view.MemberState) bool {
	const killed = 9 // systemd reports the signal as the exit status
	if s.Unit.Active != "failed" || s.Crash.Line != "" {
		return false
	}
	return s.Unit.Exit == killed || s.Data != view.DataUnknown
}

// isBetweenKills reports whether a member that does not answer has just been restarted after one of several kills.
func isBetweenKills(v view.View, s view.MemberState) bool {
	return !s.Alive && MemberService(v, s).IsKilledRepeatedly()
}

func isDownAndStopped(_ view.View, s view.MemberState) bool { return !s.Alive && s.AwaitsStart() }

func isSlow(v view.View, s view.MemberState) bool {
	return slices.Contains(v.SlowHosts, s.Host)
}

// StallsAlone reports whether a slow member does not answer, while the others serve at full speed.
func StallsAlone(v view.View, s view.MemberState) bool {
	anotherIsSlow := slices.ContainsFunc(v.SlowHosts, func(h string) bool { return h != s.Host })
	return !s.Alive && v.Linear && !anotherIsSlow
}

func answersOnlyLocally(v view.View, s view.MemberState) bool {
	reply := v.HostOrZero(s.Host).Facts.HTTP[VersionURL(v, s.Host)]
	// A member that demands a client certificate answers with a TLS alert.
	answered := reply.Status != 0 || view.HostFailedWith(reply.Problem, view.FailedTLSAlert)
	return !s.Alive && answered && !s.Report.FailedWith(view.FailedLoginTimeout)
}

func isUnresponsive(v view.View, s view.MemberState) bool {
	lacksOnlyQuorum := !v.Linear && s.WaitsForQuorum()
	return !s.Alive && !lacksOnlyQuorum && !s.ReportsOnlyNoLeader()
}

func restartMayRevive(v view.View, s view.MemberState) bool {
	return !MayBeBetweenCrashes(v, s) && !WaitsForBlockedPeers(v, s)
}

// MayBeBetweenCrashes reports whether only root could distinguish a slow start from a crash loop.
func MayBeBetweenCrashes(v view.View, s view.MemberState) bool {
	return s.Unit.Active != "active" && DataNeedsRoot(v, s.Host) && !IsDisconnected(v, s.Host)
}

// WaitsForBlockedPeers reports whether a member's unit is not active while peer connections to or from
// its host fail. A member that is stopping has closed its ports itself.
func WaitsForBlockedPeers(v view.View, s view.MemberState) bool {
	return s.Unit.Active != "active" && s.Unit.Active != "deactivating" && len(BlockedPeers(v, s.Host)) > 0
}

func isPartitioned(v view.View, s view.MemberState) bool {
	reportsNoLeader := s.Alive && s.Report.Leader == 0
	if !reportsNoLeader && !s.ReportsOnlyNoLeader() {
		return false
	}
	if len(BlockedPeers(v, s.Host)) > 0 {
		return true
	}
	justHadLeader := v.Before != nil && v.Before.LookOf(s.Member.ID).Leader != 0
	return v.Linear && !justHadLeader
}

// restartMayReconnect reports whether all links of a member were checked, and none is blocked.
func restartMayReconnect(v view.View, s view.MemberState) bool {
	return len(BlockedPeers(v, s.Host)) == 0 && len(HostsToAdd(v)) == 0
}

func isGoneWithHost(v view.View, s view.MemberState) bool {
	answers := s.Report.Answers() || s.Report.Denied != "" || s.ReportsOnlyNoLeader()
	return v.Exists() && !s.Reachable && !answers
}

// IsDisconnected reports whether a host can connect to the peer port of no other host, although
// some of them are up. A connection that is refused shows only that etcd is stopped.
func IsDisconnected(v view.View, name string) (seen bool) {
	for _, h := range v.Wanted.Hosts {
		problem, asked := v.HostOrZero(name).Facts.Dials[view.WithoutScheme(v.PeerURL(h.Name))]
		if !asked || h.Name == name {
			continue
		}
		if !view.HostFailedWith(problem, view.FailedNoAnswer) {
			return false
		}
		if v.HostOrZero(h.Name).Reachable() {
			seen = true
		}
	}
	return seen
}

// DataNeedsRoot reports whether only root could read the data directories of a host.
func DataNeedsRoot(v view.View, name string) bool {
	return view.CheckReadableOn(v, name, view.DataDirs(v.Spec(name))...) != nil
}

// CAExpired reports whether the cluster uses TLS, and the CA in files/pki had expired when the view
// was taken.
func CAExpired(v view.View) bool {
	return v.LayoutOn(view.AnyHost).TLS && len(v.Admin.Signer) > 0 && !v.Taken.Before(pki.NotAfter(v.Admin.Signer))
}

// VersionURL is a URL that a member answers without a quorum and without a user.
func VersionURL(v view.View, name string) string { return v.ClientURL(name) + member.VersionPage }
