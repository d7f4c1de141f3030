package health

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const noFault MemberFaultID = ""

func publishing(url string) func(*node) { return func(n *node) { n.Entry.ClientURLs = []string{url} } }

func withoutBinary(n *node) {
	n.Facts.Etcd, n.Unit.Args = host.Binary{Path: config.BinaryPath}, []string{config.BinaryPath}
}

func withBinary(n *node) { n.Facts.Etcd.Version, n.Facts.System.Platform = "3.7.3", "linux/amd64" }

func trustingOtherCA(n *node) {
	n.Facts.Files[config.CAPath] = host.File{Exists: true, Content: caValidFor(2 * time.Hour)}
}

func withServiceLog(journal string) func(*node) {
	return func(n *node) {
		state := host.ServiceState{Logs: []host.Log{{Source: host.JournalLog, Text: journal}}}
		n.Facts.Services = map[string]host.ServiceState{config.UnitName: state}
	}
}

// killedTwice is a process that systemd has just started after the second kill.
func killedTwice(n *node) {
	const kill = "etcd.service: Main process exited, code=killed, status=9/KILL\n" +
		"etcd.service: Failed with result 'signal'.\nStarted etcd.service.\n"
	withServiceLog(kill + kill)(n)
	state := n.Facts.Services[config.UnitName]
	state.Restarts, state.Began = 2, viewtest.Now()
	n.Facts.Services[config.UnitName] = state
	n.Unit.Since = viewtest.Now()
}

func starting(s *site, name string) *site { return s.Hang(name).UnitIs("activating", name) }

func faultRows(t *testing.T) func(string, *site, MemberFaultID) {
	return viewtest.RowsOn(t, C, func(v view.View, s view.MemberState) MemberFaultID {
		fault, _ := faultOf(v, s)
		return fault.ID
	})
}

func TestWhichMemberIsNotJudged(t *testing.T) {
	row := faultRows(t)
	row("it serves", healthy(), noFault)
	row("it is stopped", healthy().Stop(C), FaultStopped)
	row("it was removed", healthy().Stop(C).Unlist(C), noFault)
	row("it has not joined yet", healthy().Stop(C).Wipe(C).Unpublished(C), noFault)
	row("the admin host is locked out", healthy().Deny(A, B).Stop(C), noFault)
	row("there never was a cluster", blank().Snapshot(9), noFault)
	row("the hosts have two histories", healthy().Stop(C).Foreign(C).Recorded(viewtest.OtherClusterID), noFault)
	row("it only rejects the login", healthy().Deny(C), noFault)
	row("the cluster has moved", healthy().Blank().Survey(movedToD), noFault)
}

func TestTheFaultOfAMemberThatIsDown(t *testing.T) {
	row := faultRows(t)
	failedWith := func(status int) func(*node) { return func(n *node) { n.Unit.Active, n.Unit.Exit = "failed", status } }
	down := func() *site { return healthy().Stop(C) }
	row("it is wiped", down().Wipe(C), FaultWiped)
	row("it has an earlier member's data", down().With(withDataOf(9), C), FaultWiped)
	row("it has lost entries", healthy().Crash(lostEntries, C), FaultWiped)
	row("it has another cluster's data", down().Foreign(C), FaultForeign)
	row("its WAL is damaged", healthy().Crash(damagedWAL, C), FaultDataDamaged)
	row("its binary is gone", down().With(withoutBinary, C), FaultBinaryUnusable)
	row("its configuration is gone", down().With(withoutConfigFile, C), FaultConfigUnusable)
	row("it runs without its configuration", healthy().Hang(C).Wipe(C).With(runningWithDefaults, C), FaultConfigUnusable)
	row("it exits with an error", healthy().Crash(otherError, C), FaultCrashLoop)
	row("it has failed without a word", down().With(failedWith(1), C), FaultStopped)
	row("it has failed, and only root can see why", down().With(failedWith(1), C).NeedRoot(C), FaultCrashLoop)
	row("it was killed, and only root can read its data", down().With(failedWith(9), C).NeedRoot(C), FaultStopped)
	row("systemd restarts it again and again",
		starting(healthy(), C).With(func(n *node) { n.Unit.Sub = "auto-restart" }, C), FaultCrashLoop)
	row("its host is lost", healthy().Lose(C), FaultHostUnreachable)
	row("only SSH is lost", healthy().CutSSH(C), noFault)
	row("SSH is lost, and it rejects the login", healthy().CutSSH(C).Deny(C), noFault)
	row("every host is lost", healthy().Lose(), noFault)
}

func TestTheFaultOfAMemberThatRuns(t *testing.T) {
	row := faultRows(t)
	hadLeader := func(v *view.View) { v.Before = new(healthy().View()) }
	hadNoLeader := func(v *view.View) { v.Before = new(healthy().With(partitioned, C).View()) }
	row("it hangs", healthy().Hang(C), FaultUnresponsive)
	row("it is slow", healthy().Slow(C), FaultSlow)
	row("it answers on its own host",
		healthy().Hang(C).With(askedOnItsHost(host.Reply{Status: 200}), C), FaultClientURLUnreachable)
	row("it asks for a certificate there",
		healthy().Hang(C).With(askedOnItsHost(host.Reply{Problem: "tlsv13 alert"}), C), FaultClientURLUnreachable)
	row("it answers there, and to the admin host", healthy().With(askedOnItsHost(host.Reply{Status: 200}), C), noFault)
	row("it starts, and waits for a quorum", starting(healthy().Stop(B), C), noFault)
	row("it starts, and does not join the quorum", starting(healthy(), C), FaultUnresponsive)
	row("it hangs, and there is no quorum", healthy().Stop(B).Hang(C), FaultUnresponsive)
	row("it has no leader, and the others do", healthy().With(partitioned, C), FaultPartitioned)
	row("it had none a second ago either", healthy().With(partitioned, C).Edit(hadNoLeader), FaultPartitioned)
	row("it had one a second ago", healthy().With(partitioned, C).Edit(hadLeader), noFault)
	row("no member has a leader", healthy().Leaderless(), noFault)
	row("none has, and its peer port is blocked", healthy().Leaderless().Dial(A, viewtest.TimedOut, C), FaultPartitioned)
	row("it has a leader, and one link is blocked", healthy().Dial(B, viewtest.TimedOut, C), noFault)
	row("it serves, and its configuration is gone", healthy().With(withoutConfigFile, C), FaultConfigUnusable)
	row("it serves from a container", healthy().With(withoutConfigFile, C).UnitIs("inactive", C), noFault)
	row("its certificate has expired",
		healthy().Fail("x509: certificate has expired or is not yet valid", C), FaultTLSExpired)
	row("it has lost its CA file", withOwnCA(healthy()).With(withoutCAFile, C), FaultTLSFileMissing)
	row("it does not trust the cluster's CA", withOwnCA(healthy()).With(trustingOtherCA, C), FaultTLSUntrustedPeers)
	row("it rejects the admin host's certificate", healthy().Fail(clientRejected, C), FaultTLSUntrustedPeers)
	row("it exits because of its key", healthy().Crash("private key does not match public key", C), FaultTLSKeyMismatch)
	row("it is killed again and again", healthy().Hang(C).With(killedTwice, C), FaultCrashLoop)
	row("it was, and serves now", healthy().With(killedTwice, C), noFault)
}

func TestTheFaultOfAMembersURLs(t *testing.T) {
	row := faultRows(t)
	const loopback = "https://127.0.0.1:2379"
	onLoopback := func(n *node) { n.Installation.ClientURL, n.Look.Endpoint = loopback, loopback }
	row("the member list has another peer port", healthy().With(listedAtOtherPort, C), FaultPeerURLWrong)
	row("only its database has another one", healthy().Stop(C).Surveyed(storedAt("https://c:7001"), C), FaultStopped)
	row("its configuration has another peer port", listening(healthy(), C), FaultPeerURLWrong)
	row("every member has that port", listening(healthy().With(listedAtOtherPort)), noFault)
	row("it has not published its client URL", healthy().With(publishing("https://10.9.9.9:2379"), C), FaultClientURLWrong)
	row("it publishes loopback, and only root can read why",
		healthy().With(publishing(loopback), C).With(hiddenConfig, C), FaultClientURLWrong)
	row("it publishes a host name, and only root can read that",
		healthy().With(publishing("https://c:2379"), C).With(hiddenConfig, C), noFault)
	row("the inventory has loopback too",
		healthy().With(publishing(loopback), C).With(hiddenConfig, C).With(onLoopback, C), noFault)
	row("it had published loopback before it was stopped",
		healthy().Stop(C).With(publishing(loopback), C).With(hiddenConfig, C), FaultStopped)
	row("it publishes loopback beside its address in the file",
		healthy().With(publishing(loopback), C).Set("advertise-client-urls", loopback+","+viewtest.ClientURL(C), C),
		noFault)
}

func TestWhichFaultRepairMemberRemoves(t *testing.T) {
	row := viewtest.RowsOn(t, C, IsRepairable)
	noBinary := func() *site { return healthy().Stop(C).With(withBinary).With(withoutBinary, C) }
	cutOff := func(s *site) *site { return s.Dial(C, viewtest.TimedOut, A, B) }
	row("it has no fault", healthy(), false)
	row("its binary is gone", noBinary(), true)
	row("its data is gone too", noBinary().Wipe(C), false)
	row("no other host has a binary", healthy().Stop(C).With(withoutBinary, C), false)
	row("a voter has a wrong peer URL", healthy().With(listedAtOtherPort, C), true)
	row("a learner has a wrong peer URL", healthy().With(listedAtOtherPort, C).Learner(C), false)
	row("only a learner's configuration has", listening(healthy(), C).Learner(C), true)
	row("its configuration is gone", healthy().Stop(C).With(withoutConfigFile, C), true)
	row("its unit names the wrong file", healthy().Stop(C).With(namingOtherFile, C), false)
	row("it runs without its configuration and its data", healthy().Hang(C).Wipe(C).With(runningWithDefaults, C), false)
	row("it stalls alone", healthy().Hang(C).Slow(C), true)
	row("it is slow, and answers", healthy().Slow(C), false)
	row("another member is slow too", healthy().Hang(C).Slow(B, C), false)
	row("it stalls, and there is no quorum", healthy().Stop(B).Hang(C).Slow(C), false)
	row("it hangs", healthy().Hang(C), true)
	row("it hangs, and only root can read its data", healthy().Hang(C).NeedRoot(C), true)
	row("it hangs behind a firewall", cutOff(healthy().Hang(C)), true)
	row("its start hangs", starting(healthy(), C), true)
	row("its start hangs, and only root can see why", starting(healthy(), C).NeedRoot(C), false)
	row("its start hangs behind a firewall", cutOff(starting(healthy(), C)), false)
	row("its stop hangs, and its ports are closed",
		healthy().Hang(C).UnitIs("deactivating", C).Dial(A, viewtest.Refused, C), true)
	row("it has no leader, and its links work", healthy().With(partitioned, C), true)
	row("it has no leader behind a firewall", cutOff(healthy().With(partitioned, C)), false)
	row("it has no leader, and a link was not checked", healthy().Add(D).Omit(D).With(partitioned, C), false)

	row = viewtest.RowsOn(t, C, MayBeBetweenCrashes)
	row("a firewall explains the slow start", cutOff(starting(healthy(), C).NeedRoot(C)), false)
}

// namingOtherFile is a unit that names a file which does not exist, while the usual one is in place.
func namingOtherFile(n *node) {
	n.Installation.Conf, n.Installation.Next.Values = "/etc/etcd.typo", nil
	n.Facts.Files["/etc/etcd.typo"] = host.File{}
	n.Facts.Files[config.ConfPath] = host.File{Exists: true, Content: []byte(viewtest.PeerURL(n.Name))}
}

func TestWhetherAUnitIgnoresTheConfiguration(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return IgnoredConfig(v, C) })
	row("it names a file that does not exist", healthy().With(namingOtherFile, C), config.ConfPath)
	row("that file exists",
		healthy().With(namingOtherFile, C).With(func(n *node) { n.Facts.Files["/etc/etcd.typo"] = host.File{Exists: true} }),
		"")
	row("that file was not looked for",
		healthy().With(namingOtherFile, C).With(func(n *node) { delete(n.Facts.Files, "/etc/etcd.typo") }), "")
	row("the usual file is the package's", healthy().With(namingOtherFile, C).With(withConfigFile), "")
}

func TestWhetherAHostIsDisconnected(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return IsDisconnected(v, C) })
	row("its connections time out", healthy().Dial(C, viewtest.TimedOut, A, B), true)
	row("only one was tried", healthy().Dial(C, viewtest.TimedOut, A), true)
	row("it can connect only to itself", healthy().Dial(C, viewtest.TimedOut, A, B).Dial(C, "", C), true)
	row("one is refused", healthy().Dial(C, viewtest.TimedOut, A).Dial(C, viewtest.Refused, B), false)
	row("the other hosts are down", healthy().Dial(C, viewtest.TimedOut, A, B).Lose(A, B), false)
}

func TestWhichFailedConnectionsAreEvidence(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) int { return len(FailedPeerConnections(v, A)) })
	blocked := func() *site { return healthy().Dial(A, viewtest.TimedOut, C) }
	row("the other member answers from a container", blocked().UnitIs("inactive", C), 1)
	row("it hangs", blocked().Hang(C), 1)
	row("it waits for a quorum", starting(blocked(), C), 1)
	row("it is stopped", blocked().Stop(C), 0)
	row("it is between two kills", blocked().Hang(C).With(killedTwice, C), 0)
	row("the connection works", healthy().Dial(A, "", C), 0)
	row("the host has no program to try it", healthy().Dial(A, "neither bash nor curl", C), 0)
	row("it goes to the host itself", healthy().Dial(A, viewtest.Refused, A), 0)

	row = viewtest.Rows(t, func(v view.View) int { return len(BlockedPeers(v, C)) })
	row("one direction is blocked", blocked().Dial(C, "", A), 1)
	row("it could not be tried", healthy().Dial(A, "neither bash nor curl", C), 0)
}

func TestWhetherMembersAreSilentOnTheirOwnHosts(t *testing.T) {
	row := viewtest.Rows(t, SilentOnOwnHosts)
	failing := func(problem string) *site { return healthy().Hang().With(askedOnItsHost(host.Reply{Problem: problem})) }
	row("they were not asked", healthy().Hang(), false)
	row("the requests time out", failing(viewtest.TimedOut), true)
	row("the connections are refused", failing(viewtest.Refused), true)
	row("one member answers", failing(viewtest.TimedOut).With(askedOnItsHost(host.Reply{Status: 200}), C), false)
}

func TestTheEvidenceAboutAMember(t *testing.T) {
	has := func(text string) func(string, *site, bool) {
		return viewtest.RowsOn(t, C, func(v view.View, s view.MemberState) bool {
			return strings.Contains(strings.Join(textfmt.Strings(Evidence(v, s)), "\n"), text)
		})
	}
	row := has(oldDir)
	row("it is down, and has data elsewhere", healthy().Stop(C).With(withOwnDataInOldDir, C), true)
	row("it serves, and has data elsewhere", healthy().With(withOwnDataInOldDir, C), false)

	row = has("the admin host cannot connect")
	row("it hangs", healthy().Hang(C), true)
	row("it answers", healthy(), false)
	row("it is stopped", healthy().Stop(C), false)
	row("it is between two crashes", healthy().Crash(otherError, C).UnitIs("activating", C), false)
	row("it is between two kills", healthy().Hang(C).With(killedTwice, C), false)

	const inUse = "listen tcp " + C + ":2380: bind: address already in use"
	const noAddress = "listen tcp " + C + ":2380: bind: cannot assign requested address"
	crashed := func(message string) *site {
		return healthy().Crash(message, C).With(func(n *node) { withServiceLog(n.Journal)(n) }, C)
	}
	serving := func(n *node) { n.Look = healthy().View().LookAt(C) }
	row = has("has logged")
	row("it has crashed", crashed(inUse), true)
	row("the cause of that has gone", crashed(noAddress), false)
	row("it was stopped after that", crashed(inUse).Stop(C), false)
	row("it serves again", crashed(inUse).UnitIs("active", C).With(serving, C), false)

	row = has(" exits: ")
	row("only the survey has seen the damage",
		healthy().Stop(C).Surveyed(func(c *copies.Copy) { c.WALDamage = "torn" }, C), true)
	row("a log of the service quotes its error", crashed(inUse), false)
	row("it has no error", healthy(), false)

	row = has("Dependency failed")
	row("systemd has not started it",
		healthy().Stop(C).With(withServiceLog("Dependency failed for etcd.service."), C), true)

	row = has("initial-cluster of")
	joining := func() *site { return healthy().Unstarted(C).Set("initial-cluster", viewtest.InitialCluster(A, B), C) }
	row("it cannot join with its initial-cluster", joining(), true)
	row("it is in no member list", joining().Unlist(C).Set("initial-cluster", viewtest.InitialCluster(A), C), false)
	row("it has joined, so etcd ignores the setting",
		healthy().Set("initial-cluster", viewtest.InitialCluster(A, B), C), false)

	viewtest.RowsOn(t, C, Evidence)("it is stopped, and nothing else is known", healthy().Stop(C), nil)

	young := viewtest.RowsOn(t, C, HasJustStarted)
	justStarted := func(n *node) { n.Unit.Since = viewtest.Now() }
	young("its process is new", healthy().With(justStarted), true)
	young("its process is an hour old", healthy(), false)
	young("that process has exited", healthy().Stop(C).With(justStarted), false)

	troubled := viewtest.RowsOn(t, C, func(_ view.View, s view.MemberState) bool { return IsTroubled(s) })
	troubled("it serves", healthy(), false)
	troubled("it has no leader", healthy().With(partitioned, C), true)
	troubled("it has failed", healthy().Crash(otherError, C), true)
	troubled("it was stopped", healthy().Stop(C), false)
	troubled("its host is lost", healthy().Lose(C), false)
	troubled("it only rejects the login", healthy().Deny(C), false)
}

func TestACertificateFileDecidesBeforeAConnection(t *testing.T) {
	const expired = "x509: certificate has expired or is not yet valid"
	row := viewtest.RowsOn(t, C, ExpiryProblem)
	withoutCertFile := func(n *node) { n.Facts.Files[config.ServerCertPath] = host.File{} }
	row("the file was not read", healthy().Fail(expired, C), expired)
	row("the file is missing",
		withOwnCA(healthy()).Fail(expired, C).Set("cert-file", config.ServerCertPath).With(withoutCertFile, C), "")
}
