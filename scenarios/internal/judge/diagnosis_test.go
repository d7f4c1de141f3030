package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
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
