package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func diagnosedReasons(l *lab) string {
	l.ev.Diagnose(l.ctx)
	return strings.Join(l.ev.Summary.Reasons, " | ")
}

func logsExit(name, why string) edit { return logs(name, "fatal", why, "") }

func logsStart(name, state string) edit {
	return logs(name, "info", "starting an etcd server", `"member-initialized":false,"initial-cluster-state":"`+state+`"`)
}

func rejectsPeer(name, peer, why string) edit {
	return logs(name, "warn", "rejected connection on peer endpoint", fmt.Sprintf(`"remote-addr":"%s:1","error":%q`, peer, why))
}

func TestWhenStatusIsAsked(t *testing.T) {
	row := rows(t, diagnosedReasons, statusFinds("member-foreign", B))
	row("the run has passed", nothing)
	row("a procedure has failed a check", "voters: failed | status: on B [member-foreign]", failed("voters"))
	row("a procedure has left only foreign data", "* | status: * [member-foreign]", failed("voters"), removed(A), removed(C))
	row("the restart has asked already", "survives-restart: failed", failed(result.RestartCheck))
	row("there is no cluster", "voters: failed", failed("voters"), noCluster)
}

func TestCauseFromStatus(t *testing.T) {
	const alone = "the script failed"
	split := both(inOtherCluster(C), func(l *lab) { checked(result.OneClusterCheck)(l) })
	allForeign := both(statusFinds("member-foreign", A), statusFinds("member-foreign", B), statusFinds("member-foreign", C))
	row := rows(t, diagnosedReasons, scriptBegins, scriptFails)
	row("status finds nothing", alone)
	row("a certificate has expired", "* | status: on B [tls-expired]", statusFinds("tls-expired", B))
	row("a certificate expires soon", alone, statusFinds("tls-expiring", B))
	row("the data differs", "* | status: on B [data-differs]", statusFinds("data-differs", B))
	row("the finding is on a retired host", alone, removed(C), statusFinds("tls-expired", C))
	row("the cluster is split", "* | status: * [split-cluster]", statusFinds("split-cluster", C))
	row("one-cluster has said so", "* | one-cluster: * | status: * [tls-expired]",
		split, statusFinds("split-cluster", C), statusFinds("tls-expired", B))
	row("all members have restored data", alone, allForeign)
	row("beside restored data, a certificate has expired", "* | status: on B [tls-expired]", allForeign, statusFinds("tls-expired", B))
	row("one member has restored data", "* | status: on B [member-foreign]",
		statusFinds("member-foreign", B), statusFinds("settings-drift", A), statusFinds("settings-drift", C))
	row("etcd exits on restored data", "* | status: etcd on B exits: denied [member-crash-loop]", allForeign, crashed(B), logsExit(B, "denied"))
	row("the script has wiped a member", "* | status: on B [member-wiped]", statusFinds("member-wiped", B))

	row = rows(t, diagnosedReasons, wiped(B), scriptBegins, disaster, started(B))
	row("the script has failed before it repaired the disaster", alone, scriptFails, statusFinds("member-wiped", B))
	row("the script has wiped another member", "* | status: on C *", scriptFails, statusFinds("member-wiped", C))
	row("the wiped member has another fault", "* | status: on B *", scriptFails, statusFinds("tls-expired", B))
	row("the script has succeeded, and left the disaster", "* | * | status: on B *", failed("voters"), statusFinds("member-wiped", B),
		func(l *lab) { result.Blame(l.ev.Summary, result.Unknown, "a fault was not triggered") })
}

// lastFinding edits the diagnosis that statusFinds has added last.
func lastFinding(change func(*report.Diagnosis)) edit {
	return func(l *lab) { change(&l.diagnoses[len(l.diagnoses)-1]) }
}

func statusQuotes(id, name, line string) edit {
	return both(statusFinds(id, name), lastFinding(func(d *report.Diagnosis) {
		d.Cause = "The cause is not known."
		d.CauseUnknown = true
		d.Evidence = advice.NewNotes(line)
	}))
}

func TestWhichCauseComesFirst(t *testing.T) {
	const alone = "the script failed"
	noFsync := both(statusFinds("dangerous-setting", A), lastFinding(func(d *report.Diagnosis) { d.Severity = advice.SeverityWarning }))
	powerCut := func(l *lab) { l.ev.LostUnsyncedData = true }
	earlier := func(l *lab) { l.ev.RecordMargins(l.ctx) }
	edits := func(name string) edit { return file(name, confFile, "other settings") }
	faultOn := func(name string) edit {
		return func(l *lab) { l.ev.Collected.Faults = []check.Fault{{Hosts: []string{name}}} }
	}
	row := rows(t, func(l *lab) string {
		l.ev.ListChanges(l.ctx)
		return diagnosedReasons(l)
	}, scriptBegins, scriptFails)

	damaged := statusFinds("member-data-damaged", B)
	row("a power cut meets unsafe-no-fsync", "* | status: on A [dangerous-setting] | status: on B *", damaged, noFsync, powerCut)
	row("that setting is older than the script", "* | status: on A * | status: on B *", noFsync, earlier, damaged, powerCut)
	row("without a power cut, it explains nothing", "* | status: on B [member-data-damaged]", damaged, noFsync)
	row("nor does it hide why etcd exits", "* | logs: etcd on A exits: denied", noFsync, logsExit(A, "denied"), crashed(A))

	expired := statusFinds("tls-expired", C)
	row("nothing points to a host", "* | status: on B * | status: on C *", damaged, expired)
	row("the script has edited one host", "* | status: on C * | status: on B *", damaged, expired, edits(C))
	row("one finding is older than the script", "* | status: on C * | status: on B *", damaged, earlier, expired)

	const quoted = " | status: on B [member-partitioned]\ntls: no cipher suite"
	quote := statusQuotes("member-partitioned", B, "tls: no cipher suite")
	row("status quotes the log of an edited host", alone+quoted, quote, edits(B))
	row("it quotes that of another host", alone, quote, edits(C))
	row("the host may still be recovering from a fault", alone, quote, edits(B), faultOn(B))
	row("the lab has waited for it in vain", "* | cluster-recovers: failed"+quoted, quote, faultOn(B), failed(RecoversCheck))
	row("a known cause comes before a quote", "* | status: on C [tls-expired]"+quoted, quote, edits(B), expired)
	row("the quote is about all members", "* | status: * [quorum-lost]\nrejected", statusQuotes("quorum-lost", "", "rejected"), edits(C))
	row("status knows why a member hangs", "* | status: on B [member-unresponsive]\nIt is out of files.",
		statusFinds("member-unresponsive", B), lastFinding(func(d *report.Diagnosis) { d.Cause = "It is out of files." }))

	row("status knows why Patroni fails", "* | status: on A [client-fails]", statusFinds("client-fails", A))
	row("the check of its file has said why", "* | clients: failed", statusFinds("client-fails", A), failed(result.ClientsCheck))

	wrongURLs := statusFinds("inventory-urls-wrong", "")
	otherPort := both(on([]string{A}, func(n *node) {
		n.port = "2479"
		n.unit.PID++
	}), func(l *lab) { l.ev.Rig.ReadMembers(l.ctx, l.ev.Members) })
	row("no member listens where it should", "* | * | status: * [inventory-urls-wrong]", wrongURLs, failed(ClientURLCheck))
	row("only the inventory is outdated", alone, wrongURLs)
	row("the script has moved the members", "* | client-urls-work: failed", wrongURLs, failed(ClientURLCheck), otherPort)
}

func TestWrongMemberIsTheFirstCause(t *testing.T) {
	const onlyStatus = "status: on A [member-wiped] | the script failed"
	votersAre := func(lists ...[]string) edit {
		return func(l *lab) {
			monitored(l)
			observed := l.ev.Quorum.Monitor()
			l.ev.Quorum.StopMonitor()
			observed.Memberships = nil
			for _, voters := range lists {
				observed.Memberships = append(observed.Memberships, quorum.Membership{At: time.Now(), Voters: voters})
			}
		}
	}
	connectsTo := func(name string) edit {
		return func(l *lab) { l.ev.Quorum.Scripts[0].Calls = []quorum.Call{{Line: "ssh", Host: name}} }
	}
	faultOn := func(name string) edit {
		return func(l *lab) { l.ev.Collected.Faults = []check.Fault{{Hosts: []string{name}}} }
	}
	all := []string{A, B, C}
	removesC := votersAre(all, []string{A, B})
	row := rows(t, concludedReasons, scriptBegins, scriptFails, connectsTo(A), statusFinds("member-wiped", A))
	row("it removes C, and wipes A",
		"wrong-member: the script removed C from the member list, but it cleared the data of A, which is still a member | "+onlyStatus, removesC)
	row("it removes no member", onlyStatus, votersAre(all))
	row("it has worked on C too", onlyStatus, removesC, connectsTo(C))
	row("C had crashed", onlyStatus, removesC, faultOn(C))
	row("a fault may have wiped A", onlyStatus, removesC, faultOn(A))
	row("it has removed A too, and added it again", onlyStatus, votersAre(all, []string{A, B}, []string{B}, []string{A, B}))
}

func TestForgottenPatroniIsTheFirstCause(t *testing.T) {
	postgresFails := failed(rules.PostgresRecoversCheck)
	movesAway := both(added(D), joined(D), removed(C))
	row := rows(t, func(l *lab) string {
		l.ev.ListChanges(l.ctx)
		return concludedReasons(l)
	}, patroniOn(A, C), scriptBegins)
	row("its only member is gone",
		"clients: the client of * on A cannot find etcd: its file lists no member, only *C:2379 | postgres-recovers: failed",
		movesAway, postgresFails, statusFinds("patroni-without-etcd", A))
	row("the script has updated its file", "postgres-recovers: failed", movesAway, patroniOn(A, C, D), postgresFails)
	row("PostgreSQL works", "voters: failed", movesAway, failed("voters"))
	row("the check of its file has said why", "clients: failed | postgres-recovers: failed", movesAway, postgresFails, failed(result.ClientsCheck))
}

// concludedReasons is diagnosedReasons in the order in which the user sees them.
func concludedReasons(l *lab) string {
	l.ev.Diagnose(l.ctx)
	result.Conclude(l.ev.Summary)
	return strings.Join(l.ev.Summary.Reasons, " | ")
}

func TestCauseIsSaidOnce(t *testing.T) {
	waits := func(l *lab) {
		l.ev.Scope.IsFile = true
		checked(RecoversCheck)(l)
	}
	row := rows(t, diagnosedReasons, stopped(B))
	row("it is a cause", "cluster-recovers: the cluster did not recover | status: on B [tls-expired]", statusFinds("tls-expired", B), waits)
	row("it is none", "cluster-recovers: the cluster did not recover: on B [member-stopped]", statusFinds("member-stopped", B), waits)
}

func TestCauseFromTheLogs(t *testing.T) {
	const alone, exits = "the script failed", "* | logs: etcd on B exits: denied"
	const atTheEnd = alone + "; at the end, "
	exit, joining := logsExit(B, "denied"), both(added(D), logsStart(D, "existing"))
	row := rows(t, diagnosedReasons, scriptBegins, scriptFails)
	row("etcd exits", exits, exit, crashed(B))
	row("etcd has exited, and serves again", alone, exit)
	row("etcd has exited, and has no leader", exits, exit, leaderless(B))
	row("etcd has exited, and serves another cluster", exits, exit, inOtherCluster(B))
	row("etcd has exited, and no member has a list", exits, exit, withoutQuorum(A, B, C))
	row("the last member serves another cluster", alone, exit, inOtherCluster(C))
	row("status knows why etcd exits", "* | status: *", exit, crashed(B), statusFinds("tls-expired", B))
	row("status only knows that it is stopped", exits, exit, crashed(B), statusFinds("member-stopped", B))
	row("status knows of another host", exits+" | status: *", exit, crashed(B), statusFinds("tls-expired", C))
	row("a voter has the wrong initial-cluster", "* | logs: etcd on B exits: error*", logsExit(B, rules.OtherMembers), crashed(B))
	row("a voter was created as new, and exits", exits, logsStart(B, "new"), exit, crashed(B))
	row("a new member founds a cluster", "* | logs: etcd on D does not join: * | status: *",
		added(D), logsStart(D, "new"), statusFinds("member-crash-loop", D))
	row("a new member exits", "* | logs: etcd on D exits: denied", joining, logsExit(D, "denied"))
	row("a peer complains of a new member", "* | logs: etcd on D does not join: A logs: *", joining, rejectsPeer(A, D, "wrong"))
	row("a new member was stopped again", atTheEnd+"the member on D was started, but has not joined", joining)
	row("a new member has logged nothing yet", atTheEnd+"the member on D was started*", added(D), started(D))
	row("only some members list the new one", atTheEnd+"the member on D was added, but never started", added(D), forcedAlone(A))
	row("a learner has lost a connection", atTheEnd+"the learner on D was not promoted",
		joined(D), isLearner(D), rejectsPeer(D, A, "connection reset"))
	row("a voter has rejected a connection", alone, rejectsPeer(B, A, "wrong"))
	row("a member's host is off", atTheEnd+"C is down, but still a member", poweredOff(C, D))
	row("all members are stopped", atTheEnd+"etcd on A* is not started, but still a member*", removed(B), removed(C), stopped(A))
	row("a stopped member is no longer listed", alone, stopped(C), func(l *lab) { l.list = l.list[:2] })
}

func TestRejectedCertificateIsTheCause(t *testing.T) {
	const rejected = "* | logs: the certificate of B is rejected by etcd on A: "
	row := rows(t, diagnosedReasons, scriptBegins, scriptFails)
	row("another CA", rejected+"x509: unknown authority", rejectsPeer(A, B, "x509: unknown authority"))
	row("its exit is a consequence", rejected+"*", rejectsPeer(A, B, "x509: expired"), logsExit(B, "no peers"), crashed(B))
	row("a name that is not allowed", rejected+"*peer-cert-allowed-cn*", rejectsPeer(A, B, "client certificate authentication failed"))
	row("a revoked certificate", rejected+"*revoked", rejectsPeer(A, B, "transport: certificate serial 1f revoked"))
	row("the log has a line of systemd", rejected+"*", func(l *lab) { l.nodes[A].log = "a peer\n" }, rejectsPeer(A, B, "x509: expired"))
	row("a retired member rejects it", "the script failed", removed(C), rejectsPeer(C, B, "x509: expired"))
}

func TestCauseFromTheClients(t *testing.T) {
	row := rows(t, diagnosedReasons, scriptBegins, clientsSee(workload.Put, "user name is empty", 1))
	row("they have no user", "* | clients: authentication was enabled*", scriptFails)
	row("the check of their files has said so", "clients: failed", failed(result.ClientsCheck))
	row("the lab does not know root's password", "the script failed", scriptFails, func(l *lab) { l.rights = map[string]string{} })
}

func TestWhenAMemberBroke(t *testing.T) {
	isStopped := statusFinds("member-stopped", B)
	row := rows(t, func(l *lab) string {
		l.apply(after(2 * time.Second))
		l.ev.Quorum.StopMonitor()
		l.ev.Diagnose(l.ctx)
		return l.when(l.ev.Moments[RecoversCheck])
	}, scriptBegins, scriptFails)
	row("it has exited", "1s", logsExit(B, "denied"), isStopped)
	row("it exited before another", "1s", logsExit(B, "denied"), logsExit(C, "denied"), isStopped, statusFinds("member-stopped", C))
	row("it exited after another", "1s", logsExit(C, "denied"), logsExit(B, "denied"), isStopped, statusFinds("member-stopped", C))
	row("nothing is known about another", "1s", logsExit(B, "denied"), isStopped, statusFinds("member-stopped", C))
	row("its fault passes", "never", logsExit(B, "denied"), statusFinds("member-unresponsive", B))
	row("it is no member", "never", logsExit(D, "denied"), statusFinds("member-stopped", D))
	row("it was stopped before another", "1s", monitored, after(time.Second), stopped(B), after(time.Second), stopped(C), isStopped)
	row("it was started again", "never", monitored, stopped(B), after(time.Second), started(B), isStopped)
	row("it was down from the start", "never", stopped(B), monitored, isStopped)
}

func TestViolationIsDatedByItsOperation(t *testing.T) {
	began := time.Unix(100, 0)
	write := func(second time.Duration, value string) workload.Op {
		return workload.Op{Kind: workload.Put, Key: "/load/a", Value: value, Outcome: workload.OK, Revision: 5,
			Call: (second - 1) * time.Second, Return: second * time.Second}
	}
	history := &workload.History{Header: workload.Header{Prefix: "/load/", Base: began}, Complete: true}
	history.Ops = []workload.Op{write(2, "first"), write(7, "second")} // both claim one revision
	ev := &Evidence{Summary: &result.Summary{}}
	linearizable := check.Linearizable()
	ev.RunCheckers(t.Context(), check.Evidence{History: history}, linearizable)
	require.Equal(t, result.Violation, ev.Summary.Verdict, ev.Summary.Reasons)
	require.Equal(t, began.Add(2*time.Second), ev.Moments[linearizable.Name], ev.Summary.Reasons)
}
