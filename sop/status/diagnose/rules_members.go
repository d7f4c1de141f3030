package diagnose

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// memberSafeguards refuse when a member does not work.
func memberSafeguards(more ...string) []string {
	return append(more,
		safeguard.VotersAnswer, safeguard.Votes, safeguard.Spare, safeguard.OneCluster, safeguard.SameList,
		safeguard.VotersKeepUp, safeguard.Quorum, safeguard.MemberData, safeguard.Heir,
	)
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
				f.Recommend(advice.Run(advice.TargetRepairMember, s.Host))
			}
			return f
		}
		all = append(all, Rule{
			ID:       string(fault.ID),
			Severity: advice.SeverityError,
			Cause:    t.cause,
			meaning:  t.meaning,
			explains: t.explains,
			member:   member,
		})
	}
	return all
}

// A memberFaultText is what status says about a health.memberFault.
type memberFaultText struct {
	// describe is called only if the fault was found. It leaves out the remedy repairMember.
	describe func(view.View, view.MemberState) *advice.Finding
	cause    advice.Cause
	explains []string
	meaning  string // see Rule
}

func (t memberFaultText) means(meaning string) memberFaultText {
	t.meaning = meaning
	return t
}

func memberFaultTexts() map[health.MemberFaultID]memberFaultText {
	type describer = func(view.View, view.MemberState) *advice.Finding
	text := func(describe describer, cause advice.Cause, explains ...string) memberFaultText {
		return memberFaultText{describe: describe, cause: cause, explains: memberSafeguards(explains...)}
	}
	tls := []string{safeguard.Certificates, safeguard.CA}
	return map[health.MemberFaultID]memberFaultText{
		health.FaultBinaryUnusable: text(binaryUnusable,
			advice.KnownCause("The etcd binary is missing or too old for the data."),
			safeguard.Installed),
		health.FaultPeerURLWrong: text(wrongIdentity(health.PeerURL),
			advice.KnownCause("The member list, the member's configuration and the inventory do not agree on "+
				"its peer URL."),
			safeguard.InventoryAgrees, safeguard.NoMember, safeguard.NothingPending),
		health.FaultClientURLWrong: text(wrongIdentity(health.ClientURL), advice.KnownCause("The member listens on "+
			"or advertises a different client URL than the inventory says, so clients cannot find it.")),
		health.FaultConfigUnusable: text(configUnusable,
			advice.KnownCause("The member's configuration file is missing, malformed or has an invalid value, "+
				"so etcd cannot start."),
			safeguard.OwnReferences),
		health.FaultTLSFileMissing: text(describeTLS(health.TLSFileProblem),
			advice.KnownCause("A certificate or key that the member's configuration names is missing or empty."), tls...),
		health.FaultTLSKeyMismatch: text(describeTLS(health.KeyProblem),
			advice.KnownCause("The member's private key does not belong to its certificate."), tls...),
		health.FaultTLSUnknownAuthority: text(describeTLS(health.AuthorityProblem),
			advice.KnownCause("The member's certificate was not signed by the cluster's CA."), tls...),
		health.FaultTLSExpired: text(describeTLS(health.ExpiryProblem),
			advice.KnownCause("The member's certificate has expired or is not valid yet."), tls...),
		health.FaultTLSWrongName: text(describeTLS(health.CertNameProblem),
			advice.KnownCause("The member's certificate does not name its address."), tls...),
		health.FaultTLSWrongUsage: text(describeTLS(health.CertUsageProblem),
			advice.KnownCause("The member's certificate may not be used for both server and client "+
				"authentication."), tls...),
		health.FaultTLSUntrustedPeers: text(rejectsCertificates,
			advice.KnownCause("The member's CA file lacks the cluster's CA, so it rejects its peers and clients."), tls...),
		health.FaultDiskFull: text(diskFull,
			advice.KnownCause("The member cannot write its data because its disk is full.")),
		health.FaultPortTaken: text(portTaken,
			advice.KnownCause("The member cannot listen, because another process uses its port.")),
		health.FaultPermissionDenied: text(permissionDenied,
			advice.KnownCause("The user that runs etcd may not open one of the member's files.")),
		health.FaultCrashLoop: text(crashLoop, advice.KnownCause(exitsAsLogged)),
		health.FaultStopped: text(memberStopped,
			advice.KnownCause("etcd is not running on the member's host.")),
		health.FaultSlow: text(memberSlow, advice.UnknownCauseWith("the network to the admin host works")).
			means("A member answers, but too slowly."),
		health.FaultClientURLUnreachable: text(clientURLUnreachable, advice.UnknownCause()).
			means("A member runs, but the admin host cannot reach its client URL."),
		health.FaultUnresponsive: text(unresponsive, advice.UnknownCause()).
			means("etcd runs on a host, but does not answer requests."),
		health.FaultPartitioned: text(partitioned, advice.UnknownCause()).
			means("A member answers, but has no leader, while the others have a quorum."),
		health.FaultHostUnreachable: text(hostGone, advice.UnknownCause(),
			safeguard.Reachable, safeguard.ReferencesReachable, safeguard.Unreachable).
			means("A member does not answer, and etcdrill cannot log in to its host."),
		health.FaultForeign: text(wrongIdentity(health.ClusterID),
			advice.KnownCause("The host has data of another cluster (cluster ID mismatch)."),
			safeguard.OwnData, safeguard.NothingPending),
		health.FaultWiped: text(wrongIdentity(health.MemberID),
			advice.KnownCause("The host does not have its member's data. Starting the member without it puts "+
				"acknowledged writes at risk."),
			safeguard.BlankHost, safeguard.NothingPending),
		health.FaultDataDamaged: text(dataDamaged,
			advice.KnownCause("The member's write-ahead log or database is damaged.")),
	}
}

// exitsAsLogged is the cause of a finding that quotes etcd's fatal error.
const exitsAsLogged = "etcd exits at each start, for the reason that it has logged."

func adviseStart(s view.MemberState) []advice.Command {
	return []advice.Command{advice.Run(advice.TargetStartMember, s.Host)}
}

func configUnusable(v view.View, s view.MemberState) *advice.Finding {
	conf, problem := v.LayoutOn(s.Host).Conf, view.ConfigProblem(v, s)
	f := &advice.Finding{Message: fmt.Sprintf("etcd on %s cannot start: %s", s.Host, problem)}
	if s.RunsWithDefaults(v) {
		f.Message = fmt.Sprintf("etcd on %s runs with default settings: %s", s.Host, cmp.Or(problem, "it has not read "+conf))
		f.Cause = advice.KnownCause("etcd was started without the member's configuration. " +
			"Keys that local clients write to it do not reach the cluster.")
	}
	switch ignored := health.IgnoredConfig(v, s.Host); {
	case ignored != "":
		f.Message += "; the other members use " + ignored + ", which exists there too"
		f.Instruct(fmt.Sprintf("Correct that path in %s or its drop-ins on %s.",
			cmp.Or(s.Unit.Path, v.UnitName(s.Host)), s.Host))
		f.Add("Then run %s", advice.RunOnHost(s.Host, "systemctl daemon-reload"))
	case s.HasLostData():
		f.Instruct("Restore " + conf + " from a backup, or adapt another member's. Its data-dir must name the directory " +
			"that the member last served from. If that is gone, stop etcd on " + s.Host + ".")
	}
	return f
}

func describeTLS(problem func(view.View, view.MemberState) string) func(view.View, view.MemberState) *advice.Finding {
	return func(v view.View, s view.MemberState) *advice.Finding {
		f := &advice.Finding{Message: "TLS fails on " + s.Host + ": " + problem(v, s),
			Advice: advice.Steps{advice.Do().Afterwards()}}
		switch {
		case health.CAExpired(v):
			f.Instruct("The CA in files/pki has expired too.")
			f.Add("Renew it first: %s", advice.RotateCA(plan.RenewCAPhase))
		case v.Admin.External && guard.CertsIssued(s.Host)(v) != nil:
			f.Instruct(fmt.Sprintf("The CA's key is not in files/pki. Have a certificate signed and put it in files/pki/etcd/%s.crt.", v.MemberName(s.Host)))
		}
		return f
	}
}

// rejectsCertificates blames the member's CA file only if that file or the TLS alert says so.
func rejectsCertificates(v view.View, s view.MemberState) *advice.Finding {
	f := describeTLS(health.PeerTrustProblem)(v, s)
	if explainByClocks(f, v, s) {
		return f
	}
	if v.HasUnloadedCA(s) {
		f.Message = fmt.Sprintf("etcd on %s needs a restart: it has not loaded %s, which changed after it started",
			s.Host, strings.Join(view.UnloadedCAFiles(v, s.Host), " and "))
		f.Cause = advice.KnownCause("etcd reads its CA file only when it starts, so it still rejects certificates " +
			"of the new CA.")
		return f
	}
	if view.TrustProblem(v, s.Host) == nil && !s.Report.FailedWith(view.FailedClientCAUnknown) {
		explainClientConnection(f, v, s)
		f.Advise(f.Remedy().OnlyIf("they are right, and were corrected after etcd started"))
	}
	return f
}

// exitMessage says that a member's process exits, with the deciding line of its log.
func exitMessage(s view.MemberState) string {
	return fmt.Sprintf("etcd on %s exits (%s, %s%s)%s",
		s.Host, s.Unit.Active, s.Unit.Sub, guard.ExitStatusSuffix(s.Unit), guard.ColonSuffix(s.Crash.Line))
}

// startAfter is a finding about a member that exits until a person has done something.
func startAfter(s view.MemberState, manual string) *advice.Finding {
	return &advice.Finding{Message: exitMessage(s),
		Advice: advice.Steps{advice.Say(manual), advice.Do(adviseStart(s)...).Afterwards()}}
}

func diskFull(v view.View, s view.MemberState) *advice.Finding {
	return startAfter(s, fmt.Sprintf("Free space on the disk of %s on %s. Do not delete anything in its member subdirectory.", v.Spec(s.Host).DataDir, s.Host))
}

func portTaken(v view.View, s view.MemberState) *advice.Finding {
	orCorrect := ", or correct the URLs to listen on in " + v.LayoutOn(s.Host).Conf + "."
	if !strings.Contains(s.Crash.Line, "in use") {
		f := startAfter(s, "Bring that address up on "+s.Host+orCorrect)
		f.Cause = advice.KnownCause("The member cannot listen, because its host does not have the address.")
		return f
	}
	f := startAfter(s, "Stop the program that listens on that port of "+s.Host+orCorrect)
	if pid := health.StrayProcess(v, s); pid != 0 {
		stopStrayProcess(f, s, pid, adviseStart(s)...)
	} else {
		f.Add("To find the program: %s", advice.RunOnHost(s.Host, "ss -ltnp"))
	}
	return f
}

// stopStrayProcess makes a finding end an etcd that was started by hand. No procedure does that.
func stopStrayProcess(f *advice.Finding, s view.MemberState, pid int, then ...advice.Command) {
	f.Message += fmt.Sprintf("; process %d on that host is an etcd outside the unit", pid)
	f.Cause = advice.KnownCause("An etcd that was started by hand has the member's ports.")
	commands := append([]advice.Command{advice.RunOnHost(s.Host, fmt.Sprint("kill ", pid))}, then...)
	f.Advice = advice.Steps{advice.Do(commands...).OnlyIf("nobody needs that process")}
}

func permissionDenied(v view.View, s view.MemberState) *advice.Finding {
	user, dirs := v.LayoutOn(s.Host).User, view.DataDirs(v.Spec(s.Host))
	f := startAfter(s, "Give user "+user+" access to that file, and to the directories above it.")
	switch {
	case !strings.Contains(strings.ToLower(s.Crash.Line), "permission denied"):
		f.Cause = advice.KnownCause("The file system is read-only for etcd.")
		f.Instruct("Check the mount, and ProtectSystem and ReadWritePaths in the unit.")
	case textfmt.ContainsAny(s.Crash.Line, dirs...):
		chown := advice.RunOnHost(s.Host, advice.QuoteWords(append([]string{"chown", "-R", user + ":"}, dirs...)))
		f.Instruct("")
		f.Recommend(append([]advice.Command{chown}, f.Commands()...)...)
	}
	return f
}

func crashLoop(v view.View, s view.MemberState) *advice.Finding {
	f, shown := startAfter(s, "Remove the cause."), health.MemberService(v, s).Cause()
	_, isOfSystemd := servicelog.StartFailureOf(s.Unit.Exit)
	switch missing := unitStartCause(v, s); {
	case missing != "":
		f.Cause = advice.KnownCause(missing)
	case shown.Cause != "" && (s.Crash.Line == "" || !shown.IsLogged):
		clientadvice.ExplainBy(f, shown)
	case isOfSystemd:
		f.Cause = advice.KnownCause(service.CauseUnitNotApplied)
	case s.Crash.Line == "" && s.Data == view.DataUnknown:
		f.Cause = advice.UnknownCause()
		f.Instruct("Only root can read its log and its data directory.")
		f.Recommend(advice.StatusAsRoot())
	case s.Crash.Line == "":
		f.Cause = advice.UnknownCause()
	case v.Linear && v.HasUnexplainedCrash(s) && health.CrashMayBeInData(v, s):
		f.Add("Then run %s", adviseStart(s)...)
		f.Advise(advice.Do(remedy.RebuildMembers(v, s.Host)...).OnlyIf("the cause is in the member's data directory, so that it has to be rebuilt"))
	}
	return f
}

// unitStartCause explains an exit by a missing environment file, which systemd's log does not name.
func unitStartCause(v view.View, s view.MemberState) string {
	if missing := v.SettingsReaderOn(s.Host).MissingPrerequisite(); missing != "" && s.Crash.Kind != view.CrashNone {
		return "systemd cannot start etcd: " + missing + "."
	}
	return ""
}

func memberStopped(v view.View, s view.MemberState) *advice.Finding {
	state := s.Unit.Active + guard.ExitStatusSuffix(s.Unit)
	if s.Unit.Load != "loaded" {
		state = strings.Replace(s.Unit.Load, "not-found", "not installed", 1)
	}
	f := &advice.Finding{Message: fmt.Sprintf("the member on %s is down: %s is %s", s.Host, v.UnitName(s.Host), state),
		Advice: advice.Steps{advice.Do(adviseStart(s)...).Afterwards()}}
	if shown := health.MemberService(v, s).Cause(); shown.Manual != "" && s.FormerCrash.Line == "" {
		clientadvice.ExplainBy(f, shown)
	}
	if s.ChangedFile != "" {
		f.Message += "; " + s.ChangedFile + " has changed since etcd last exited"
		f.Evidence = advice.SeenOn(s.Host, "before that change: "+s.FormerCrash.Line)
	}
	if s.CauseGone != "" {
		f.Message += "; " + s.CauseGone
		f.Evidence = advice.SeenOn(s.Host, "when etcd last exited: "+s.FormerCrash.Line)
	}
	if s.Data == view.DataUnknown && s.Member.NeverServed() {
		f.Instruct("Do not start it yet. It has never served in this cluster, so its data may be of an earlier one, which only root can check.")
		f.Recommend(advice.StatusAsRoot())
	}
	if s.Unit.Load == "not-found" {
		f.Instruct("Install the unit again, or correct " + varname.SystemdUnit + " in the inventory.")
	}
	return f
}

func clientURLUnreachable(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("%s answers locally, but cannot be reached from the admin host: %s", v.ClientURL(s.Host), textfmt.FirstLine(s.Report.Problem))}
	explainClientConnection(f, v, s)
	return f
}

func unresponsive(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("etcd on %s is %s but does not answer: %s", s.Host, s.Unit.Active, textfmt.FirstLine(s.Report.Problem)),
		Advice: advice.Steps{advice.Say("If the member is starting or defragmenting, wait."),
			advice.Do().OnlyIf("it hangs, so that it has to be restarted")}}
	if s.Unit.Active == "deactivating" {
		f.Message = "etcd on " + s.Host + " is being stopped or restarted"
		f.Cause = advice.KnownCause("systemd is stopping the unit.")
		f.Instruct("Wait until systemd has finished, and check again.")
		return f
	}
	if health.MayBeBetweenCrashes(v, s) {
		return new(needsRootFinding(f.Message))
	}
	if health.WaitsForBlockedPeers(v, s) {
		explainPeerConnections(f, health.BlockedPeers(v, s.Host))
	}
	clientadvice.ExplainBy(f, health.MemberService(v, s).Cause())
	return f
}

func partitioned(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: "the member on " + s.Host + " answers, but has no leader"}
	switch blocked := health.BlockedPeers(v, s.Host); {
	case len(blocked) > 0:
		explainPeerConnections(f, blocked)
	case len(health.HostsToAdd(v)) > 0:
		f.Instruct("To have its links checked, add " + strings.Join(health.HostsToAdd(v), ", ") + " to the inventory.")
	default:
		f.Instruct("Its peer port accepts connections. Check etcd's log for rejected connections, and the network for packet loss.")
		f.Advise(f.Remedy().OnlyIf("that shows nothing, so that a restart may help"))
	}
	return f
}

// silentMemberRisk is the risk of removing a member whose host does not answer.
const silentMemberRisk = "A host that does not answer may still be running: a removed member cannot rejoin with its data, " +
	"and clients on that host keep their old endpoints."

func hostGone(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("neither the member on %s nor its host answers: %s", s.Host, unreachableBecause(v, s.Host))}
	switch access := view.AccessAdvice(v.HostOrZero(s.Host), ""); {
	case access != "":
		f.Message = fmt.Sprintf("the member on %s does not answer, and its host cannot be checked: %s", s.Host, unreachableBecause(v, s.Host))
		f.Instruct("The host is up. To go on, " + access + ".")
	case guard.IsReachableFromPeers(v, s.Host):
		f.Instruct("The other members reach it, so it may be serving. Repair the network between the admin host and " + s.Host + ".")
	case v.Linear:
		f.Instruct("If " + s.Host + " is rebooting, wait. Otherwise bring it back: its member rejoins by itself. If it is gone for good, remove its member and add another host. " +
			silentMemberRisk)
		if s.Member.NeverServed() {
			f.Instruct("Its member has never served in this cluster, so " + s.Host + " may have the only copy of an earlier one. If you bring the host back, keep etcd from " +
				"starting there.")
			f.Add("Then run %s", advice.StatusAsRoot())
		}
		var names []string
		for _, gone := range v.GoneHosts() {
			if gone.Listed && !guard.IsReachableFromPeers(v, gone.Host) && !v.HostOrZero(gone.Host).RefusesAccess() {
				names = append(names, gone.Host)
				f.Recommend(append(f.Commands(), remedy.RemoveMember(v, gone.Member))...)
			}
		}
		f.Advise(f.Remedy().OnlyIf(strings.Join(names, " and ") + " will never come back"))
	}
	return f
}

func binaryUnusable(v view.View, s view.MemberState) *advice.Finding {
	problem := view.BinaryProblem(v, s.Host)
	f := &advice.Finding{Message: "the member cannot start: " + problem,
		Advice: advice.Steps{advice.Say("Correct the version in any package source or playbook that installs etcd on this host."),
			advice.Do().Afterwards()}}
	if s.Alive {
		f.Message = "the member would not start again: " + problem
	}
	if !health.BinaryCanBeCopied(v, s) {
		f.Instruct("Install the version that the members run on " + s.Host + ", and correct etcd_version if the inventory sets it.")
	}
	return f
}
